"""The fields of a policy file. Their docstrings are the descriptions in its schema.

A field has the name of the flag that it sets: `maxUnavailable` is --max-unavailable, and `trial: false` is --no-trial.
None means that the file does not set it.
"""

from dataclasses import dataclass
from typing import Annotated

from kubectl_upgrade.cli.flags.maintenance import OsUpdates, Reboot
from kubectl_upgrade.cli.flags.planning import ProbeWorkers
from kubectl_upgrade.cli.flags.workers import OnDrainTimeout
from kubectl_upgrade.model.names import POLICY_API_VERSION, POLICY_KIND
from kubectl_upgrade.model.plan.types import (
    CONTAINERD_MINOR,
    Date,
    OneOf,
    Pattern,
    Range,
    Share,
    Size,
    Slug,
    Text,
    WorkloadName,
)

_NUMBER = "(0|[1-9][0-9]{0,3})"
_PATCH = rf"\.{_NUMBER}(-[0-9A-Za-z.-]{{1,64}})?"
_SELECTOR = r"[-A-Za-z0-9_./!=,() ]{1,1000}"

Target = Annotated[
    str, Pattern(rf"v?1\.{_NUMBER}({_PATCH})?|latest-patch", "a version such as v1.35.4, v1.35 or latest-patch")
]
FullVersion = Annotated[str, Pattern(rf"v?1\.{_NUMBER}{_PATCH}", "a full version such as v1.35.4")]
Containerd = Annotated[
    str, Pattern(rf"v?{CONTAINERD_MINOR}(\.{_NUMBER})?", "a containerd version from 1.6 on, such as 2.3 or 2.3.8")
]
Duration = Annotated[
    str,
    Pattern(
        r"[0-9]{1,5}|([0-9]{1,5}(\.[0-9]{1,3})?[hms]){1,3}", "a duration such as 90s, 10m or 1h30m", Range(0, 86400)
    ),
]
Count = Annotated[int, Range(0, 10_000)]
Selector = Annotated[str, Pattern(_SELECTOR, "a label selector such as tier=web,zone!=a")]
NameOrSelector = Annotated[str, Pattern(_SELECTOR, "a node name, or a label selector such as tier=web,zone!=a")]
WindowText = Annotated[
    str, Pattern(r"[-A-Za-z0-9_+/:, ]{1,200}", "a window such as Mon-Thu,Sat 22:00-04:00 Europe/Berlin")
]
# leaves space for the suffixes of its parts and of its canary stage
PoolName = Annotated[
    str, Pattern(r"[a-z]([-a-z0-9]{0,46}[a-z0-9])?", "a name of at most 48 lower-case letters, digits and dashes")
]


@dataclass(frozen=True, slots=True, kw_only=True)
class Limits:
    """What a policy sets for all pools, and what a pool can set for itself."""

    max_unavailable: Share | None = None
    """how many workers of a pool are upgraded at a time"""
    max_failures: Count | None = None
    """stop when more workers of a pool have failed"""
    canary: Count | None = None
    """how many workers of a pool are upgraded first, one at a time"""
    soak: Duration | None = None
    """how long to wait after the canaries; 0 for not at all"""
    pause_after_canary: bool | None = None
    """stop after the canaries; the next `apply` continues"""
    drain: bool | None = None
    """false: upgrade kubelets under running pods, which Kubernetes does not support; needs the waiver `drain`"""
    drain_timeout: Duration | None = None
    """time limit for the whole drain of one node"""
    on_drain_timeout: OnDrainTimeout | None = None
    """when a drain times out: stop the run, or skip that worker"""
    drain_limit: Duration | None = None
    """time limit for all drains of a pool in one `apply`"""


@dataclass(frozen=True, slots=True, kw_only=True)
class PolicyPool(Limits):
    """Workers that are upgraded together. Limits that the pool does not set are those at the top of the file."""

    name: PoolName
    """also the name of the pool's stage"""
    selector: Selector | None = None
    """as for `kubectl get nodes --selector`; without it, the pool has the workers that match no other pool"""
    optional: bool = False
    """accept that the selector matches no worker"""


@dataclass(frozen=True, slots=True, kw_only=True)
class PolicyWaiver:
    """Accepts the findings of a check until a date."""

    check: Slug
    reason: Text
    until: Date


@dataclass(frozen=True, slots=True, kw_only=True)
class Policy(Limits):
    """The choices of `kubectl upgrade-cp plan`. A flag overrides the field of the same name."""

    api_version: Annotated[str, OneOf((POLICY_API_VERSION,))]
    kind: Annotated[str, OneOf((POLICY_KIND,))]
    to: Target | None = None
    """the target version; a minor version means its newest patch"""
    via: tuple[FullVersion, ...] | None = None
    """patch versions for intermediate minors"""
    window: WindowText | None = None
    """the maintenance window for control planes and workers: [DAYS] FROM-TO ZONE; 00:00-24:00 means whole days"""
    select: Annotated[tuple[NameOrSelector, ...], Size(1, 10_000)] | None = None
    """upgrade only these workers"""
    exclude: tuple[NameOrSelector, ...] | None = None
    """do not upgrade these workers; --exclude adds to them"""
    pools: Annotated[tuple[PolicyPool, ...], Size(0, 100)] = ()
    """pools of workers, in the order of their upgrade"""
    surge: bool | None = None
    """start the replacement of a Deployment's only pod before that pod stops"""
    restart_once: bool | None = None
    """replace the components of a control plane and its kubelet in a single restart"""
    kubelet_via_endpoint: bool | None = None
    """without restartOnce: connect a control plane's kubelet to the cluster's endpoint while kubeadm runs"""
    trial: bool | None = None
    """test the new version on a copy of the data first"""
    two_step: bool | None = None
    """let the new control planes emulate the current minor, then pause"""
    os_updates: OsUpdates | None = None
    """operating system updates to install; without a target version, Kubernetes is not upgraded"""
    reboot: Reboot | None = None
    """when to reboot drained nodes; without a target version, Kubernetes is not upgraded"""
    containerd: Containerd | None = None
    """the containerd version to install; without a target version, Kubernetes is not upgraded"""
    reconfigure: bool | None = None
    """roll out the current kubeadm-config and kubelet-config, without an upgrade"""
    renew_certificates: bool | None = None
    """renew the certificates that kubeadm manages, without an upgrade"""
    availability_probe: bool | None = None
    """measure the availability of the API during the upgrade"""
    probe_workers: ProbeWorkers | None = None
    """the workers to check over ssh"""
    may_lose: tuple[WorkloadName, ...] | None = None
    """workloads and namespaces whose local data, and pods without a controller, may be lost; --may-lose adds to them"""
    waivers: tuple[PolicyWaiver, ...] = ()
    """the checks whose findings are accepted; --waive adds to them, or replaces the one for the same check"""
