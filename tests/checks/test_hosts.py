"""Problems of single machines that would break an upgrade."""

from dataclasses import replace
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kubectl_upgrade.checks import blockers, run_checks
from kubectl_upgrade.checks.base import CheckContext
from kubectl_upgrade.checks.nodes.hosts import ClockOffset, agreed_offset, skew
from kubectl_upgrade.facts.gather import gather
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.host.kubelet_config import KubeletConfig, Setting
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from tests.support import golden
from tests.support.checks import findings_of, found, levels_of, with_host, with_system
from tests.support.sample_facts import sample_facts


@pytest.mark.parametrize(
    ("check", "changes", "expected"),
    [
        ("packages-sound", {"broken": ("a half-configured",)}, ("blocker", "was interrupted: a half-configured")),
        (
            "packages-sound",
            {"broken": ("kubelet installed-twice",)},
            ("blocker", "interrupted: kubelet installed-twice"),
        ),
        ("packages-sound", {"broken": tuple("abcdefg")}, ("blocker", "was interrupted: a, b, c, d, e and 2 more")),
        ("disk-room", {"free_space": ()}, ("warn", "could not determine the free disk space: df did not respond")),
        ("failed-units", {"failed_units": ("containerd.service",)}, ("warn", "containerd.service has failed")),
        ("failed-units", {"failed_units": ("apt-daily.service",)}, ("info", "apt-daily.service has failed")),
        ("swap", {"swaps": ("/dev/sda2", "/swapfile")}, ("blocker", "swap is on (/dev/sda2, /swapfile): the kubelet")),
    ],
)
@pytest.mark.parametrize("node", ["cp2", "w1"])
def test_problems_of_a_machine_are_reported(
    node: str, check: str, changes: dict[str, Any], expected: tuple[str, str]
) -> None:
    ((level, message),) = found(with_system(sample_facts(), node, **changes), check)
    assert level == expected[0]
    assert message.startswith(f"{node}: ")
    assert expected[1] in message


ALLOWED = {"failSwapOn": "false"}
OWN_FILE = KubeletConfig(path="/etc/kubernetes/kubelet-config.yaml", from_kubeadm=False)


@pytest.mark.parametrize(
    ("config", "fails", "expected"),
    [
        (KubeletConfig(), False, ""),
        (KubeletConfig(), True, "does not start"),
        (KubeletConfig(overrides={"failSwapOn": Setting("false", "/etc/default/kubelet")}), True, ""),
        (KubeletConfig(overrides={"failSwapOn": Setting("true", "/etc/default/kubelet")}), False, "does not start"),
        (KubeletConfig(patches={"failSwapOn": Setting("false", "/patch")}), True, ""),
        (KubeletConfig(patches={"failSwapOn": Setting("", "/patch")}), False, "does not start"),
        (KubeletConfig(values=ALLOWED), True, "which kubeadm overwrites"),
        (replace(OWN_FILE, values=ALLOWED), True, ""),
        (OWN_FILE, False, "does not start"),
        (Unknown("not valid YAML"), True, "does not start"),
    ],
)
def test_swap_that_the_kubelet_will_refuse_is_reported(config: Any, *, fails: bool, expected: str) -> None:
    facts = with_host(replace(sample_facts(), fail_swap_on=fails), "w1", kubelet_config=config)
    assert found(facts, "swap") == []
    problems = found(with_system(facts, "w1", swaps=("/swapfile",)), "swap")
    assert bool(problems) == bool(expected)
    assert expected in "".join(message for _, message in problems)


def test_a_maintenance_restarts_the_kubelet_with_its_present_file() -> None:
    facts = with_system(replace(sample_facts(), fail_swap_on=False), "w1", swaps=("/swapfile",))
    (finding,) = findings_of(facts, "swap", same_version=True)
    golden.check(finding.fix, "failSwapOn", "/var/lib/kubelet/config.yaml")
    assert (
        findings_of(with_host(facts, "w1", kubelet_config=KubeletConfig(values=ALLOWED)), "swap", same_version=True)
        == []
    )


async def _gather(ahead: dict[str, float], here: float = 0) -> Facts:
    """Every node answers after half a second. Longer round trips have their own test."""
    cluster = sample()
    for name, node in cluster.nodes.items():
        node.health.clock_ahead = ahead.get(name, 0) + here

    facts = await gather(simulated_world(cluster))
    hosts = dict(facts.hosts)
    for name, host in facts.hosts.items():
        assert isinstance(host, HostFacts)
        assert not isinstance(host.asked, Unknown)
        middle = sum(host.asked) / 2
        hosts[name] = replace(host, asked=(middle - 0.25, middle + 0.25))
    return replace(facts, hosts=hosts)


@pytest.mark.repeated
@pytest.mark.parametrize(
    ("node", "ahead", "level", "word"),
    [
        ("cp2", 1.0, "", ""),
        ("cp2", 2.1, "warn", "ahead of"),
        ("cp2", -2.1, "warn", "behind"),
        ("cp2", 61, "blocker", "ahead of"),
        ("cp1", -61, "blocker", "behind"),
        ("w1", 30, "", ""),
        ("w1", -100, "warn", "behind"),
        ("w1", 400, "blocker", "ahead of"),
    ],
)
async def test_a_wrong_clock_is_reported(node: str, ahead: float, level: str, word: str) -> None:
    problems = found(await _gather({node: ahead}), "clock-skew")
    assert [(found_level, message.partition(":")[0]) for found_level, message in problems] == (
        [(level, node)] if level else []
    )
    assert f" s {word} most control planes" in "".join(message for _, message in problems) or not level


