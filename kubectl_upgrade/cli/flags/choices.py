"""The choices that a plan is made from. `plan` takes them as flags, and from a policy file."""

from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from kubectl_upgrade.cli.flags.hooks import NoHooks
from kubectl_upgrade.cli.flags.maintenance import (
    ContainerdFlag,
    OsUpdatesFlag,
    RebootFlag,
    maintenance_of,
    only_maintains,
    with_containerd,
)
from kubectl_upgrade.cli.flags.planning import (
    Force,
    MayLose,
    ProbeWorkersFlag,
    To,
    ToVersion,
    Waive,
    WaiveUntil,
    may_lose_names,
    requested_version,
    waivers_of,
    with_drain_waiver,
)
from kubectl_upgrade.cli.flags.workers import WorkerFlags
from kubectl_upgrade.cli.help_topics import Topic
from kubectl_upgrade.model.errors import UsageError
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planner.options import Options

if TYPE_CHECKING:
    from kubectl_upgrade.model.versions import RequestedVersion
    from kubectl_upgrade.planner.options import LabelPool

PolicyFile = Annotated[
    list[Path] | None,
    typer.Option(
        "--filename",
        "-f",
        metavar="POLICY",
        help="Read the target version, limits, pools and waivers from this file, or - for stdin. Flags override it.",
    ),
]
Surge = Annotated[
    bool,
    Topic.DRAINS.flag(
        "--surge", help="Keep Deployments with one replica available: start the replacement before the pod stops."
    ),
]


@dataclass(frozen=True, slots=True, kw_only=True)
class PlanFlags(WorkerFlags):
    """A field's annotation defines its flag. A new one also needs a field in cli/policy/document.py."""

    version: ToVersion = ""
    to: To = ""
    via: Annotated[
        list[str] | None,
        Topic.VERSION.flag(
            "--via",
            metavar="VERSION",
            help="Patch version for an intermediate minor; repeatable. Default: the newest that all control planes "
            "can install.",
        ),
    ] = None
    may_lose: MayLose = None
    waive: Waive = None
    waive_until: WaiveUntil = ""
    force: Force = False
    restart_once: Annotated[
        bool,
        Topic.RARE.flag(
            "--restart-once/--no-restart-once",
            help="Replace the components of a control plane and its kubelet in a single restart. Otherwise kubeadm "
            "restarts them one at a time.",
        ),
    ] = True
    no_kubelet_via_endpoint: Annotated[
        bool,
        Topic.RARE.flag(
            "--no-kubelet-via-endpoint",
            help="With --no-restart-once: keep a control plane's kubelet connected to the local API server while "
            "kubeadm replaces it. This is slower.",
        ),
    ] = False
    no_trial: Annotated[
        bool, Topic.RARE.flag("--no-trial", help="Do not test the new version on a copy of the data first.")
    ] = False
    two_step: Annotated[
        bool,
        Topic.RARE.flag(
            "--two-step",
            help="Let the new control planes emulate the current minor, then pause. The next `apply` completes the "
            "upgrade.",
        ),
    ] = False
    reconfigure: Annotated[
        bool,
        Topic.MAINTENANCE.flag(
            "--reconfigure", help="Roll out the current kubeadm-config and kubelet-config, without an upgrade."
        ),
    ] = False
    renew_certificates: Annotated[
        bool,
        Topic.MAINTENANCE.flag(
            "--renew-certificates", help="Renew the certificates that kubeadm manages, without an upgrade."
        ),
    ] = False
    no_availability_probe: Annotated[
        bool,
        Topic.RARE.flag(
            "--no-availability-probe", help="Do not measure the availability of the API during the upgrade."
        ),
    ] = False
    os_updates: OsUpdatesFlag = None
    reboot: RebootFlag = None
    containerd: ContainerdFlag = None
    no_drain: Annotated[
        bool,
        Topic.DRAINS.flag(
            "--no-drain",
            help="Upgrade kubelets under running pods, which Kubernetes does not support. Needs --waive-until DATE.",
        ),
    ] = False
    surge: Surge = False
    no_hooks: NoHooks = False
    probe_workers: ProbeWorkersFlag = "auto"

    def requested(self) -> RequestedVersion:
        return requested_version(self.to, self.version)

    def options(self, pools: tuple[LabelPool, ...] = ()) -> Options:
        """Convert the flags, and the pools of a policy, to the planner's options.

        Raises UsageError for values that a plan cannot contain, and for choices that contradict each other.
        """
        target, os_updates, reboot = self.to or self.version, self.os_updates, self.reboot
        renews = self.reconfigure or self.renew_certificates
        if renews and target:
            raise UsageError(
                f"an upgrade to {target} already rolls out the configuration and renews the certificates",
                fix="remove --reconfigure and --renew-certificates, or remove the version to stay at the current one",
            )
        # a plan that only renews or reconfigures ignores the setting `osUpdates`, because updates would drain every
        # node
        only_renews = renews and os_updates is None and reboot is None
        no_drain = self.no_drain or not all(pool.limits.drain for pool in pools)
        options = Options(
            waivers=waivers_of(with_drain_waiver(self.waive, no_drain=no_drain), self.waive_until, force=self.force),
            max_unavailable=self.share(),
            drain=not self.no_drain,
            drain_seconds=self.drain_timeout,
            surge=self.surge,
            may_lose=may_lose_names(self.may_lose),
            pool_options=self.pool_options(),
            selection=self.selection(),
            label_pools=pools,
            one_restart=self.restart_once,
            kubelet_via_endpoint=not self.no_kubelet_via_endpoint,
            trial=not self.no_trial,
            two_step=self.two_step,
            reconfigure=self.reconfigure,
            renew_certificates=self.renew_certificates,
            availability_probe=not self.no_availability_probe,
            hooks={} if self.no_hooks else None,
            maintenance=None if only_renews else maintenance_of(os_updates, reboot),
            same_version=renews or only_maintains(os_updates, reboot, version=target),
            via=tuple(_version("--via", text) for text in self.via or []),
        )
        options = with_containerd(options, self.containerd, reboot, version=target)
        if options.same_version and (self.via or self.two_step):
            raise UsageError("--via and --two-step need a target version", fix="add --to VERSION")
        if no_drain and options.maintenance:
            raise UsageError(
                "--no-drain cannot be combined with --os-updates, --reboot or --containerd, which drain every node",
                fix="maintain the nodes with a separate plan; --os-updates none overrides the setting `osUpdates`, and "
                "--no-drain=false overrides a policy",
            )
        return options


def _version(flag: str, text: str) -> Version:
    try:
        return Version.parse(text)
    except ValueError as error:
        raise UsageError(f"{flag}: {error}", fix=f"give a full version: {flag} v1.35.4") from error
