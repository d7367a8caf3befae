"""etcd: stacked members, external endpoints, versions, and the image tag that a run sets."""

from dataclasses import dataclass

from kubectl_upgrade.model.versions import Version


@dataclass(frozen=True, slots=True, kw_only=True)
class EtcdMember:
    """A line of `etcdctl member list`."""

    id: str
    name: str
    started: bool
    learner: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class Etcd:
    """The etcd member on this node, queried with its own etcdctl (etcd.sh)."""

    member: str
    """its id, hexadecimal"""
    version: str
    """etcd's version: 3.6.5"""
    leader: str
    """id of the leader that it follows, `0` for none"""
    raft_applied_index: int
    learner: bool
    db_size: int
    """bytes"""
    alarms: tuple[str, ...]
    errors: tuple[str, ...]
    """errors in its endpoint status"""
    members: tuple[EtcdMember, ...]
    """as this member lists them"""
    quota: int = 0
    """bytes, from its flags or environment; 0 is etcd's default, a negative number means no quota"""


@dataclass(frozen=True, slots=True, kw_only=True)
class EtcdEndpoint:
    """One endpoint of an external etcd, as an API server reaches it (external-etcd.sh)."""

    url: str
    healthy: bool
    version: str
    """etcd's version, `3.6.5`; empty if etcd did not report it"""
    said: str
    """etcd's answer, or curl's error"""
    authenticates: bool = False
    """etcd has authentication enabled, so only a user with the root role may take a snapshot"""
    has_tools: bool = False
    """etcd and etcdctl of this endpoint's minor, and a binary that restores snapshots, are installed on the node"""


@dataclass(frozen=True, slots=True, kw_only=True)
class EtcdService:
    """An etcd member that runs on a node outside Kubernetes, usually as a systemd service (etcd-services.sh)."""

    peer_url: str
    voting: int
    """how many voting members its cluster has; 0 if it did not return its member list"""


@dataclass(frozen=True, slots=True, kw_only=True)
class EtcdPin:
    """The annotation on kubeadm-config that says which run set etcd.local.imageTag. All fields are empty without it."""

    short_run_id: str = ""
    set_to: str = ""
    before: str = ""
    """the tag before that; `none` when there was none"""


def etcd_version(text: str) -> Version | None:
    """Read `3.5.24`, or an image tag such as `3.5.24-0`. None for anything else."""
    version = Version.of_tag(text)
    # the number after the dash in a tag is the build of the image, not part of etcd's version
    return Version(version.major, version.minor, version.patch) if version else None
