"""What the redactor hides in logs and errors, and what it must leave."""

import ast
import base64
import json
import shlex
import subprocess
from itertools import product
from pathlib import Path
from random import Random

import pytest

from kubectl_upgrade.rules import add_ons
from kubectl_upgrade.text import redaction
from kubectl_upgrade.text.redaction import Redactor, redacted
from tests.support.planted_secrets import LOG_LINES, made_up_secret

SPEC = "container &Container{Name:api,Image:example.org/api:7,"
CAUSE = "} start failed in pod api_shop(0b7d): ErrImagePull: not found"


@pytest.mark.parametrize(
    ("text", "left"),
    [
        ("E: Failed to fetch https://user:canary@mirror/v1.35", "E: Failed to fetch https://***@mirror/v1.35"),
        ("https://ann:P@ss'canary@proxy:3128", "https://***@proxy:3128"),
        ("https://ann@example.org:canary@proxy:3128/a@b", "https://***@proxy:3128/a@b"),
        ('parse "http://ann:can/ary@proxy": invalid port', 'parse "http://***@proxy": invalid port'),
        ("cut off in https://ann:cana", "cut off in https://***"),
        ("https://a:2379,https://root:canary@b:2379", "https://a:2379,https://***@b:2379"),
        ("'http://mirror/Zq9madeUp7Zq9made/k8s/v1.35/deb  Release'", "'http://mirror/***/k8s/v1.35/deb  Release'"),
        ("(https://s3/blob?X-Amz-Signature=canary&canary): 403", "(https://s3/blob?X-Amz-Signature=***&***): 403"),
        ("-----BEGIN RSA PRIVATE KEY-----\ncanary\n-----END", "-----BEGIN RSA PRIVATE KEY-----***-----END"),
        ("-----BEGIN PRIVATE KEY-----\ncanary\nFailed: no disk", "-----BEGIN PRIVATE KEY-----***\nFailed: no disk"),
        ("token eyJhbGciOiJS.eyJpc3MiOiJrdWJl.canary-9 x", "token *** x"),
        ("Authorization: Bearer canary-canary", "Authorization: Bearer ***"),
        ("lbctl --password 'can ary' disable w1", "lbctl --password '***' disable w1"),
        ("curl -su ann:canary -H 'Authorization: Token canary' x", "curl -su ann:*** -H 'Authorization: Token ***' x"),
        ("db:\n  password: can ary\n  token: canary\n  port: 1", "db:\n  password: ***\n  token: ***\n  port: 1"),
        ("login with password: canary7 failed", "login with password: *** failed"),
        ("kubeadm join --token canary --discovery-token=canary x", "kubeadm join --token *** --discovery-token=*** x"),
        ('PASSWORD="$(echo canary)"', 'PASSWORD="***"'),
        ('--token "$(kubeadm token create canary)"', '--token "***"'),
        ('--token "$(kubeadm init phase upload-certs --upload-certs | tail -n 1)canary"', '--token "***"'),
        (f"{SPEC}Command:[sh -c a\nlog canary\nlog b],{CAUSE}", f"{SPEC}***{CAUSE}"),
        (f"{SPEC}Args:[canary\nstate active", f"{SPEC}***\nstate active"),
        ("failed to unmarshal value, key: 1, value: canary\nnext", "failed to unmarshal value, key: ***\nnext"),
    ],
)
def test_secrets_are_recognized_by_their_form(text, left):
    assert redacted(text) == left


