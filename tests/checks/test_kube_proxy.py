"""The check kube-proxy-mode: IPVS mode, a kube-proxy without a mode, and an edit that is not in effect yet."""

from dataclasses import replace

import pytest

from kubectl_upgrade.checks import run_checks
from kubectl_upgrade.checks.base import CheckContext
from kubectl_upgrade.facts.add_ons import read_add_ons
from kubectl_upgrade.model.host.configuration import ComponentFlags
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from tests.support import golden
from tests.support.checks import findings_of, with_add_ons, with_system
from tests.support.sample_facts import sample_facts

GATE = ("KubeProxyIPVS",)


def cluster(mode, *, managed=True, gates=(), off=()):
    facts = with_add_ons(sample_facts(version="v1.33.4"), kube_proxy_mode=mode)
    given = ComponentFlags(component="kube-proxy", place="featureGates", gates=gates, off=off)
    config = replace(facts.kubeadm_config, proxy_disabled=not managed)
    return replace(facts, kubeadm_config=config, configured={"kube-proxy": given})


def levels(facts, target):
    return [finding.level.value for finding in findings_of(facts, "kube-proxy-mode", target)]


@pytest.mark.parametrize(
    ("target", "settings", "expected"),
    [
        ("v1.34.3", {}, []),
        ("v1.35.4", {}, ["warn"]),
        ("v1.39.0", {}, ["warn"]),
        ("v1.40.0", {}, ["blocker"]),
        ("v1.40.0", {"gates": GATE, "off": GATE}, ["blocker"]),
        ("v1.40.0", {"managed": False}, ["warn"]),
        ("v1.42.0", {"gates": GATE}, ["warn"]),
        ("v1.43.0", {"gates": GATE}, ["blocker"]),
    ],
)
def test_ipvs_mode_follows_the_schedule_of_its_removal(target, settings, expected):
    assert levels(cluster("ipvs", **settings), target) == expected
    assert levels(cluster("nftables", **settings), target) == []


def test_a_patch_upgrade_and_a_cluster_without_kube_proxy_are_not_reported():
    facts = with_add_ons(sample_facts(version="v1.36.3"), kube_proxy_mode="ipvs")
    assert (levels(facts, "v1.36.4"), levels(facts, "v1.37.3")) == ([], ["warn"])
    assert levels(replace(facts, kube_proxy=Unknown("no DaemonSet", needed=False)), "v1.37.3") == []


@pytest.mark.parametrize(
    ("target", "managed", "expected"), [("v1.37.3", False, ["warn"]), ("v1.36.3", False, []), ("v1.38.0", True, [])]
)
def test_a_missing_mode_matters_only_if_kubeadm_does_not_set_it(target, managed, expected):
    assert levels(cluster("", managed=managed), target) == expected


@pytest.mark.parametrize(
    ("text", "mode"), [("mode: ipvs", "ipvs"), ('mode: ""', ""), ("clusterCIDR: x", ""), ("mode: [", None), ("", None)]
)
async def test_the_mode_is_read_from_the_config_map(text, mode):
    world = simulated_world(sample(workers=1))
    await world.cluster.patch("/api/v1/namespaces/kube-system/configmaps/kube-proxy", {"data": {"config.conf": text}})
    assert (await read_add_ons(world.cluster)).kube_proxy_mode == mode


@pytest.mark.parametrize(
    ("configured", "running", "expected"),
    [
        ("nftables", "ipvs", ["blocker"]),
        ("", "ipvs", ["blocker"]),
        ("", "iptables", []),
        ("ipvs", "ipvs", []),
        ("nftables", "unknown", ["info"]),
        (None, "ipvs", []),
    ],
)
def test_the_running_mode_is_compared_with_the_config_map(configured, running, expected):
    assert levels(with_system(cluster(configured), "w1", kube_proxy_mode=running), "v1.34.3") == expected
    assert levels(with_system(cluster(configured, managed=False), "w1", kube_proxy_mode=running), "v1.34.3") == []


@pytest.mark.parametrize(
    ("target", "plan", "expected"),
    [
        ("v1.33.5", {}, ["blocker"]),
        ("v1.34.3", {"left_out": frozenset({"w1"})}, ["blocker"]),
        ("v1.33.4", {"control_planes_done": True}, ["warn"]),
        ("v1.33.4", {"same_version": True, "reconfigures": True}, ["warn"]),
        ("v1.33.4", {"same_version": True, "reboots": True}, []),
        ("v1.33.3", {"rollback": True}, []),
    ],
)
def test_an_unfinished_migration_blocks_only_an_upgrade_of_kube_proxy(target, plan, expected):
    facts = with_system(cluster("nftables"), "w1", kube_proxy_mode="ipvs")
    results = run_checks(facts, CheckContext(Version.parse(target), **plan))
    assert [one.result for one in results if one.check == "kube-proxy-mode"] == expected


def test_the_advice_leads_to_the_guide():
    facts = with_system(cluster("ipvs"), "w1", kube_proxy_mode="nftables")
    found = findings_of(facts, "kube-proxy-mode", "v1.35.4")
    golden.check_lines(
        "\n".join(f"{one.message}; {one.fix}" for one in found), "guides/maintenance/migrate-kube-proxy-from-ipvs"
    )
