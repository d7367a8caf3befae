"""What a new kubelet finds on its node and does not start with."""

from __future__ import annotations

from dataclasses import replace

import pytest

from kubectl_upgrade.checks import blockers, run_checks
from kubectl_upgrade.checks.base import CheckContext
from kubectl_upgrade.facts.kubelet_config import fields
from kubectl_upgrade.model.configuration import Difference, KubeletSettings
from kubectl_upgrade.model.system import ManagerState
from tests.checks.conftest import findings_of, results_of, with_system
from tests.sample_facts import sample_facts

NONE, STATIC = (ManagerState(resource="cpu", policy=policy) for policy in ("none", "static"))
MEMORY = ManagerState(resource="memory", policy="None")


@pytest.mark.parametrize(
    ("state", "flag", "configured", "policy"),
    [
        (NONE, "", "", ""),
        (MEMORY, "", "", ""),
        (STATIC, "", "static", ""),
        (NONE, "", "static", "static"),
        (STATIC, "", "", "none"),
        (replace(STATIC, patched="static"), "", "", ""),
        (replace(NONE, patched="static"), "", "", "static"),
        (STATIC, "static", "", ""),
        (NONE, "", "none", ""),
    ],
)
def test_a_state_file_of_another_policy_blocks(state: ManagerState, flag: str, configured: str, policy: str) -> None:
    values = {"cpuManagerPolicy": configured} if configured else {}
    flags = {"cpu-manager-policy": flag} if flag else {}
    facts = replace(sample_facts(), kubelet_values=values)
    for node in ("w1", "w2"):
        facts = with_system(facts, node, managers=(state, MEMORY), kubelet_flags=flags)
    message = (
        f"blocker w1, w2: /var/lib/kubelet/cpu_manager_state is of the policy {state.policy}, and an upgrade sets "
        f"cpuManagerPolicy: {policy}: the kubelet would not start"
    )
    assert results_of(facts, "kubelet-state") == ([message] if policy else [])


def test_the_memory_manager_has_a_state_of_its_own() -> None:
    facts = replace(sample_facts(), kubelet_values={"memoryManagerPolicy": "Static", "cpuManagerPolicy": "none"})
    (finding,) = findings_of(with_system(facts, "w1", managers=(NONE, MEMORY)), "kubelet-state")
    assert finding.node == "w1"
    assert finding.fix.startswith("write `memoryManagerPolicy: None` into /etc/kubernetes/patches/")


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
    assert all(one.fix.startswith("write `kubelet:65536:4294836224` into /etc/subuid") for one in found)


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
    facts = with_system(replace(sample_facts(), kubelet_values={"cpuManagerPolicy": "static"}), "w1", managers=(NONE,))
    context = CheckContext(facts.kubeadm_config.kubernetes_version, stays=True, reconfigures=True)
    (blocker,) = [one for one in blockers(run_checks(facts, context)) if one.check == "kubelet-state"]
    assert "a reconfiguration sets cpuManagerPolicy: static" in str(blocker)
