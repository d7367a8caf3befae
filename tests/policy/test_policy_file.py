"""Reading a policy file, and combining it with flags."""

import re
import shlex
from dataclasses import fields
from pathlib import Path

import pytest
import yaml
from jsonschema import Draft202012Validator

from kubectl_upgrade.cli.app import command
from kubectl_upgrade.cli.connecting.connection import Connection
from kubectl_upgrade.cli.flags.repair import RepairFlags
from kubectl_upgrade.cli.policy import schema
from kubectl_upgrade.cli.policy.document import Policy
from kubectl_upgrade.documents.codec import camel, fields_of
from kubectl_upgrade.model.errors import UsageError
from kubectl_upgrade.planfile.read import load_unchecked
from tests.support import golden
from tests.support.label_pools import HEADER, choices_of, policy_choices, write_policy

ROOT = Path(__file__).parents[2]
EXAMPLE = (ROOT / "plans/policy/upgrade.yaml").read_text()
GUIDE = (ROOT / "docs/guides/policy.md").read_text()
WAIVER = "waivers: [{check: cgroup-v1, reason: soon, until: 2999-01-31}]"
# the text of a policy → the flags that mean the same
SAME = {
    "to: 1.40": "--to v1.40",
    "to: v1.37.3\nvia: [1.36.8]": "--to v1.37.3 --via v1.36.8",
    "maxUnavailable: 25%": "--max-unavailable 25%",
    "maxUnavailable: 3": "--max-unavailable 3",
    "maxFailures: 2": "--max-failures 2",
    "canary: 2\nsoak: 10m\npauseAfterCanary: true": "--canary 2 --soak 10m --pause-after-canary",
    "drainTimeout: 900\nonDrainTimeout: skip-node": "--drain-timeout 15m --on-drain-timeout skip-node",
    "drainLimit: 1h30m": "--drain-limit 90m",
    "window: Sat,Sun 00:00-24:00 UTC": "--window 'Sat,Sun 00:00-24:00 UTC'",
    "window: Mon-Thu 22:00-04:00 UTC": "--window 'Mon-Thu 22:00-04:00 UTC'",
    "select: [tier=web]\nexclude: [w1]": "--select tier=web --exclude w1",
    "drain: false\n" + WAIVER.replace("cgroup-v1", "drain"): "--no-drain --waive drain=soon@until=2999-01-31",
    "surge: true": "--surge",
    "mayLose: [ci, shop/cache]": "--may-lose shop/cache --may-lose ci",
    "restartOnce: false\nkubeletViaEndpoint: false": "--no-restart-once --no-kubelet-via-endpoint",
    "trial: false": "--no-trial",
    "twoStep: true": "--two-step",
    "osUpdates: all\nreboot: always": "--os-updates all --reboot always",
    "containerd: 2.10": "--containerd 2.10",
    "reconfigure: true": "--reconfigure",
    "renewCertificates: true": "--renew-certificates",
    "availabilityProbe: false": "--no-availability-probe",
    "probeWorkers: none": "--probe-workers none",
    WAIVER: "--waive cgroup-v1=soon@until=2999-01-31",
}
POOLS = """\
maxUnavailable: 20%
canary: 1
soak: 10m
drainTimeout: 5m
pools:
- {name: web, selector: tier=web}
- {name: gpu, selector: tier=gpu, maxUnavailable: 2, canary: 2, soak: 1h, drainTimeout: 30m}
- {name: storage, selector: tier=storage, canary: 0}
- {name: batch, selector: tier=batch, soak: 0}
"""


def limits(choices):
    own = ((pool.name, pool.limits, pool.limits.pool_options) for pool in choices.options.label_pools)
    return {name: (one.max_unavailable, more.canary, more.soak_seconds, one.drain_seconds) for name, one, more in own}


@pytest.mark.repeated
@pytest.mark.parametrize("text", SAME)
def test_a_field_means_the_same_as_its_flag(text):
    assert policy_choices(text) == choices_of(*shlex.split(SAME[text])) != choices_of()


def test_every_choice_of_plan_has_a_field_that_is_tested_and_documented():
    """A new flag of `plan` needs a field in `Policy`, or a reason to be listed here."""
    not_choices = {"policy", "output", *(field.name for group in (Connection, RepairFlags) for field in fields(group))}
    other_spellings = {"version", "waive_until", "force"}
    flags = {one.name for one in command("plan").params} - not_choices - other_spellings - {"no_hooks"}
    wanted = {"waivers" if name == "waive" else camel(name.removeprefix("no_")) for name in flags}
    assert {field.key for field in fields_of(Policy)} - {"apiVersion", "kind", "pools"} == wanted
    assert {key for text in SAME for key in yaml.safe_load(text)} == wanted
    assert [key for key in wanted if f"`{key}`" not in GUIDE] == []


