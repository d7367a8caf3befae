"""What the redactor hides in logs and errors, and what it must leave."""

import base64
import json
from pathlib import Path

import pytest

from kubectl_upgrade.model.redaction import Redactor, redacted
from kubectl_upgrade.rules import add_ons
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
        ("kubeadm join --token canary --discovery-token=canary x", "kubeadm join --token *** --discovery-token=*** x"),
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
        "host-key SHA256://oonvZTqRKQLA/4hX9qPz0LmW7cY2eRt5uB8nKd1s",
        "use --token or --client-certificate with https://HOST:PORT",
        "- https://***(old)@host/***(old)/?sig=***(old) --password=***(new)",
    ],
)
def test_what_an_operator_needs_is_left(text):
    assert redacted(text) == text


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


def test_a_document_in_base64_is_not_changed():
    documents = [base64.b64encode(line.encode()).decode() for line in (*LOG_LINES, '{"token": "a"}')]
    text = "".join(f"manifest etcd {one} /path\n" for one in (*documents, "AAAtoken=", "Atoken==", "password="))
    assert redacted(text) == text


@pytest.mark.slow
@pytest.mark.parametrize(
    "piece",
    [
        *("://", "://a:", "://a/b?", "\\", "@", "eyJaaaaaaaa", "eyJaaaaaaaa.", "key", "token=", 'token="', "--a-"),
        *("&Container{", "&Container{\n", "EnvVar{Name:", "-----BEGIN PRIVATE KEY-----\n", "basic a", "/lists/", "."),
    ],
)
def test_repetitions_do_not_hang(piece):
    """A pattern that takes quadratic time needs minutes for this."""
    text = f"https://a:{piece * (100_000 // len(piece))} done"
    assert redacted(text).startswith("https://")
    assert Redactor(lambda _: "***").setting("--flag", text)