@pytest.mark.parametrize(
    "text",
    [
        "https://mirror/v1.35 a@b --token-auth-file=/x --enable-bootstrap-token-auth=true",
        "https://pkgs.k8s.io/core:/stable:/v1.35/deb/amd64/kubeadm_1.35.4-1.1_amd64.deb",
        "https://nexus.example.org:8443/repository/apt-kubernetes-proxy/KubernetesPackages/InRelease",
        'Get \\"https://[fd00::1]:6443/api/v1/namespaces/a/pods/api-5d9c7b8f6d-x2x4z?timeout=10s\\": EOF',
        "https://private.example.org/v2/team-4f9a8b7c6d5e/etcd/manifests/3.6.5-0: no basic auth credentials",
        "docker://etcd:latest@sha256:0123 containerd://2.1.4 unix:///run/containerd/containerd.sock",
        'failed to fetch anonymous token: 401; basic authentication failed; secret="shop/database" not found',
        "--kubelet-client-key=/etc/kubernetes/pki/client.key --feature-gates=ServiceAccountToken=true",
        'failed to fetch token: Post "https://a:6443": EOF; failed to get token: x509: unknown authority',
        'MountVolume failed for "db-secret": not found; Secret shop/db-secret: forbidden; invalid token: expired',
        "failed authorization: access denied",
        "ann ALL=(root) NOPASSWD: /usr/bin/python3",
        "automountServiceAccountToken: false\nauthorization:\n  mode: Webhook",
        '{"authorization": {"mode": "Webhook"}, "token": "", "password": null, "a": ["--token ", "password="]}',
        "kubectl --user oidc:ann get pods; date -u +%H:%M",
        "+ password: ***(new)\n- Authorization: '***(old)'",
        "host-key SHA256://oonvZTqRKQLA/4hX9qPz0LmW7cY2eRt5uB8nKd1s",
        "use --token or --client-certificate with https://HOST:PORT",
        "- https://***(old)@host/***(old)/?sig=***(old) --password=***(new)",
    ],
)
def test_what_an_operator_needs_is_left(text):
    assert redacted(text) == text


def phrases(node):
    """The string literals of several words below an AST node, with a node's name for each value of an f-string."""
    if isinstance(node, ast.JoinedStr):
        texts = ["".join(part.value if isinstance(part, ast.Constant) else "cp1" for part in node.values)]
    elif isinstance(node, ast.Constant):
        texts = [str(node.value)]
    else:
        texts = [text for child in ast.iter_child_nodes(node) for text in phrases(child)]
    return [text for text in texts if " " in text]


def test_the_plugins_own_messages_are_not_changed():
    """All output is redacted, including the commands that it suggests."""
    redactor = Path(redaction.__file__)
    sources = [path for path in redactor.parents[1].rglob("*.py") if path != redactor]
    texts = [text for path in sources for text in phrases(ast.parse(path.read_text()))]
    assert any("--certificate-key" in text for text in texts)
    assert [redacted(text) for text in texts if redacted(text) != text] == []


def test_the_sources_of_rules_stay_valid_links():
    text = Path(add_ons.__file__).with_name("table.yaml").read_text()
    assert redacted(text) == text


@pytest.mark.parametrize("line", LOG_LINES)
def test_a_log_line_is_redacted_once_and_for_all(line):
    secret = made_up_secret(line)
    text = line.replace("SECRET", secret)
    assert secret not in redacted(text)
    assert redacted(redacted(text)) == redacted(text)


@pytest.mark.parametrize("line", [line for line in LOG_LINES if "\n" not in line])
def test_json_stays_valid(line):
    secret = made_up_secret(line)
    parsed = json.loads(redacted(json.dumps({"message": line.replace("SECRET", secret), "ready": True})))
    assert parsed["ready"] is True
    assert secret not in parsed["message"]


NAMES = ("password", "DB_PASSWORD", "MYSQL_PWD", "apiKey", "client_secret", "X-Vault-Token")
ASSIGNMENTS = (
    *(name + separator for name, separator in product(NAMES, ("=", " = ", ": "))),
    *(f"{{{quote}{name}{quote}: " for name, quote in product(NAMES, "'\"")),
    *(flag + separator for flag, separator in product(("--token", "--db-password", "--api-key"), " =")),
)
HEADERS = ("Authorization: ", "authorization: Token ", "Proxy-Authorization: Basic ", "Cookie: id=", "PRIVATE-TOKEN: ")
SPECIAL = " !$&;#,:}='\"\\"


