"""Kubeconfig files in every form that client-go accepts, and the reason for each that it refuses."""

from base64 import b64encode
from textwrap import indent, wrap

import pytest

from kubectl_upgrade.model.errors import AccessError
from kubectl_upgrade.world.api.kubeconfig import KubernetesOptions, read
from tests.support import golden
from tests.world.api_server import asking, certificate

FILE = """# für alle
apiVersion: v1
kind: Config
current-context: 2026-01-01
contexts:
- name: 2026-01-01
  context: {{cluster: c, user: u}}
clusters:
- name: c
  cluster: {{server: "{server}", {cluster}}}
users:
- name: u
  user: {{{user}}}
"""


def saved(folder, server="https://127.0.0.1:1", cluster="", user="token: canary") -> KubernetesOptions:
    path = folder / "config"
    path.write_bytes(FILE.format(server=server, cluster=cluster, user=user).encode())
    return KubernetesOptions(kubeconfig=str(path))


def answers(api, options) -> None:
    api.answers = [(200, {})]
    with asking(options) as ask:
        ask(lambda cluster: cluster.get("/version"))
    assert api.requests[-1].header("Authorization") == ["Bearer canary"]


@pytest.mark.slow
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize("newline", ["\n", "\r\n"])
def test_encodings_with_a_byte_order_mark_are_accepted(api, tmp_path, encoding, newline) -> None:
    options = saved(tmp_path, api.url, f"certificate-authority: {certificate()}")
    path = tmp_path / "config"
    path.write_bytes(path.read_text().replace("\n", newline).encode(encoding))
    answers(api, options)


def test_a_legacy_code_page_is_refused(tmp_path) -> None:
    options = saved(tmp_path)
    path = tmp_path / "config"
    path.write_bytes(path.read_text().encode("latin-1"))
    with golden.raises(AccessError, "UTF-8"):
        read(options)


def test_a_second_yaml_document_is_ignored(api, tmp_path) -> None:
    options = saved(tmp_path, api.url, f"certificate-authority: {certificate()}")
    with (tmp_path / "config").open("a") as file:
        file.write("---\nkind: Secret\n")
    answers(api, options)


def test_wrapped_base64_is_accepted(api, tmp_path) -> None:
    data = "\n".join(wrap(b64encode(certificate().read_bytes()).decode(), 64))
    options = saved(tmp_path, api.url, f'certificate-authority-data: "{indent(data, "    ").strip()}"')
    answers(api, options)


@pytest.mark.slow
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "latin-1"])
def test_a_certificate_authority_with_a_comment_is_accepted(api, tmp_path, encoding) -> None:
    (tmp_path / "ca").write_bytes(f"# für Köln\n{certificate().read_text()}".encode(encoding))
    answers(api, saved(tmp_path, api.url, "certificate-authority: ca"))


@pytest.mark.parametrize(
    ("cluster", "user", "message"),
    [
        ("", "as-groups: [dev]", "without impersonating a user"),
        ("", "as-uid: '7'", "without impersonating a user"),
        ("insecure-skip-tls-verify: 'false'", "", "has to be true or false, without quotes"),
        ("insecure-skip-tls-verify: true, certificate-authority: x", "", "cannot both be set"),
        ("certificate-authority-data: ä", "", 'certificate-authority-data of cluster "c" is not base64'),
        ("", "token: 0123", 'token of user "u" must be a string, not int: put it in quotes'),
        ("", "exec: {command: x, args: [on]}", 'an argument of the plugin of user "u" must be a string, not bool'),
        ("", "exec: {command: x, env: x}", "a list of mappings is expected"),
    ],
)
def test_files_that_client_go_refuses_are_refused(tmp_path, cluster, user, message) -> None:
    with pytest.raises(AccessError) as caught:
        read(saved(tmp_path, cluster=cluster, user=user))
    assert message in caught.value.message


def test_an_empty_authority_does_not_trust_everybody(api, tmp_path) -> None:
    (tmp_path / "ca").write_text("")
    with (
        asking(saved(tmp_path, api.url, "certificate-authority: ca")) as ask,
        golden.raises(AccessError, "certificate-authority"),
    ):
        ask(lambda cluster: cluster.get("/version"))


@pytest.mark.parametrize("name", ["ca", "token"])
def test_a_referenced_file_in_utf_16_is_refused_with_its_cause(api, tmp_path, name) -> None:
    for file, text in {"ca": certificate().read_text(), "token": "canary"}.items():
        (tmp_path / file).write_text(text, encoding="utf-16" if file == name else "utf-8")
    options = saved(tmp_path, api.url, "certificate-authority: ca", "tokenFile: token")
    with asking(options) as ask, pytest.raises(AccessError, match="as UTF-8"):
        ask(lambda cluster: cluster.get("/version"))


def test_an_unknown_context_is_reported_with_the_known_ones(tmp_path) -> None:
    options = saved(tmp_path)
    with pytest.raises(AccessError, match="specified context: nope") as caught:
        read(KubernetesOptions(kubeconfig=options.kubeconfig, context="nope"))
    assert caught.value.fix == "choose one of these with --context: 2026-01-01"


@pytest.mark.repeated
@pytest.mark.parametrize("content", [None, "", " \n"])
def test_the_token_is_used_when_the_token_file_is_empty(api, tmp_path, content) -> None:
    if content is not None:
        (tmp_path / "token").write_text(content)
    authority = f"certificate-authority: {certificate()}"
    answers(api, saved(tmp_path, api.url, authority, "token: canary, tokenFile: token"))
    with asking(saved(tmp_path, api.url, authority, "tokenFile: token")) as ask, pytest.raises(AccessError):
        ask(lambda cluster: cluster.get("/version"))


def test_the_last_token_is_kept_when_its_file_is_emptied(api, tmp_path) -> None:
    (tmp_path / "token").write_text("canary\r\n", encoding="utf-8-sig")
    api.answers = [(200, {})]
    with asking(saved(tmp_path, api.url, f"certificate-authority: {certificate()}", "tokenFile: token")) as ask:
        for _ in range(2):
            ask(lambda cluster: cluster.get("/version"))
            (tmp_path / "token").write_text("")
    assert [request.header("Authorization") for request in api.requests] == [["Bearer canary"]] * 2


def test_a_key_without_a_certificate_is_ignored(api, tmp_path) -> None:
    authority = f"certificate-authority: {certificate()}"
    answers(api, saved(tmp_path, api.url, authority, "token: canary, client-key-data: AAAA"))


@pytest.mark.parametrize("user", ["exec: aws", "exec: {command: x, args: 5}", "auth-provider: oidc"])
def test_a_malformed_user_is_named(tmp_path, user) -> None:
    with pytest.raises(AccessError, match="reading kubeconfig"):
        read(saved(tmp_path, user=user))