def test_a_policy_without_choices_changes_nothing():
    assert policy_choices("pools:\n# - name: web\nwaivers:\nexclude:\n") == choices_of()


@pytest.mark.repeated
@pytest.mark.parametrize(
    ("text", "typed", "meant"),
    [
        ("to: v1.36", "--to v1.37", "--to v1.37"),
        ("to: v1.36", "v1.37", "--to v1.37"),
        ("maxUnavailable: 50%", "--max-unavailable 10%", ""),
        ("canary: 1\nsoak: 10m", "--canary 0", ""),
        ("soak: 10m", "--canary 1", "--canary 1 --soak 10m"),
        ("surge: true\ntrial: false\ntwoStep: true", "--surge=false --no-trial=false", "--two-step"),
        ("surge: false", "--surge=true", "--surge"),
        ("restartOnce: false", "--restart-once", ""),
        ("restartOnce: true", "--restart-once=false", "--no-restart-once"),
        ("osUpdates: all", "--os-updates none", ""),
        ("select: [w1]", "--select w2", "--select w2"),
        ("exclude: [w1]", "--exclude w2", "--exclude w1 --exclude w2"),
        (WAIVER, "--force --waive-until 2999-02-01", f"--force --waive-until 2999-02-01 {SAME[WAIVER]}"),
        (WAIVER.replace("2999", "2020"), SAME[WAIVER], SAME[WAIVER]),
    ],
)
def test_a_flag_overrides_the_file(text, typed, meant):
    assert policy_choices(text, *typed.split()) == choices_of(*meant.split())


@pytest.mark.repeated
@pytest.mark.parametrize(
    ("typed", "meant"),
    [
        ("--restart-once=false", "--no-restart-once"),
        ("--no-restart-once=true", "--no-restart-once"),
        ("--no-restart-once=false", ""),
        ("--restart-once=0 --restart-once", ""),
        ("--surge --surge=false", ""),
    ],
)
def test_a_switch_takes_a_value_without_a_file_too(typed, meant):
    assert choices_of(*typed.split()) == choices_of(*meant.split())


def test_the_file_overrides_the_settings(monkeypatch):
    monkeypatch.setenv("UPGRADE_CP_OS_UPDATES", "all")
    assert policy_choices("to: v1.37").options.maintenance.updates == "all"
    assert policy_choices("to: v1.37\nosUpdates: none").options.maintenance is None


def test_pools_inherit_the_limits_that_they_do_not_set():
    assert limits(policy_choices(POOLS)) == {
        "web": ("20%", 1, 600, 300),
        "gpu": ("2", 2, 3600, 1800),
        "storage": ("20%", 0, None, 300),
        "batch": ("20%", 1, None, 300),
    }


def test_a_soak_at_the_top_may_be_meant_for_the_canaries_of_pools():
    chosen = policy_choices("soak: 1m\npools: [{name: web, selector: tier=web, canary: 1}]")
    assert limits(chosen) == {"web": ("10%", 1, 60, None)}
    assert chosen.options.pool_options.soak_seconds is None


def test_a_flag_overrides_the_pools_too_and_says_so(capsys):
    chosen = policy_choices(POOLS, "--max-unavailable", "1", "--canary", "0")
    assert {found[:3] for found in limits(chosen).values()} == {("1", 0, None)}
    golden.check(capsys.readouterr().err, "--max-unavailable", "gpu", "storage")


