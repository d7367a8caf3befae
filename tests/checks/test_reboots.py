"""Plans that reboot nodes, or update their operating system."""

from dataclasses import replace
from typing import Any

import pytest

from kubectl_upgrade.checks import run_checks
from kubectl_upgrade.checks.base import CheckContext
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.host.kubelet_config import KubeletConfig, Setting
from kubectl_upgrade.model.host.packages import Update, Updates
from kubectl_upgrade.model.host.system import LostName, Reboot
from kubectl_upgrade.model.versions import Version
from tests.support import golden
from tests.support.checks import results_of, with_host
from tests.support.sample_facts import sample_facts

HEALTHY = Reboot(boot_mib=200, kernel_mib=60)


def rebooting(facts: Facts | None = None, node: str = "", **changes: Any) -> Facts:
    """Facts of nodes that would all survive a reboot, except for these changes of one of them."""
    facts = facts or sample_facts()
    for name in facts.hosts:
        facts = with_host(facts, name, reboot=replace(HEALTHY, **changes) if name == node else HEALTHY)
    return facts


def test_a_waiver_covers_only_the_mounts_and_names_that_the_plan_lists() -> None:
    def results(*covered: str) -> list[str]:
        context = CheckContext(Version.parse("v1.35.4"), reboots=True)
        judged = run_checks(facts, context, {"survives-reboot"}, {"survives-reboot": covered})
        return [one.result for one in judged if one.check == "survives-reboot"]

    name = LostName(name="api.example", purpose="api", in_dns=False)
    facts = rebooting(node="cp1", relabels=True, by_hand=("/var/lib/etcd",), lost_names=(name,))
    assert results() == ["blocker", "waived", "blocker"]
    assert results("cp1:/var/lib/etcd", "cp1:/etc/hosts:api.example") == ["waived"] * 3


def test_healthy_nodes_survive_a_reboot() -> None:
    assert results_of(rebooting(), "survives-reboot", updates="security") == []
    assert results_of(rebooting(), "other-rebooters") == []


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ({"off": ("containerd.service",)}, "containerd.service"),
        (
            {"swaps": ("/dev/sda2",)},
            "/dev/sda2",
        ),
        (
            {"by_hand": ("/var/lib/etcd",)},
            "/var/lib/etcd",
        ),
        ({"missing_disks": ("/dev/sdb1 for /srv",)}, "/dev/sdb1 for /srv"),
        ({"unmounted": ("/srv",)}, "/srv"),
        ({"relabels": True}, "SELinux"),
        ({"boot_mib": 59}, "/boot"),
        ({"unset": ("net.ipv4.ip_forward=1",)}, "net.ipv4.ip_forward=1"),
        ({"dynamic": ("10.0.0.11",)}, "address"),
        ({"reasons": ("kernel 6.2 is installed, 6.1 runs",)}, "6.2"),
    ],
)
def test_what_does_not_survive_a_reboot_is_told(changes: dict[str, Any], expected: str) -> None:
    (found,) = results_of(rebooting(node="cp1", **changes), "survives-reboot", updates="security")
    golden.check(found, expected)


@pytest.mark.parametrize(
    ("node", "changes"),
    [
        ("w1", {"dynamic": ("10.0.0.14",)}),
        ("cp1", {"dynamic": ("192.0.2.7",)}),
    ],
    ids=["workers may move", "another interface"],
)
def test_harmless_changes_are_not_told(node: str, changes: dict[str, Any]) -> None:
    assert results_of(rebooting(node=node, **changes), "survives-reboot") == []


def test_swap_is_harmless_where_the_kubelet_starts_with_it() -> None:
    facts = rebooting(node="w1", swaps=("/dev/sda2",))
    assert results_of(replace(facts, fail_swap_on=False), "survives-reboot") == []
    flagged = with_host(facts, "w1", kubelet_config=KubeletConfig(overrides={"failSwapOn": Setting("false", "/f")}))
    assert results_of(flagged, "survives-reboot") == []


