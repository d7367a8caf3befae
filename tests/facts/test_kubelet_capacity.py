"""Which changes of a KubeletConfiguration can cost a node pods."""

import pytest
import yaml

from kubectl_upgrade.facts.kubeadm.kubelet_capacity import shrinking_fields
from kubectl_upgrade.facts.kubeadm.kubelet_config import fields


def shrinking(before: str, after: str) -> tuple[str, ...]:
    return shrinking_fields(*(fields(yaml.safe_load(text) or {}) for text in (before, after)))


@pytest.mark.parametrize(
    ("larger", "smaller"),
    [
        ("", "maxPods: 109"),
        ("maxPods: 200", ""),
        ("", "podsPerCore: 10"),
        ("podsPerCore: 10", "podsPerCore: 9"),
        ("podPidsLimit: -1", "podPidsLimit: 4096"),
        ("", "kubeReserved: {cpu: 100m}"),
        ("kubeReserved: {cpu: 900m}", "kubeReserved: {cpu: 1}"),
        ("systemReserved: {memory: 1G}", "systemReserved: {memory: 1Gi}"),
        ("systemReserved: {cpu: '1'}", "systemReserved: {cpu: '1', memory: 1Mi}"),
        ("evictionHard: {memory.available: 100Mi}", ""),
        ("evictionHard: {nodefs.available: 10%}", "evictionHard: {nodefs.available: 12.5%}"),
        ("", "evictionSoft: {memory.available: 1Gi}"),
        ("allowedUnsafeSysctls: [net.core.somaxconn]", ""),
    ],
)
def test_only_one_direction_shrinks_the_node(larger: str, smaller: str) -> None:
    assert shrinking(larger, smaller) == ((smaller or larger).partition(":")[0],)
    assert shrinking(smaller, larger) == ()


@pytest.mark.parametrize(
    ("one", "other"),
    [
        ("", "reservedSystemCPUs: '0'"),
        ("", "topologyManagerPolicy: single-numa-node"),
        ("evictionHard: {memory.available: 5%}", "evictionHard: {memory.available: 1Gi}"),
        ("kubeReserved: {cpu: 1, memory: 1Gi}", "kubeReserved: {cpu: 2, memory: 1Mi}"),
        ("kubeReserved: {memory: 1GB}", "kubeReserved: {memory: 1Gi}"),
        ("maxPods: 50", "maxPods: many"),
        ("", "systemReserved: nothing"),
    ],
)
def test_values_without_an_order_count_as_shrinking(one: str, other: str) -> None:
    assert shrinking(one, other) == shrinking(other, one) == (other.partition(":")[0],)


@pytest.mark.parametrize(
    "after", ["maxPods: 110", "containerLogMaxFiles: 2", "kubeReserved: {cpu: '0'}", "podsPerCore: 0"]
)
def test_defaults_and_other_settings_do_not(after: str) -> None:
    assert shrinking("", after) == ()