@pytest.mark.parametrize(
    ("text", "line", "name"),
    [
        ("maxUnavailible: 2", 3, "maxUnavailable"),
        ("max-unavailable: 2", 3, "maxUnavailable"),
        ("pool:\n- name: web", 3, "pools"),
        ("pools:\n- name: web\n  selecter: a=b", 5, "selector"),
        ("version: v1.37", 3, "`to`"),
        ("ssh:\n  user: root", 3, "config"),
        ("hooks: /tmp", 3, "config"),
        ("binariesUrl: https://example.org", 3, "config"),
        ("to: newest", 3, "latest-patch"),
        ("window:", 3, "window"),
        ("select:", 3, "select"),
        ("select: []", 3, "select"),
        ("select: [' ']", 3, "select[0]"),
        ("window: Sat,Sun 00:00-00:00 UTC", 3, "Sat,Sun 00:00-24:00 UTC"),
        ("window: 22:00-04:00", 3, "zone"),
        ("maxUnavailable: 0", 3, "maxUnavailable"),
        ("drainTimeout: 25h", 3, "drainTimeout"),
        ("surge: true\nsoak: 10m", 4, "--canary"),
        ("to: v1.37\nreconfigure: true", 4, "--reconfigure"),
        ("exclude: [a=b=c]", 3, "exclude[0]"),
        ("pools:\n- name: web\n  selector: !gpu", 5, "quote"),
        ("pools:\n- name: web\n  selector: {tier: web}", 5, "tier=web"),
        ("pools:\n- name: web\n  selector:", 5, "selector"),
        ("pools:\n- name: web\n  selector: tier in (a", 5, "selector"),
        ("pools:\n- name: web\n  soak: 1m", 5, "canary"),
        ("pools:\n- name: a\n- name: b", 5, "selector"),
        ("pools:\n- name: a\n- {name: a, selector: x}", 5, "name"),
        ("pools:\n- name: a\n- {name: a-2, selector: x}", 5, "a-2"),
        ("pools:\n- name: a-1\n- {name: a-1-canary, selector: x}", 5, "a-1-canary"),
        ("pools:\n- name: backup", 4, "backup-nodes"),
        (WAIVER.replace("cgroup-v1", "cgroupv1"), 3, "cgroup-v1"),
        (WAIVER.replace("2999", "2020"), 3, "cgroup-v1"),
        (WAIVER.replace("soon", "''"), 3, "reason"),
        ("waivers:\n" + "- {check: cgroup-v1, reason: x, until: 2999-01-01}\n" * 2, 5, "cgroup-v1"),
    ],
)
def test_a_mistake_names_its_line(text, line, name):
    with pytest.raises(UsageError) as refused:
        policy_choices(text)
    golden.check([str(refused.value), refused.value.fix], f"upgrade.yaml:{line}:", name)


@pytest.mark.slow
def test_no_pool_can_have_the_name_of_another_stage():
    plans = (load_unchecked(file.read_bytes(), "p") for file in (ROOT / "plans").glob("*.yaml"))
    for name in {stage.stage for plan in plans for hop in plan.hops for stage in hop.stages} - {"workers"}:
        with pytest.raises(UsageError, match=f"{name}-nodes"):
            policy_choices(f"pools: [{{name: {name}}}]")


@pytest.mark.parametrize("text", ["", "to: v1.37\n", "kind: Config\n", "kind: [Policy]\n", "- to: v1.37\n"])
def test_another_kind_of_file_gets_one_message(text):
    write_policy(text, header="")
    with golden.raises(UsageError, "upgrade.yaml") as refused:
        choices_of("-f", "upgrade.yaml")
    assert "UpgradePolicy" in refused.value.fix


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_the_example_works_as_windows_saves_it(encoding):
    write_policy(EXAMPLE, header="")
    clean = choices_of("-f", "upgrade.yaml")
    Path("upgrade.yaml").write_text(EXAMPLE, encoding=encoding, newline="\r\n")
    assert choices_of("-f", "upgrade.yaml") == clean
    assert list(limits(clean)) == ["web", "gpu", "storage"]


def test_a_comment_may_have_any_number_of_tabs():
    """Time that grows with the square of their number would take this test minutes."""
    comment = "#" + "\t" * 300_000
    assert policy_choices(f"{comment}\nsurge: true {comment}") == choices_of("--surge")
    with pytest.raises(UsageError, match=r"upgrade\.yaml:4:1:"):
        policy_choices("#\t\t\n\tsurge: true")


def test_a_reason_may_have_several_lines():
    text = "waivers:\n- check: cgroup-v1\n  until: 2999-01-31\n  reason: |\n    see a=b\n    and c@until=d\n"
    assert policy_choices(text).options.waivers[0].reason == "see a=b and c@until=d"


@pytest.mark.slow
def test_the_schema_accepts_what_plan_accepts():
    """An editor keeps a date as a string."""
    validator = Draft202012Validator(schema.schema())
    in_manual = re.findall(r"```yaml\n(.*?)```", GUIDE, re.DOTALL)[0].replace("2027", "2999")
    for text in (EXAMPLE, in_manual, *(HEADER + text for text in (POOLS, *SAME))):
        write_policy(text, header="")
        choices_of("-f", "upgrade.yaml")
        validator.validate(yaml.safe_load(re.sub(r"2999-\d+-\d+", r"'\g<0>'", text)))
    assert not validator.is_valid(yaml.safe_load(HEADER + "ssh: {user: root}"))
    assert not validator.is_valid(yaml.safe_load(HEADER + "select: []"))