def test_room_for_a_kernel_matters_only_if_one_is_installed() -> None:
    assert results_of(rebooting(node="w1", boot_mib=1), "survives-reboot") == []


def test_whoever_else_reboots_nodes_is_named() -> None:
    facts = rebooting(rebooting(node="w1"), "w2", rebooters=("kured", "unattended-upgrades"))
    golden.check(results_of(facts, "other-rebooters"), "blocker", "w2", "unattended-upgrades")


SSL = Update("libssl3", "3.0.17-1", "3.0.18-1")
KERNEL = Update("linux-image-amd64", "6.1.153-1", "6.1.158-1")
FOUND = Updates(manager="apt", listed_seconds=60, updates=(SSL, Update("vim", "1", "2")))


@pytest.mark.parametrize(
    ("found", "expected"),
    [
        (FOUND, ["info w1: 2 security updates, including libssl3 3.0.18-1"]),
        (replace(FOUND, updates=()), ["info w1: no security updates"]),
        (
            replace(FOUND, listed_seconds=8 * 86_400),
            ["info w1: 2 security updates, including libssl3 3.0.18-1, according to package lists that are 8 days old"],
        ),
        (
            replace(FOUND, updates=(), held=(KERNEL, SSL)),
            [
                "info w1: no security updates",
                "warn w1: linux-image-amd64 6.1.158-1 is kept back by a hold: the kernel is not updated",
                "warn w1: libssl3 3.0.18-1 is kept back by a hold: 3.0.17-1 stays installed",
            ],
        ),
        (
            replace(FOUND, listed_seconds=None),
            ["warn w1: the package lists have never been downloaded, so the available updates are not known yet"],
        ),
        (
            replace(FOUND, errata=False),
            ["warn w1: the repositories do not mark security updates (those of CentOS Stream never do)"],
        ),
        (
            replace(FOUND, updates=(), release_locked=True),
            [
                "warn w1: Amazon Linux locks its repositories to the installed release, so dnf finds no updates",
                "info w1: no security updates",
            ],
        ),
        (
            Updates(manager="none"),
            ["blocker w1: the operating system has no package manager to install updates with"],
        ),
    ],
)
def test_updates_are_counted_and_the_notable_ones_named(found: Updates, expected: list[str]) -> None:
    assert results_of(with_host(sample_facts(), "w1", updates=found), "os-updates", updates="security") == expected


def test_an_update_that_the_step_refuses_blocks() -> None:
    why = "containerd.io would go from 1.7.27-1 to 2.0.1-1, another minor of the container runtime"
    facts = with_host(sample_facts(), "w1", updates=replace(FOUND, refused=(why,)))
    assert results_of(facts, "os-updates", updates="all")[0] == f"blocker w1: {why}"


def test_equal_nodes_are_told_once() -> None:
    facts = sample_facts()
    for name in facts.hosts:
        facts = with_host(facts, name, updates=replace(FOUND, updates=(SSL,)))
    golden.check(results_of(facts, "os-updates", updates="all"), "info", "libssl3", "3.0.18-1")


def test_plans_without_updates_and_reboots_do_not_mention_them() -> None:
    names = {"os-updates", "survives-reboot", "other-rebooters"}
    context = CheckContext(Version.parse("v1.35.4"))
    assert names.isdisjoint(result.check for result in run_checks(sample_facts(), context))
    context = replace(context, updates="security", reboots=True)
    assert names < {result.check for result in run_checks(sample_facts(), context)}


def test_a_reboot_of_the_clients_own_node_is_announced() -> None:
    facts = replace(rebooting(), client_node="w1")
    (result,) = results_of(facts, "client-survives-reboot")
    assert result.startswith("warn w1: ")
    assert results_of(facts.without(frozenset({"w1"})), "client-survives-reboot") == []
    assert results_of(rebooting(), "client-survives-reboot") == []
