"""A real sudo with the rule that `bundle` prints allows everything that the tool does, and nothing else."""

import re
import shutil
from pathlib import Path

import pytest
from typer.testing import CliRunner

from kubectl_upgrade.cli.app import app
from tests.support.node.machine import Machine

PRINTED = CliRunner().invoke(app, ["bundle"]).stdout
RULE = re.findall(r"^# (upgrade-cp ALL=.*)$", PRINTED, re.MULTILINE)[0]
HELPER = RULE.split()[-2]
DOCUMENTED = Path(__file__).parents[2] / "docs/samples/sudoers"
RUN = "0123456789abcdef" * 2
UNIT = "upgrade-cp-01234567-0123456789ab-1"
# of sudo and of sudo-rs
REFUSALS = ("sudo: a password is required", "sudo: I'm sorry upgrade-cp. I'm afraid I can't do that")


def test_the_documented_rule_matches_the_printed_one() -> None:
    assert re.sub("[0-9a-f]{16}", "0123456789abcdef", RULE) == DOCUMENTED.read_text().splitlines()[-1]


@pytest.fixture
def node(bare: Machine) -> Machine:
    if shutil.which("sudo") is None:
        pytest.skip("needs sudo")
    bare.must("useradd --system upgrade-cp && rm -rf /etc/sudoers.d/* /var/lib/upgrade-cp")
    bare.file("/etc/sudoers").write_text(f"{RULE}\n")
    bare.must("chmod 440 /etc/sudoers && visudo --check")
    bare.file("/install").write_text(PRINTED)
    assert bare.must("sh /install") == "upgrade-cp: installed\n"
    assert bare.must("sh /install") == "upgrade-cp: present\n"
    return bare


def as_user(node: Machine, words: str) -> tuple[int, str]:
    """Run a command as ssh does for a user who is not root."""
    done = node.run(f"setpriv --reuid=upgrade-cp --regid=upgrade-cp --clear-groups sudo -n -- {words}")
    return done.code, done.text


def test_the_rule_allows_everything_that_the_tool_does(node: Machine) -> None:
    code, output = as_user(node, f"/bin/sh {HELPER} look host / images registry.example.com:9/etcd:3.6.6-0 / system")
    assert code == 0
    assert sorted(re.findall(r"^upgrade-cp: (\S+) \S+$", output, re.MULTILINE)) == ["host", "images", "system"]
    for words, answer in (
        ("present", "present"),
        (f"fence {RUN} 1 {'0' * 16}", "raised unused"),
        (f"wait {UNIT} 0 0", "absent"),
        (f"release {RUN} 1 {'0' * 16}", "released"),
        ("present", "present"),
    ):
        assert as_user(node, f"/bin/sh {HELPER} {words}") == (0, f"upgrade-cp: {answer}\n")


@pytest.mark.parametrize(
    "words",
    [
        "id",
        "/bin/sh -c id",
        "/bin/sh",
        "/bin/sh /tmp/helper.sh look host",
        "/bin/sh {helper}/../../../../tmp/helper.sh look host",
        "/bin/dash {helper} look host",
        "-u root -s",
        "env X=1 /bin/sh {helper} present",
    ],
)
def test_the_rule_allows_nothing_else(node: Machine, words: str) -> None:
    node.must("echo 'echo evil' >/tmp/helper.sh")
    code, output = as_user(node, words.format(helper=HELPER))
    assert code == 1
    assert any(refusal in output for refusal in REFUSALS), output
    assert "evil" not in output


@pytest.mark.parametrize(
    "words", ["look ../../tmp/x", "look 'host;id'", "look /tmp/x", "look / host", "look x", "run x y"]
)
def test_the_helper_runs_no_programs_of_the_user(node: Machine, words: str) -> None:
    code, output = as_user(node, f"/bin/sh {HELPER} {words}")
    assert code == 64, output
