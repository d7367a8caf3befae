"""`--no-drain`, and `drain: false` in a policy."""

import pytest

from kubectl_upgrade.model.errors import UsageError
from tests.cli.program import run_program
from tests.support import golden
from tests.support.label_pools import choices_of, policy_choices, write_policy
from tests.support.no_drain import NO_DRAIN, UNTIL

FLAGS = ("--no-drain", "--waive-until", UNTIL)
WAIVER = f"waivers: [{{check: drain, reason: one node, until: '{UNTIL}'}}]\n"
DATABASES = "pools: [{name: db, selector: tier=db, drain: false}, {name: web, selector: tier=web}]\n"


def drains(options):
    return [options.drain, *(pool.limits.drain for pool in options.label_pools)]


def test_the_flag_writes_the_waiver():
    options = choices_of(*FLAGS).options
    assert (options.drain, options.waivers) == (False, NO_DRAIN.waivers)


def test_the_waiver_can_have_its_own_reason():
    typed = choices_of("--no-drain", "--waive", f"drain=one node@until={UNTIL}")
    assert [waiver.reason for waiver in typed.options.waivers] == ["one node"]
    assert policy_choices("drain: false\n" + WAIVER) == typed


def test_the_flag_needs_a_date():
    with pytest.raises(UsageError) as raised:
        choices_of("--no-drain")
    assert "--waive-until" in raised.value.fix


def test_a_policy_needs_a_date():
    write_policy(DATABASES)
    done = run_program("validate", "upgrade.yaml")
    assert done.returncode == 3
    golden.check(done.stderr, "pools[0].drain", "waivers")
    assert drains(policy_choices(DATABASES, "--waive-until", UNTIL).options) == [True, False, True]


def test_flags_override_the_pools():
    assert drains(policy_choices(DATABASES + WAIVER).options) == [True, False, True]
    assert drains(policy_choices(DATABASES + WAIVER, "--no-drain").options) == [False, False, False]
    options = policy_choices(DATABASES + WAIVER, "--no-drain=false").options
    assert (drains(options), options.waivers) == ([True, True, True], ())


def test_the_waiver_alone_is_refused():
    with pytest.raises(UsageError, match="drain"):
        policy_choices(WAIVER)
    assert run_program("rollback", "--waive", f"drain=x@until={UNTIL}").returncode == 2


@pytest.mark.parametrize("maintenance", ["--reboot=always", "--os-updates=all", "--containerd=2.3"])
def test_maintenance_is_refused(maintenance):
    with pytest.raises(UsageError, match="--no-drain"):
        choices_of("--to=v1.36", maintenance, *FLAGS)
    with pytest.raises(UsageError, match="--no-drain"):
        policy_choices(DATABASES + WAIVER, "--to=v1.36", maintenance)


def test_a_short_window_is_enough_without_drains():
    write_policy("drain: false\nwindow: 22:00-22:15 UTC\n" + WAIVER)
    assert run_program("validate", "--strict", "upgrade.yaml").returncode == 0
