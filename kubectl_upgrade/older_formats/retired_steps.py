"""Steps that earlier releases planned, and that no longer run. Their plans and journals are still read."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Annotated, Literal, NamedTuple

from kubectl_upgrade.model.plan.types import EtcdTag, Pattern, Size
from kubectl_upgrade.model.versions import Version

_RESOURCE = Pattern(
    r"(limits|requests)\.(cpu|memory)=(none|[0-9]{1,12}(\.[0-9]{1,3})?([mkMGT]|[KMGT]i)?)",
    "a resource such as limits.memory=1Gi, or limits.memory=none",
)


class Retired(NamedTuple):
    """What a review, a report and `abort` need to know about a retired step."""

    title: str
    fields: Mapping[str, object]
    """the types of its values"""
    successor: str
    changed: Literal["coredns", "kubeadm-config", "etcd"]


RETIRED_STEPS = {
    "keep-dns-resources": Retired(
        "restore the resources of CoreDNS",
        {"resources": Annotated[tuple[Annotated[str, _RESOURCE], ...], Size(1, 4)]},
        "keep-settings",
        "coredns",
    ),
    "pin-etcd": Retired("set etcd.local.imageTag", {"tag": EtcdTag}, "replace-etcd", "kubeadm-config"),
    "move-etcd": Retired(
        "upgrade etcd to the pinned tag", {"version": Version, "tag": EtcdTag}, "replace-etcd", "etcd"
    ),
    "unpin-etcd": Retired("restore etcd.local.imageTag", {}, "replace-etcd", "kubeadm-config"),
}


def retired_in(steps: Sequence[str], *, on_workers: bool) -> Iterator[str]:
    """Describe the steps of one stage that are retired, or that no longer run in such a stage."""
    for step in steps:
        if step in RETIRED_STEPS:
            yield step
        elif on_workers and step in {"kubeadm-node", "restart-kubelet"}:
            yield f"{step} on workers"
        elif step == "kubelet-via-endpoint" and "restore-manifests" in steps:
            yield f"{step} in a rollback"
