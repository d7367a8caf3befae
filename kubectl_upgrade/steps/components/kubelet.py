"""Steps that replace or restart the kubelet, remove obsolete flags, and choose the API server it connects to.

`@step` declares what a step does to a node, and its docstring goes into the manual. `action` names the script in
`node/actions/` that does the work, with its arguments and its timeout in seconds. `effects` lists what that changes.

`Step` in `steps/base.py` defines the settings. `work="rest"` is the reports' column for remaining work,
`software="other"` means that no kubelet is installed, and `held` in `changes` is the package manager's hold on
Kubernetes packages.
"""

from typing import Annotated

from kubectl_upgrade.model.cluster.endpoint import host_and_port
from kubectl_upgrade.model.facts import HostFacts
from kubectl_upgrade.model.plan.inventory import ClusterConfiguration
from kubectl_upgrade.model.plan.types import KubeadmError, OneOf, Size
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.steps.base import Action, Step, step
from kubectl_upgrade.steps.components.kubeadm import ignored_errors_argument
from kubectl_upgrade.steps.effects import Effects, Site, command, file, kubeadm, only, packages
from kubectl_upgrade.steps.effects.restart import (
    CONFIRMATION,
    RESTART_KUBELET,
    STOP_OTHER_CONTAINERS,
    before_stop,
    kubelet_binary,
    kubelet_replacement,
)
from kubectl_upgrade.steps.software.binaries import InstallKubeadm, InstallKubelet, older_binary
from kubectl_upgrade.steps.targets import NodeTarget

_POD_INFRA = "pod-infra-container-image"
# minor version → the flags that only its kubeadm removes from kubeadm-flags.env when it upgrades a node
# 1.35: https://github.com/kubernetes/kubernetes/pull/133778; gone again in 1.36: kubernetes/kubeadm#3108
_CLEANED_BY = {(1, 35): (_POD_INFRA,)}
Flag = Annotated[str, OneOf((_POD_INFRA,))]
# enough for two restarts of the kubelet, each watched for three minutes
ENDPOINT_LIMIT = 600


@step(
    "prepare the new kubelet and its configuration",
    work="kubeadm",
    seconds=3,
    requires=InstallKubeadm,
    non_disruptive=True,
    runs_before_turn=True,
    undo="the prepared files are deleted when the run ends",
)
class PrepareKubelet(Step):
    """Run `kubeadm upgrade node` on a copy of this worker's files. Stage the configuration that it generates, and the
    new kubelet binary, next to the current files. The current kubelet keeps using its own configuration, even if it
    restarts.
    """

    version: Version
    ignore_preflight_errors: tuple[KubeadmError, ...] = ()

    def effects(self, site: Site) -> Effects:
        yield from kubeadm.upgrade("node", site.patches, self.ignore_preflight_errors, kubeadm.ON_A_COPY)
        yield from kubeadm.SOCKET_MIGRATION
        yield from packages.late_download(site.packages)

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        args = (
            str(self.version),
            target.patches,
            target.packages,
            ignored_errors_argument(self.ignore_preflight_errors),
        )
        return Action(self.NAME, args, 900)


@step(
    "replace the kubelet",
    work="rest",
    seconds=5,
    restarts={"kubelet"},
    software="kubelet",
    requires=PrepareKubelet,
    undo="if the new kubelet fails, the node restores the previous one automatically, even after a power failure",
    changes={"kubelet"},
)
class ReplaceKubelet(Step):
    """Switch to the kubelet binary and configuration that prepare-kubelet staged, and restart the kubelet. Containers
    keep running. If kubelet-config, kubeadm's patches, config.yaml or the kubelet's flags have changed in the meantime,
    the configuration is regenerated first. install-kubelet then updates the package.
    """

    version: Version

    def effects(self, site: Site) -> Effects:
        yield from kubelet_replacement()
        yield from (kubelet_binary(site.packages), *kubeadm.KUBELET_SETTINGS)
        again = kubeadm.upgrade("node", site.patches, note=kubeadm.ON_A_COPY)
        yield from only("if the prepared files are out of date", *again, kubeadm.SOCKET_ANNOTATION)

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        return Action(self.NAME, (str(self.version),), 1800)

    def missing_effect(self, host: HostFacts) -> str | None:
        return older_binary(host, "kubelet", self.version)


