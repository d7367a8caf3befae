"""The command that repeats a plan's choices. Anybody can edit the header that they come from."""

import re
import shlex
from dataclasses import fields, replace
from pathlib import Path

import pytest

from kubectl_upgrade.cli.app import command
from kubectl_upgrade.cli.flags.choices import PlanFlags
from kubectl_upgrade.cli.terminal.output import for_display
from kubectl_upgrade.cli.terminal.wrapping import wrap_message
from kubectl_upgrade.planfile.plan import digest
from kubectl_upgrade.planfile.read import load_unchecked
from kubectl_upgrade.planner.plan_again import SWITCHES, WITH_VALUE, plan_again
from tests.cli import operator_shell
from tests.support import golden

PLANS = Path(__file__).parents[2] / "plans"
PLAIN = ["plan", "--to", "v1.37.3", "-o", "new.yaml"]


def example(name):
    return load_unchecked((PLANS / f"{name}.yaml").read_bytes(), name)


@pytest.fixture(scope="module")
def plan():
    return example("three-control-planes")


def printed(plan, flags):
    """The words that a shell gets from a narrow terminal, and the lines after them."""
    text = for_display(plan_again(replace(plan, origin=f"with: kubectl upgrade-cp plan {flags}")))
    first, _, notes = wrap_message(text, 60).partition("\n")
    return shlex.split(first)[2:], notes


def test_every_flag_that_a_header_records_is_known():
    """For a new flag, decide in plan_again.py whether it accepts a risk."""
    names = {field.name for field in fields(PlanFlags)} - {"version"} | {"may_lose"}
    flags = [flag for name in ("plan", "rollback") for flag in command(name).params if flag.name in names]
    assert {word for flag in flags if flag.is_flag for word in (*flag.opts, *flag.secondary_opts)} == SWITCHES
    assert {"-f", *(max(flag.opts, key=len) for flag in flags if not flag.is_flag)} == WITH_VALUE


@pytest.mark.repeated
@pytest.mark.parametrize("name", sorted(path.stem for path in PLANS.glob("*.yaml")))
def test_the_flags_of_each_example_are_repeated(name):
    plan = example(name)
    recorded = shlex.split(plan.origin.removeprefix("with: "))
    assert sorted(shlex.split(plan_again(plan))) == sorted([*recorded, "-o", "new.yaml"])


@pytest.mark.slow
@pytest.mark.parametrize(
    "flags",
    [
        "--no-drain --waive-until 2099-01-31",
        "--force --waive-until 2099-01-31 --waive 'cgroup-v1=it is planned; ask the team'",
        "--no-hooks --reboot always --os-updates all --surge=false",
    ],
)
def test_risks_that_a_plan_has_accepted_are_repeated(flags, tmp_path, monkeypatch):
    with operator_shell.simulated_cluster(tmp_path, monkeypatch):
        operator_shell.plan(*shlex.split(flags))
    plan = load_unchecked(Path("p.yaml").read_bytes(), "p.yaml")
    assert {*shlex.split(flags), "--no-trial", "--no-availability-probe"} <= set(shlex.split(plan_again(plan)))


@pytest.mark.parametrize(
    "flags",
    [
        "--no-trial",
        "--no-drain",
        "--force",
        "--waive cgroup-v1=x@until=2099-01-01",
        "--waive-until 2099-01-01",
        "--max-unavailable 100%",
        "--max-failures 99",
        "--on-drain-timeout skip-node",
        "--os-updates all",
        "--reboot always",
        "--containerd 2.3",
        "--via v1.37.0",
        "--may-lose secrets",
        "-f /dev/stdin",
        "--exclude --server=x",
        "--exclude w1.",
        r"--select 'a\'",
    ],
)
def test_what_the_body_does_not_confirm_is_named_but_not_copied(plan, flags):
    words, notes = printed(plan, flags)
    assert words == PLAIN
    assert flags.split()[0] in notes


@pytest.mark.parametrize(
    "flags",
    [
        "--server x",
        "-o p.yaml",
        "; reboot",
        "--exclude 'w1",
        "--canary 1 ...",
        "--exclude 'password=a b' --select ';x'",
    ],
)
def test_a_header_that_plan_has_not_written_is_not_used(plan, flags):
    words, notes = printed(plan, flags)
    assert words == PLAIN
    assert notes


@pytest.mark.parametrize("value", ["$(reboot)", "a; reboot", "`reboot`", "it's; x", "a in (b, c)"])
def test_a_value_stays_one_quoted_word(plan, value):
    again = plan_again(replace(plan, origin=f"with: kubectl upgrade-cp plan --exclude {shlex.quote(value)}"))
    assert re.fullmatch(r"[\w .-]+", re.sub(r"""'[^']*'|"'\"""", "", again))
    assert printed(plan, f"--exclude {shlex.quote(value)}")[0][3:5] == ["--exclude", value]


def test_the_version_comes_from_the_body(plan):
    assert printed(plan, "--to v1.40") == printed(plan, "v1.37") == (PLAIN, "")


def test_what_the_operator_has_to_add(plan):
    piped = replace(plan, origin="from a piped policy with: kubectl upgrade-cp plan -f - --no-trial")
    unrecorded = (replace(old, origin="by kubectl upgrade-cp.") for old in (plan, example("patch-night")))
    golden.check([plan_again(piped), *map(plan_again, unrecorded)], "POLICY")


def test_the_header_is_not_part_of_the_digest(plan):
    assert plan.origin
    assert digest(replace(plan, origin="")) == digest(plan)
