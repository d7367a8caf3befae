"""What this tool keeps on a node: the fence and the actions of a run, and backups."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Literal

from kubectl_upgrade.model.cluster.kubeadm_config import KubeadmConfig
from kubectl_upgrade.model.host.configuration import Settings
from kubectl_upgrade.model.unknown import Maybe, Unknown


@dataclass(frozen=True, slots=True, kw_only=True)
class RunRecord:
    """The fence on a node, and what happened there during the run (run.sh)."""

    run: str
    """run id in the fence; empty when there is no fence"""
    epoch: int
    owner: str
    """16 hexadecimal digits of a hash; they identify the client that holds the run"""
    units: tuple[UnitRecord, ...]
    manifests: Mapping[str, str] = field(default_factory=dict)
    """component → sha256:… of its manifest after this run's kubeadm wrote it"""
    stepped_back: tuple[str, ...] = ()
    """packages that an action of this run has reverted to their version from before the run"""
    unfinished_replacement: bool = False
    """an action has begun to replace the kubelet or the control plane, and neither kept nor reverted the new files"""


@dataclass(frozen=True, slots=True, kw_only=True)
class UnitRecord:
    """An action that a node runs, or has run, as a systemd unit."""

    unit: str
    state: Literal["running", "exited", "interrupted"]
    exit_code: int | None
    started: int
    """seconds since 1970, by the node's clock; only used for display"""
    action: tuple[str, ...]
    """its name and arguments"""


NOTHING_RAN = RunRecord(run="", epoch=0, owner="", units=())


@dataclass(frozen=True, slots=True, kw_only=True)
class SavedConfigMaps:
    """kubeadm's ConfigMaps and manifests in a backup (saved-config-maps.sh)."""

    settings: Mapping[str, Maybe[Settings]] = field(default_factory=dict)
    """by name"""
    configuration: Maybe[KubeadmConfig] = field(default_factory=lambda: Unknown("the backup has no kubeadm-config"))
    """the content of kubeadm-config"""
    manifest_digests: Mapping[str, str] = field(default_factory=dict)
    """`kube-apiserver/--v` → hash of its value, for each setting in the backup's static pod manifests"""


@dataclass(frozen=True, slots=True, kw_only=True)
class RepairCopy:
    """A file or directory in which a repair has kept what it replaced (repair-copies.sh)."""

    name: str
    """`repair-etcd-20260301T093000`; the files of one step of a repair share it"""
    made: int
    """seconds since 1970, by the node's clock"""
    kib: int
    path: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Backup:
    """The backup of one control plane, which a run made before it changed anything there (backups.sh)."""

    name: str
    """first 8 digits of the run's id, and the run's target version: `1a2b3c4d-v1.37.3`; ends with `.partial` while the
    backup is incomplete
    """
    made: int
    """seconds since 1970, by the node's clock"""
    kib: int
    """its size on the disk"""
    complete: bool = True
    """False while it is being written, and permanently if that was interrupted"""
    objects: bool = False
    """it contains kubeadm's ConfigMaps and add-ons"""
    images: Mapping[str, str] = field(default_factory=dict)
    """kube-apiserver and etcd → image in the manifest"""
    emulating: bool = False
    """its API server emulates an earlier minor, between the two steps of an upgrade"""
    on_demand: bool = False
    """it belongs to no upgrade, so no rollback uses it; its name has the version that the cluster was running"""
    uploads: bool = False
    """its run used a downloads directory"""