@step(
    "remove obsolete kubelet flags",
    work="rest",
    seconds=1,
    restarts=(),
    software="other",
    requires=None,
    changes=(),
    runs_before_turn=True,
    undo="not needed: older kubelets start without these flags, and the run's directory has a copy of the file",
)
class CleanKubeletFlags(Step):
    """Remove flags that the new kubelet no longer supports, because it would refuse to start with them. Only one minor
    version of kubeadm removes them from kubeadm-flags.env, so they remain on a node that skips that version.
    """

    flags: Annotated[tuple[Flag, ...], Size(1, 10)]
    """names without dashes"""

    def effects(self, site: Site) -> Effects:
        yield file("/var/lib/kubelet/kubeadm-flags.env")

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        return Action(self.NAME, self.flags, 60)


@step(
    "restart the kubelet",
    work="rest",
    seconds=4,
    restarts={"kubelet"},
    software="other",
    requires=InstallKubelet,
    undo="if the new kubelet fails, the step reinstalls the previous one, provided that fetch-packages could download "
    "it",
    changes={"kubelet", "held"},
)
class RestartKubelet(Step):
    """Restart the kubelet of a control plane node and wait until it is healthy. Containers keep running; the new
    kubelet recreates the static pods only if its minor version has changed. Up to 1.34, a restarted kubelet removes
    pods with readiness probes from their Services until it has probed them again. Running drain-node first avoids that.
    """

    version: Version

    def effects(self, site: Site) -> Effects:
        yield from before_stop(site.configuration)
        yield from (command("systemctl daemon-reload"), RESTART_KUBELET)
        yield from only("for another minor version", command("systemctl {stop,start} kubelet"), STOP_OTHER_CONTAINERS)
        yield from only("if the new kubelet fails", *packages.reinstall_kubelet(site.packages))

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        return Action("restart-kubelet", (str(self.version), target.packages), 900)


# This step and the next restart the kubelet, but their actions wait for it themselves.
@step(
    "point the kubelet at the control plane endpoint",
    work="housekeeping",
    seconds=3,
    restarts={"kubelet"},
    software="other",
    requires=None,
    changes=(),
    undo="kubelet-via-own-apiserver restores the previous server; `abort` also runs that step",
    abort_action="kubelet-via-own-apiserver",
)
class KubeletViaEndpoint(Step):
    """Point kubelet.conf at the controlPlaneEndpoint and restart the kubelet. If this node cannot use that endpoint,
    nothing changes.
    """

    def effects(self, site: Site) -> Effects:
        return (file("/etc/kubernetes/kubelet.conf", "its server"), *CONFIRMATION, RESTART_KUBELET)

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        endpoint = configuration.control_plane_endpoint
        # An endpoint that cannot be parsed gets port 0. That is safe: plan validation and the node both reject it.
        host, port = host_and_port(endpoint) or (endpoint, 0)
        return Action("kubelet-via-endpoint", (host, str(port)), ENDPOINT_LIMIT)


# What an operator runs on a node that `abort` cannot reach. The previous server is saved on the node; the plan has
# neither its address nor its port. The file's two lines, the previous and the current server, become $1 and $2. The
# first sed escapes the brackets of IPv6 addresses for the second, which replaces $2 with $1.
RESTORE_SERVER_BY_HAND = (
    r"""sudo sh -c 'set -- $(sed "s/[][]/\\\\&/g" /var/lib/upgrade-cp/keep-*/kubelet-server) && """
    """sed -i --follow-symlinks "s|$2|$1|" /etc/kubernetes/kubelet.conf && systemctl restart kubelet'"""
)


@step(
    "point the kubelet back at its local API server",
    work="housekeeping",
    seconds=3,
    restarts={"kubelet"},
    software="other",
    requires=None,
    changes=(),
)
class KubeletViaOwnApiserver(Step):
    """Restore the server that kubelet-via-endpoint replaced in kubelet.conf, unless kubeadm has done so, and restart
    the kubelet.
    """

    def effects(self, site: Site) -> Effects:
        return (file("/etc/kubernetes/kubelet.conf", "its server"), RESTART_KUBELET)

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        return Action("kubelet-via-own-apiserver", (), ENDPOINT_LIMIT)


def flags_left(kubelet: Version, to: Version) -> tuple[str, ...]:
    """The flags that the new kubelet rejects, and that remain if a node skips the minor version that removes them."""
    old_minor, new_minor = (kubelet.major, kubelet.minor), (to.major, to.minor)
    skipped_minors = [minor for minor in sorted(_CLEANED_BY) if old_minor < minor < new_minor]
    return tuple(flag for minor in skipped_minors for flag in _CLEANED_BY[minor])