def assert_hidden(line, *parts):
    """Also within JSON, which stays valid. The text after the secret stays, and a second pass changes nothing."""
    text = f"{line}\nthe cause"
    shown = redacted(text)
    for result in (shown, json.loads(redacted(json.dumps({"log": text, "it's": 1})))["log"]):
        assert not any(part in result for part in parts), (line, result)
    assert shown.endswith("\nthe cause"), line
    assert redacted(shown) == shown, line


@pytest.mark.parametrize("quote", [shlex.quote, json.dumps, repr])
def test_a_value_is_hidden_in_any_syntax(quote):
    random = Random(quote.__name__)  # noqa: S311 - reproducible
    for assignment, special in product(ASSIGNMENTS, ("", *SPECIAL)):
        first, second = made_up_secret(random.random()), made_up_secret(random.random())
        value = quote(first + special + second)
        if not assignment.startswith("{") or value[0] in "'\"":
            assert_hidden(random.choice(("", "  ", "+ ", "- ")) + assignment + value, first, second)


def test_a_header_is_hidden_in_any_syntax():
    for header, form in product(HEADERS, ("{}", "> {}\r", "curl -H '{}' x", 'wget --header="{}" x')):
        secret = made_up_secret((header, form))
        assert_hidden(form.format(header + secret), secret)


def test_the_trace_of_a_hook_has_no_secret():
    first, second = made_up_secret(1), made_up_secret(2)
    commands = ("DB_PASSWORD=", "export TOKEN=", ": lbctl --password ", ": lbctl --password=", ": curl -u admin:")
    script = "\n".join(
        command + shlex.quote(first + one + second) for command, one in product(commands, SPECIAL + "\1")
    )
    trace = subprocess.run(["bash", "-xc", script], capture_output=True, text=True, check=True).stderr
    assert first in trace
    for line in trace.splitlines():
        assert_hidden(line, first, second)


def test_json_stays_valid_with_any_fragments_of_secrets():
    random = Random(0)  # noqa: S311 - reproducible
    pieces = (*ASSIGNMENTS[::4], *HEADERS, *SPECIAL, *"''\"\"\n", "curl -u a:", "canary7", "token", "--token")
    for _ in range(500):
        a, b, c, d = ("".join(random.choices(pieces, k=random.randint(0, 5))) for _ in range(4))
        text = json.dumps({"a": [a, b], "b": {"c": c}, "d": d}, separators=random.choice((None, (",", ":"))))
        assert list(json.loads(redacted(text))) == ["a", "b", "d"], text


def test_a_document_in_base64_is_not_changed():
    documents = [base64.b64encode(line.encode()).decode() for line in (*LOG_LINES, '{"token": "a"}')]
    text = "".join(f"manifest etcd {one} /path\n" for one in (*documents, "AAAtoken=", "Atoken==", "password="))
    assert redacted(text) == text


@pytest.mark.slow
@pytest.mark.parametrize(
    "piece",
    [
        *("://", "://a:", "://a/b?", "\\", "@", "eyJaaaaaaaa", "eyJaaaaaaaa.", "key", "token=", 'token="', "--a-"),
        *("token='", "token: ", "token: a", "'token: ", "curl -u ", "curl -u 'a:", "Cookie: ", '"key', " 'token="),
        *("&Container{", "&Container{\n", "EnvVar{Name:", "-----BEGIN PRIVATE KEY-----\n", "basic a", "/lists/", "."),
    ],
)
def test_repetitions_do_not_hang(piece):
    """A pattern that takes quadratic time needs minutes for this."""
    text = f"https://a:{piece * (100_000 // len(piece))} done"
    assert redacted(text).startswith("https://")
    assert Redactor(lambda _: "***").setting("--flag", text)
