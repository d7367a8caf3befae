"""kubectl's preferences decide which credential plugins may run here too."""

import pytest

from kubectl_upgrade.world.api.exec_plugin import ExecPlugin, require_allowed
from tests.support.credential_plugins import TOKEN, plugin

HEAD = "apiVersion: kubectl.config.k8s.io/v1beta1\nkind: Preference\n"
DENY = "credentialPluginPolicy: DenyAll\n"
SH = "/usr/bin/sh"


@pytest.fixture
def kuberc(tmp_path, monkeypatch):
    """The path of kubectl's default preferences file."""
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("PATH", "/usr/bin")
    monkeypatch.delenv("KUBERC", raising=False)
    (tmp_path / ".kube").mkdir()
    return tmp_path / ".kube" / "kuberc"


def test_a_plugin_that_is_not_allowed_never_runs(kuberc, tmp_path) -> None:
    login = ExecPlugin(plugin(f"touch {tmp_path}/ran; echo '{TOKEN}'")["exec"], {})
    kuberc.write_text(HEAD + DENY)
    with pytest.raises(ValueError, match='plugin "sh" not allowed'):
        login.run()
    assert not (tmp_path / "ran").exists()
    kuberc.unlink()
    assert login.run() == {"token": "t"}


@pytest.mark.parametrize(
    "policy",
    [
        "",
        "credentialPluginPolicy: AllowAll",
        "credentialPluginPolicy: Allowlist\ncredentialPluginAllowlist: [{name: sh}]",
        "credentialPluginPolicy: Allowlist\ncredentialPluginAllowlist: [{command: sh}]",
        f"credentialPluginPolicy: Allowlist\ncredentialPluginAllowlist: [{{name: x}}, {{name: {SH}}}]",
    ],
)
def test_an_allowed_plugin_may_run(kuberc, policy) -> None:
    kuberc.write_text(HEAD + policy)
    require_allowed("sh", SH)
    require_allowed(SH, SH)


@pytest.mark.parametrize(
    ("policy", "message"),
    [
        ("credentialPluginPolicy: Allowlist\ncredentialPluginAllowlist: [{name: aws}]", "is not permitted"),
        ("credentialPluginPolicy: Allowlist", "does not fit"),
        ("credentialPluginPolicy: DenyAll\ncredentialPluginAllowlist: [{name: sh}]", "does not fit"),
        ("credentialPluginPolicy: denyall", "does not fit"),
        ("credentialPluginPolicy: Allowlist\ncredentialPluginAllowlist: [sh]", "is not permitted"),
        ("[", "kuberc"),
    ],
)
def test_a_plugin_that_is_not_allowed_or_an_invalid_policy_is_refused(kuberc, policy, message) -> None:
    kuberc.write_text(HEAD + policy)
    with pytest.raises(ValueError, match=message):
        require_allowed("sh", SH)


def test_the_preferences_file_can_be_chosen_or_switched_off(kuberc, tmp_path, monkeypatch) -> None:
    kuberc.write_text(HEAD + DENY)
    other = tmp_path / "other"
    other.write_text(HEAD)
    require_allowed("sh", SH, str(other))
    for value in ("off", str(other)):
        monkeypatch.setenv("KUBERC", value)
        require_allowed("sh", SH)
