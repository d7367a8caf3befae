"""`validate` for a policy, without a cluster."""

import json
import re
from pathlib import Path

import pytest
import yaml

from kubectl_upgrade.cli.connecting.connection import Connection
from tests.cli.program import run_program
from tests.compatibility.samples import RELEASES
from tests.support import golden
from tests.support.label_pools import HEADER, policy_choices, write_policy

ROOT = Path(__file__).parents[2]
EXAMPLE = ROOT / "plans/policy/upgrade.yaml"


@pytest.fixture(autouse=True)
def _no_cluster(monkeypatch):
    monkeypatch.setattr(Connection, "world", lambda _: pytest.fail("validate must not connect"))


def validated(text, *flags):
    write_policy(text)
    return run_program("validate", *flags, "upgrade.yaml")


def test_the_example_is_valid_beside_a_plan():
    done = run_program("validate", "--strict", "-o", "json", EXAMPLE, ROOT / "plans/single-control-plane.yaml")
    policy, plan = json.loads(done.stdout)
    assert (done.returncode, policy["valid"], policy["kind"], plan["valid"]) == (0, True, "UpgradePolicy", True)


def test_released_policies_are_valid():
    files = [file for release in RELEASES for file in release.glob("policies/*.yaml")]
    assert run_program("validate", *files).stdout.count(": valid") == len(files) > 0


def test_a_policy_may_come_from_stdin_and_use_what_plans_may_not():
    text = HEADER + "to: 1.30  #\tnext\ncanary: &one 1\nmaxFailures: *one\n"
    assert run_program("validate", "--strict", "-", stdin=text).returncode == 0


@pytest.mark.parametrize(
    ("text", "line"),
    [
        ("canary: many", 3),
        ("select: []", 3),
        ("to: v1.99", 3),
        ("to: v1.3", 3),
        ("to: v1.36\nvia: [v1.37.1]", 4),
        ("window: 22:00-04:00 Europe/Berlim", 3),
        ("window: 22:00-22:04 UTC", 3),
        ("surge: true\nsoak: 10m", 4),
        ("pools:\n- name: web\n  soak: 1m", 5),
        ("waivers: [{check: cgroup-v1, reason: soon, until: 2020-01-31}]", 3),
        ("pools:\n\t- name: web", 4),
    ],
)
def test_a_mistake_fails_and_names_its_line(text, line):
    done = validated(text)
    assert (done.returncode, done.stdout) == (3, "")
    golden.check(done.stderr, f"upgrade.yaml:{line}:")


@pytest.mark.parametrize("kind", ["", "kind:\n", "kind: upgradepolicy\n"])
def test_a_policy_with_a_wrong_kind_is_not_judged_as_a_plan(kind):
    write_policy(f"apiVersion: upgrade-cp/v1\n{kind}canary: 1\n", header="")
    done = run_program("validate", "upgrade.yaml")
    assert done.returncode == 3
    assert "kind: UpgradePolicy" in done.stderr


def test_a_number_without_a_unit_means_seconds_and_is_a_warning(capsys):
    text = "canary: 1\nsoak: 10\npools: [{name: web, drainTimeout: 2700, soak: 0}]"
    assert policy_choices(text).options.pool_options.soak_seconds == 10
    golden.check(capsys.readouterr().err, "upgrade.yaml:4:7", "upgrade.yaml:5:")
    assert validated(text).returncode == 0
    assert validated(text, "--strict", "--allow=no-unit/soak").returncode == 3
    assert validated(text, "--strict", "--allow=no-unit").returncode == 0


def test_the_suggested_units_end_the_warning():
    suggested = re.findall(r"`(10\w)`", validated("canary: 1\nsoak: 10").stdout)
    for value, seconds in zip(suggested, (10, 600), strict=True):
        assert validated(f"canary: 1\nsoak: {value}", "--strict").returncode == 0
        assert policy_choices(f"canary: 1\nsoak: {value}").options.pool_options.soak_seconds == seconds


def test_a_window_in_which_no_drain_fits_is_a_warning():
    text = "window: 22:00-23:00 UTC\npools: [{name: web, drainTimeout: 1h}]"
    done = validated(text, "--strict")
    assert done.returncode == 3
    golden.check(done.stdout, "upgrade.yaml:3:", "short-window")
    assert validated(text.replace("23:00", "23:05"), "--strict").returncode == 0
    assert validated(text.replace("1h", "55m"), "--strict").returncode == 0


def test_the_advice_for_equal_times_gives_whole_days():
    window = re.search("write '(.*?)'", validated("window: Sat,Sun 00:00-00:00 UTC").stderr)[1]
    assert validated(f"window: {window}", "--strict").returncode == 0
    assert policy_choices(f"window: {window}").options.pool_options.window.seconds == 2 * 86400


def test_the_pre_commit_hook_takes_policies():
    _, hook = yaml.safe_load((ROOT / ".pre-commit-hooks.yaml").read_text())
    assert re.search(hook["files"], "plans/policy/upgrade.yaml")
    assert not re.search(hook["files"], ".github/workflows/test-upgrade.yaml")
    assert run_program(*hook["entry"].split()[1:], EXAMPLE).returncode == 0


def test_an_empty_file_may_be_meant_as_a_policy(tmp_path):
    (tmp_path / "upgrade.yaml").touch()
    done = run_program("validate", tmp_path / "upgrade.yaml")
    assert done.returncode == 3
    golden.check(done.stderr, "policy")
