"""Settings: flags override the environment, which overrides the file. Invalid values are refused."""

from pathlib import Path

import pytest
from typer.testing import CliRunner

from kubectl_upgrade.cli.app import app
from kubectl_upgrade.cli.settings import SETTINGS, Settings, config_path, flag_of, seconds, variable_of
from kubectl_upgrade.model.errors import UsageError
from tests.support import golden


def _file(folder: Path, text: str) -> Path:
    path = folder / "config.yaml"
    path.write_text(text)
    return path


def test_flags_override_the_environment_and_that_the_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = _file(tmp_path, "ssh:\n  user: of-file\nrequestTimeout: 5\n")
    settings = Settings(path)
    assert (settings.chosen("ssh.user").value, settings.chosen("ssh.user").source) == ("of-file", str(path))
    monkeypatch.setenv("UPGRADE_CP_SSH_USER", "of-environment")
    found = settings.chosen("ssh.user")
    assert (found.value, found.source) == ("of-environment", "$UPGRADE_CP_SSH_USER")
    assert settings.chosen("ssh.user", "of-flag").value == "of-flag"
    assert settings.chosen("requestTimeout").value == 5.0
    assert settings.chosen("ssh.connections").value == 32
    assert settings.chosen("ssh.config").value is None


@pytest.mark.parametrize(
    ("key", "text"),
    [
        ("ssh.user", "ann@corp.example"),
        ("ssh.user", r"CORP\ann"),
        ("ssh.jump", "ops@bastion:2222,[fd00::1]:22,10.0.0.1"),
    ],
)
def test_values_that_ssh_accepts_are_accepted(key: str, text: str, tmp_path: Path) -> None:
    assert Settings(tmp_path / "none").chosen(key, text).value == text


def test_binaries_come_from_kubernetes_releases_unless_a_mirror_is_set(tmp_path: Path) -> None:
    default = Settings(tmp_path / "none").chosen("binariesUrl")
    assert default.value == "https://dl.k8s.io/release/v{version}/bin/linux/{arch}"
    for mirror in ("https://mirror.example:8443/k8s/v{version}/{arch}", "file:///srv/{version}"):
        assert Settings(_file(tmp_path, f"binariesUrl: {mirror}")).chosen("binariesUrl").value == mirror


def test_every_setting_is_a_flag() -> None:
    commands = (["status", "--help"], ["plan", "--help"], ["download", "--help"], ["options"])
    shown = "".join(CliRunner().invoke(app, command).stdout for command in commands)
    for key in SETTINGS:
        assert f"{flag_of(key)} " in shown
    assert (flag_of("requestTimeout"), variable_of("requestTimeout")) == (
        "--request-timeout",
        "UPGRADE_CP_REQUEST_TIMEOUT",
    )


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("ssh: {usr: ops}", "ssh.usr"),
        ("colour: red", "ssh.user"),
        ("ssh: {user: -oProxyCommand=x}", "-oProxyCommand=x"),
        ("ssh: {jump: 'a;b'}", "expected: [USER@]HOST[:PORT]"),
        ("ssh: {jump: 'ops@-oProxyCommand'}", "expected: [USER@]HOST[:PORT]"),
        ("ssh: {config: ssh.conf}", "absolute"),
        ("ssh: {connections: 0}", "999"),
        ("binariesUrl: 'http://mirror.example/{version}'", "https"),
        ("binariesUrl: 'https://mirror.example/v1.37.3'", "version"),
        ("binariesUrl: 'https://mirror.example/$(id)/{version}'", "https"),
        ("binariesUrl: 'https://ann:secret@mirror.example/{version}'", "without credentials"),
        ("requestTimeout: soon", "10s"),
        ("ssh: {user: }", "ssh.user"),
        ("ssh: {user: a, user: b}", "duplicate key"),
        ("ssh: [", ":2:1: invalid YAML"),
        ("- a", "mapping"),
    ],
)
def test_invalid_settings_are_refused(text: str, message: str, tmp_path: Path) -> None:
    path = _file(tmp_path, text)
    with pytest.raises(UsageError) as caught:
        _ = [Settings(path).chosen(key) for key in SETTINGS]
    golden.check(f"{caught.value.message} -> {caught.value.fix}", message)
    assert caught.value.message.startswith(str(path))


def test_a_file_that_others_can_write_to_is_refused(tmp_path: Path) -> None:
    path = _file(tmp_path, "ssh: {user: ops}")
    path.chmod(0o664)
    with golden.raises(UsageError):
        Settings(path)


def test_the_working_directory_does_not_matter(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A relative XDG_CONFIG_HOME or path in the environment is ignored."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", "/home/ann")
    for home, path in (("/etc/ann", "/etc/ann/upgrade-cp"), (".", "/home/ann/.config/upgrade-cp")):
        monkeypatch.setenv("XDG_CONFIG_HOME", home)
        assert config_path() == Path(path) / "config.yaml"
    monkeypatch.setenv("UPGRADE_CP_SSH_CONFIG", "ssh.conf")
    with golden.raises(UsageError, "UPGRADE_CP_SSH_CONFIG", "ssh.conf"):
        Settings(config_path()).chosen("ssh.config")


def test_config_shows_the_source_of_each_setting(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    (tmp_path / "upgrade-cp").mkdir()
    path = _file(tmp_path / "upgrade-cp", "ssh: {jump: 'ops@bastion:2222'}")
    assert CliRunner().invoke(app, ["config", "path"]).stdout == f"{path}\n"
    shown = CliRunner().invoke(app, ["config", "show"]).stdout
    assert f"ssh.jump: ops@bastion:2222 ({path})" in " ".join(shown.split())
    assert "ssh.connections: 32 (default)" in shown
    assert [line for line in shown.splitlines() if len(line) > 80 and " " in line.strip()] == []


@pytest.mark.parametrize(("text", "value"), [("30", 30), ("0", 0), ("1m30s", 90), ("1.5h", 5400), ("200ms", 0.2)])
def test_times_are_written_as_for_kubectl(text: str, value: float) -> None:
    assert seconds(text) == pytest.approx(value)


@pytest.mark.parametrize("text", ["", "# nothing\n", "---\n", "ssh:\n  # user: ops\n"])
def test_a_file_whose_settings_are_all_commented_out_is_valid(text, tmp_path):
    assert Settings(_file(tmp_path, text)).chosen("ssh.user").value is None


@pytest.mark.parametrize(
    ("text", "hint"),
    [
        ("ssh: {usr: ops}", "ssh.user?"),
        ("sshUser: ops", "ssh.user?"),
        ("ssh: {port: 2222}", "~/.ssh/config"),
        ("window: x", "--window"),
        ("maxUnavailable: 2", "--max-unavailable"),
    ],
)
def test_an_unknown_setting_says_where_it_belongs(text, hint, tmp_path):
    with pytest.raises(UsageError) as refused:
        Settings(_file(tmp_path, text))
    assert hint in refused.value.fix