async def test_this_machines_clock_does_not_count() -> None:
    assert found(await _gather({}, here=30), "clock-skew") == []
    ((level, message),) = found(await _gather({}, here=600), "clock-skew")
    assert level == "info"
    assert message.startswith(("this machine's clock is 599 s behind", "this machine's clock is 600 s behind"))
    ((level, message),) = found(await _gather({}, here=-600), "clock-skew")
    golden.check(message)


def test_a_slow_round_trip_proves_nothing() -> None:
    facts = with_host(sample_facts(), "cp2", asked=(1_699_999_900, 1_700_000_100))
    assert found(facts, "clock-skew") == []


@given(
    real=st.lists(st.floats(-50, 50), min_size=1, max_size=7),
    trips=st.lists(st.tuples(st.floats(0, 5), st.floats(0, 5)), min_size=7, max_size=7),
)
def test_the_reported_clock_skew_is_never_exaggerated(real: list[float], trips: list[tuple[float, float]]) -> None:
    clocks = [
        ClockOffset(single - before, single + after) for single, (before, after) in zip(real, trips, strict=False)
    ]
    common = agreed_offset(clocks)
    assert common.least <= common.most
    # the common time is within some real clock's range, and no clock is accused of more than the widest gap
    widest = max(real) - min(real)
    assert all(abs(skew(clock, common)) <= widest + 1e-9 for clock in clocks)


def test_the_common_time_ignores_a_wrong_clock() -> None:
    assert agreed_offset([ClockOffset(0, 1), ClockOffset(0.5, 2), ClockOffset(60, 61)]) == ClockOffset(0.5, 1)


@pytest.mark.repeated
@pytest.mark.parametrize(
    ("target", "fails", "waived", "blocks"),
    [
        ("v1.34.9", True, False, False),
        ("v1.35.4", True, False, True),
        ("v1.35.4", True, True, True),
        ("v1.35.4", False, False, True),
        ("v1.35.4", False, True, False),
    ],
)
def test_cgroup_v1_is_waivable_only_when_the_kubelet_would_start(
    target: str,
    fails: bool,  # noqa: FBT001 - a table's column
    waived: bool,  # noqa: FBT001 - a table's column
    blocks: bool,  # noqa: FBT001 - a table's column
) -> None:
    facts = sample_facts(cgroup="v1", fail_cgroup_v1=fails)
    check_results = run_checks(facts, CheckContext(Version.parse(target)), {"cgroup-v1"} if waived else ())
    assert bool(blockers(check_results)) is blocks


def test_a_node_with_cgroup_v1_may_have_its_own_exception() -> None:
    facts = sample_facts(cgroup="v1")
    for name in ("cp1", "cp2", "cp3"):
        facts = with_host(facts, name, kubelet_config=KubeletConfig(patches={"failCgroupV1": Setting("false", "/p")}))
    facts = with_host(facts, "w2", kubelet_config=replace(OWN_FILE, values={"failCgroupV1": "false"}))
    found = blockers(run_checks(facts, CheckContext(Version.parse("v1.35.4")), {"cgroup-v1"}))
    assert [result.finding.node for result in found if result.finding] == ["w1"]


@pytest.mark.parametrize(
    ("cluster", "target", "kernel", "level"),
    [
        ("v1.32.9", "v1.33.9", "4.18.0-553.el8_10.x86_64", "blocker"),
        ("v1.33.1", "v1.33.9", "4.18.0-553.el8_10.x86_64", "blocker"),
        ("v1.32.9", "v1.33.9", "4.19.0-27-amd64", ""),
        ("v1.31.9", "v1.32.9", "4.18.0-553.el8_10.x86_64", ""),
        ("v1.33.9", "v1.34.4", "4.18.0-553.el8_10.x86_64", "warn"),
        ("v1.33.9", "v1.35.4", "4.18.0-553.el8_10.x86_64", "warn"),
        ("v1.32.9", "v1.34.4", "4.18.0-553.el8_10.x86_64", "blocker"),
        ("v1.33.9", "v1.34.4", "5.14.0-503.el9.x86_64", ""),
        ("v1.33.9", "v1.34.4", "6.1", ""),
        ("v1.33.9", "v1.34.4", "", "warn"),
        ("v1.99.1", "v1.99.2", "2.6.32", ""),
    ],
)
def test_a_kernel_too_old_for_kubeadm_is_reported(cluster: str, target: str, kernel: str, level: str) -> None:
    facts = sample_facts(version=cluster, nodes={"w1": {"kernel": kernel}})
    assert levels_of(facts, "kernel", target) == ([(level, "w1")] if level else [])


def test_nodes_with_the_same_old_kernel_share_one_line() -> None:
    old = {name: {"kernel": "4.18.0"} for name in ("cp1", "w1", "w2")}
    (found,) = findings_of(sample_facts(version="v1.32.9", nodes=old), "kernel", "v1.33.9")
    assert found.node is None
    golden.check(found.message, "cp1", "w1", "w2")
