"""What a new kubelet finds on its node and does not start with."""

from dataclasses import replace

import pytest

from kubectl_upgrade.checks import blockers, run_checks
from kubectl_upgrade.checks.base import CheckContext
from kubectl_upgrade.facts.kubeadm.kubelet_config import fields
from kubectl_upgrade.model.host.configuration import Difference, KubeletSettings
from kubectl_upgrade.model.host.kubelet_config import KubeletConfig, ManagerState, Setting
from tests.support import golden
from tests.support.checks import findings_of, results_of, with_host, with_system
from tests.support.sample_facts import sample_facts

STATE = "/var/lib/kubelet/cpu_manager_state"
NONE, STATIC = (ManagerState(resource="cpu", policy=policy, file=STATE) for policy in ("none", "static"))
MEMORY = ManagerState(resource="memory", policy="None", file="/var/lib/kubelet/memory_manager_state")
OWN = "/etc/kubernetes/kubelet-config.yaml"
CONFIG_MAP = "the ConfigMap kubelet-config"
SET = {"cpuManagerPolicy": Setting("static", "/file")}


@pytest.mark.parametrize(
    ("state", "config", "configured", "gets"),
    [
        (NONE, {}, "", ""),
        (STATIC, {}, "static", ""),
        (NONE, {}, "none", ""),
        (NONE, {}, "static", f"static from {CONFIG_MAP}"),
        (STATIC, {"values": {"cpuManagerPolicy": "static"}}, "", f"none from {CONFIG_MAP}"),
        (STATIC, {"patches": SET}, "", ""),
        (NONE, {"patches": SET}, "", "static from /file"),
        (STATIC, {"overrides": SET}, "none", ""),
        (STATIC, {"path": OWN, "from_kubeadm": False, "values": {"cpuManagerPolicy": "static"}}, "", ""),
        (NONE, {"path": OWN, "from_kubeadm": False}, "static", ""),
        (STATIC, {"path": OWN, "from_kubeadm": False}, "static", f"none from {OWN}"),
    ],
)
def test_a_state_file_of_another_policy_blocks(state, config, configured, gets):
    facts = replace(sample_facts(), kubelet_values={"cpuManagerPolicy": configured} if configured else {})
    for node in ("w1", "w2"):
        facts = with_host(facts, node, kubelet_config=KubeletConfig(managers=(state, MEMORY), **config))
    message = (
        f"blocker w1, w2: {STATE} has the policy {state.policy}, but the kubelet would get cpuManagerPolicy: {gets}, "
        "and would not start"
    )
    assert results_of(facts, "kubelet-state") == ([message] if gets else [])


def test_the_memory_manager_has_a_state_of_its_own() -> None:
    facts = replace(sample_facts(), kubelet_values={"memoryManagerPolicy": "Static", "cpuManagerPolicy": "none"})
    facts = with_host(facts, "w1", kubelet_config=KubeletConfig(managers=(NONE, MEMORY)))
    (finding,) = findings_of(facts, "kubelet-state")
    assert finding.node == "w1"
    golden.check(finding.fix, "memoryManagerPolicy", "/etc/kubernetes/patches/")


def test_a_configuration_file_that_is_not_kubeadms_is_named_once() -> None:
    facts = sample_facts()
    assert results_of(facts, "kubelet-config-file") == []
    for node in ("cp1", "w1"):
        facts = with_host(facts, node, kubelet_config=KubeletConfig(path=OWN, from_kubeadm=False))
    message = f"the kubelet reads {OWN} instead of kubeadm's /var/lib/kubelet/config.yaml; that file stays unchanged"
    assert results_of(facts, "kubelet-config-file") == [f"info cp1, w1: {message}"]


def test_a_reserved_first_processor_is_a_setting() -> None:
    """kubeadm writes no such text for fields that nobody has set."""
    assert fields({"reservedSystemCPUs": "0", "syncFrequency": "0s", "port": 0}) == {"reservedSystemCPUs": '"0"'}


@pytest.mark.parametrize(
    ("ids", "target", "blocks"),
    [
        ((65536, 4294901760), "v1.37.3", True),
        ((65536, 4294901760), "v1.35.11", True),
        ((65536, 4294901760), "v1.37.2", False),
        ((65536, 4294901760), "v1.34.9", False),
        ((65536, 4294836224), "v1.37.3", False),
        (None, "v1.37.3", False),
    ],
)
def test_a_range_with_the_last_user_id_blocks(ids: tuple[int, int] | None, target: str, *, blocks: bool) -> None:
    facts = with_system(sample_facts(), "w1", subordinate_ids=ids)
    found = findings_of(facts, "subordinate-ids", target)
    assert [(one.level.value, one.node) for one in found] == ([("blocker", "w1")] if blocks else [])
    assert all(one.fix.startswith("set `kubelet:65536:4294836224` in /etc/subuid") for one in found)


def test_nodes_are_named_that_are_drained_only_for_their_new_settings() -> None:
    lower = Difference(what="kubelet/maxPods", now="110", later="50")
    settings = KubeletSettings(differences=(lower,), shrinking=("maxPods",), runtime="")
    same = KubeletSettings(differences=(), runtime="")
    facts = replace(sample_facts(), kubelet_config_changed=1)
    hosts = {name: replace(h, kubelet_settings=settings if name == "w1" else same) for name, h in facts.hosts.items()}
    facts = replace(facts, hosts=hosts)
    said = (
        "info w1: drained before the kubelet restarts, because a restarted kubelet fails pods that do not fit its new"
    )
    assert results_of(facts, "node-capacity", "v1.34.9") == [f"{said} maxPods"]
    assert results_of(facts, "node-capacity", "v1.35.4") == [], "a new minor drains anyway"


def test_a_reconfiguration_checks_the_state_files_too() -> None:
    facts = replace(sample_facts(), kubelet_values={"cpuManagerPolicy": "static"})
    facts = with_host(facts, "w1", kubelet_config=KubeletConfig(managers=(NONE,)))
    context = CheckContext(facts.kubeadm_config.kubernetes_version, same_version=True, reconfigures=True)
    (blocker,) = [one for one in blockers(run_checks(facts, context)) if one.check == "kubelet-state"]
    golden.check(str(blocker), "cpuManagerPolicy")
