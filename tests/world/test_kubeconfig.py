"""Finding and reading the kubeconfig, flags that override it, and impersonation."""

from pathlib import Path

import pytest

from kubectl_upgrade.model.errors import AccessError
from kubectl_upgrade.world.api.kubeconfig import KubernetesOptions, read
from tests.support import golden
from tests.world.api_server import Api, asking, kubeconfig

NODE = "/api/v1/nodes/cp1"
CHOSEN = "{current-context: x, contexts: [{name: x, context: {cluster: a}}]"


def test_flags_can_impersonate_a_user(api: Api, options: KubernetesOptions) -> None:
    api.answers = [(200, {})]
    impersonating = KubernetesOptions(
        kubeconfig=options.kubeconfig, as_user="jane", as_uid="7", as_groups=("dev", "ops")
    )
    with asking(impersonating) as ask:
        ask(lambda cluster: cluster.get(NODE))
        ask(lambda cluster: cluster.create("/api/v1/nodes", {}))
    for request in api.requests:
        assert request.header("Impersonate-User") == ["jane"]
        assert request.header("Impersonate-Uid") == ["7"]
        assert request.header("Impersonate-Group") == ["dev", "ops"]


def test_a_kubeconfig_can_impersonate_a_user(api: Api, tmp_path: Path) -> None:
    api.answers = [(200, {})]
    path = kubeconfig(tmp_path, api.url, {"token": "canary", "as": "jane", "as-groups": ["dev"]})
    with asking(KubernetesOptions(kubeconfig=path)) as ask:
        ask(lambda cluster: cluster.get(NODE))
    assert api.requests[0].header("Impersonate-User") == ["jane"]
    assert api.requests[0].header("Impersonate-Group") == ["dev"]


@pytest.mark.slow
def test_flags_override_the_kubeconfig(api: Api, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    api.answers = [(200, {})]
    one = kubeconfig(tmp_path, "http://127.0.0.1:1", {"token": "of-one"}, "one")
    two = kubeconfig(tmp_path, api.url, {"token": "of-two"}, "two")
    monkeypatch.setenv("KUBECONFIG", f"{one}:{tmp_path}/missing:{two}")
    for options, token in (
        (KubernetesOptions(context="two"), "of-two"),
        (KubernetesOptions(context="one", cluster="two"), "of-one"),
        (KubernetesOptions(context="two", user="one"), "of-one"),
        (KubernetesOptions(context="one", server=api.url + "/"), "of-one"),
        (KubernetesOptions(context="two", token="of-flag"), "of-flag"),  # noqa: S106  no secret
    ):
        with asking(options) as ask:
            ask(lambda cluster: cluster.get(NODE))
        assert api.requests[-1].header("Authorization") == [f"Bearer {token}"]
        assert api.requests[-1].path == NODE


def test_kubeconfig_is_found_as_kubectl_finds_it(api: Api, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    api.answers = [(200, {})]
    (tmp_path / ".kube").mkdir()
    kubeconfig(tmp_path / ".kube", api.url, {"token": "at-home"})
    named = kubeconfig(tmp_path, api.url, {"token": "named"}, "named")
    monkeypatch.setenv("HOME", str(tmp_path))
    for value, token in (("", "at-home"), (named, "named")):
        monkeypatch.setenv("KUBECONFIG", value)
        with asking(KubernetesOptions()) as ask:
            ask(lambda cluster: cluster.get(NODE))
        assert api.requests[-1].header("Authorization") == [f"Bearer {token}"]


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("", "no configuration has been provided"),
        ("[", "line 2, column 1: did not find expected node content"),
        ("a: b", "no configuration has been provided"),
        ("- 1", "it is not a mapping"),
        ("clusters: [{name: a}, {name: a}]", 'duplicate name "a"'),
        (f"{CHOSEN}, clusters: [{{name: a, cluster: {{proxy-url: 'ftp://p', server: 'https://s'}}}}]}}", "unsupported"),
        ('{"current-context": "x", "contexts": [], "clusters": [], "users": []}', "specified context: x"),
        ('{"current-context": "x", "contexts": [{"name": "x"}], "clusters": [], "users": []}', "specified context: x"),
    ],
)
def test_an_invalid_kubeconfig_is_reported(tmp_path: Path, text: str, message: str) -> None:
    path = tmp_path / "config"
    path.write_text(text)
    with pytest.raises(AccessError) as caught, asking(KubernetesOptions(kubeconfig=str(path))) as ask:
        ask(lambda cluster: cluster.get(NODE))
    assert str(path) in caught.value.message
    assert message in caught.value.message


def test_a_missing_kubeconfig_is_reported(tmp_path: Path) -> None:
    with pytest.raises(AccessError, match="no such file"), asking(KubernetesOptions(kubeconfig=f"{tmp_path}/x")) as ask:
        ask(lambda cluster: cluster.get(NODE))


def test_a_pod_uses_its_service_account(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "token").write_text("of-pod")
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("KUBECONFIG", raising=False)
    with golden.raises(AccessError):
        read(KubernetesOptions(), tmp_path)
    monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "fd00::1")
    monkeypatch.setenv("KUBERNETES_SERVICE_PORT", "443")
    found = read(KubernetesOptions(), tmp_path)
    assert found.server == {"server": "https://[fd00::1]:443", "certificate-authority": f"{tmp_path}/ca.crt"}
    assert found.user == {"tokenFile": f"{tmp_path}/token"}
    flagged = read(KubernetesOptions(server="https://elsewhere", token="of-flag"), tmp_path)  # noqa: S106 - no secret
    assert (flagged.url, flagged.user) == ("https://elsewhere", {"token": "of-flag"})
    (tmp_path / ".kube").mkdir()
    kubeconfig(tmp_path / ".kube", "https://of-file", {"token": "of-file"})
    assert read(KubernetesOptions(), tmp_path).url == "https://of-file"
