"""The sudo password's sources, the hosts that ssh connects to, and the directory of the settings."""

import os
import subprocess
import sys

import pytest

from kubectl_upgrade.cli.config_directory import in_config_directory
from kubectl_upgrade.cli.connecting.password_sources import VARIABLE, sudo_password
from kubectl_upgrade.cli.settings import Settings
from kubectl_upgrade.model.errors import UsageError
from kubectl_upgrade.world import Machine
from kubectl_upgrade.world.login.destination import destination_of
from tests.support.prompts import answer_on_a_terminal


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
@pytest.mark.parametrize("end", ["", "\n", "\r\n\r\n"])
def test_a_password_file_is_read_as_editors_save_it(tmp_path, encoding, end):
    (tmp_path / "file").write_bytes(f" säcret {end}".encode(encoding))
    assert sudo_password(tmp_path / "file").line == " säcret \n".encode()


@pytest.mark.parametrize(
    ("data", "cause"),
    [
        (None, "No such"),
        (b"\n", "empty"),
        (b"hunter\nhunter", "2 lines"),
        (b"hunter\xe4", "UTF-8"),
        ("hunter".encode("utf-16"), "UTF-8"),
    ],
)
def test_an_unusable_file_is_refused_without_quoting_it(tmp_path, data, cause):
    if data:
        (tmp_path / "file").write_bytes(data)
    with pytest.raises(UsageError, match=cause) as caught:
        sudo_password(tmp_path / "file")
    assert "hunter" not in caught.value.message


@pytest.mark.slow
def test_no_child_process_inherits_the_variable():
    script = "import atexit, os; atexit.register(os.system, 'env'); from kubectl_upgrade.cli.main import main; main()"
    environment = {**os.environ, VARIABLE: "hunter2", "OTHER": "kept"}
    done = subprocess.run([sys.executable, "-c", script, "config"], env=environment, capture_output=True, check=True)
    assert b"OTHER=kept" in done.stdout
    assert b"hunter2" not in done.stdout
    assert VARIABLE.encode() not in done.stderr


def test_ctrl_c_at_the_prompt_restores_the_terminal():
    script = (
        "import asyncio, atexit, os; from kubectl_upgrade.cli.terminal.password_prompt import *; "
        "atexit.register(os.system, 'stty -a'); asyncio.run(read_password(open_terminal(), 'secret' + ':'))"
    )
    _, shown = answer_on_a_terminal(["env", "--default-signal", sys.executable, "-c", script], b"secret:", "hunter\x03")
    assert "echo" in shown.split()
    assert "hunter" not in shown


@pytest.mark.parametrize(
    ("setting", "name", "host"),
    [
        ("{name}.teleport.example", "w1", "w1.teleport.example"),
        ("{name}.teleport.example", "192.0.2.1", "192.0.2.1"),
        ("cp1=master, w1=node_01", "w1", "node_01"),
        ("cp1=master", "w1", "192.0.2.1"),
        ("cp1=address,name", "w1", "w1"),
    ],
)
def test_the_host_of_a_node(setting, name, host):
    assert destination_of(Machine(name, "192.0.2.1"), setting) == host


@pytest.mark.parametrize("text", ["names", "-o{name}", "{name} x", "{node}", "cp1=", "name,address", "a=b,a=c"])
def test_an_invalid_host_is_refused(tmp_path, text):
    with pytest.raises(UsageError, match="--ssh-to"):
        Settings(tmp_path / "none").chosen("ssh.to", text)


def test_on_macos_both_directories_are_read(tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("XDG_CONFIG_HOME", raising=False)
    documented, native = tmp_path / ".config/upgrade-cp", tmp_path / "Library/Application Support/upgrade-cp"
    (documented / "hooks").mkdir(parents=True)
    native.mkdir(parents=True)
    (native / "config.yaml").touch()
    assert in_config_directory("hooks", native) == documented / "hooks"
    assert in_config_directory("config.yaml", native) == native / "config.yaml"
    assert not capsys.readouterr().err
    (native / "hooks").mkdir()
    assert in_config_directory("hooks", native) == native / "hooks"
    assert str(documented / "hooks") in capsys.readouterr().err
