"""Steps that regenerate a node's configuration or certificates without changing the Kubernetes version."""

from dataclasses import dataclass
from typing import Annotated

from kubectl_upgrade.model.plan.inventory import ClusterConfiguration, ControlPlane
from kubectl_upgrade.model.plan.types import CertificateName, Size
from kubectl_upgrade.steps.base import Action, step
from kubectl_upgrade.steps.components.rollback import PUTS_ITSELF_BACK
from kubectl_upgrade.steps.effects import Effects, Site, command, file, kubeadm
from kubectl_upgrade.steps.effects.restart import kubelet_replacement, one_restart
from kubectl_upgrade.steps.restart import OneRestart, manifest_arguments
from kubectl_upgrade.steps.targets import NodeTarget

_ACTION = "renew-files"
# five minutes for the new components, and five more if the previous ones have to be restored
_LIMIT_SECONDS = 1800


@dataclass(frozen=True, slots=True, kw_only=True)
class Renewal(OneRestart):
    """A step in which the installed kubeadm regenerates files."""


@step(
    "apply the new configuration in one restart",
    work="kubeadm",
    seconds=(15, 5),
    restarts={"etcd", "control-plane", "kubelet"},
    software="other",
    requires=None,
    undo=PUTS_ITSELF_BACK,
    changes={"etcd", "manifests"},
    action=_ACTION,
)
class ReconfigureNode(Renewal):
    """Use the installed kubeadm to regenerate this node's kubelet configuration and, on a control plane, the manifests
    that the plan lists under `newManifests`. If a generated manifest differs from the reviewed one, the step fails and
    changes nothing. Each component whose files change is restarted once. If no file changes, nothing is restarted.
    """

    names: Annotated[tuple[CertificateName, ...], Size(0, 100)] = ()
    """SANs that kubeadm-config requests but the API server certificates lack; those certificates are reissued"""
    renew_certificates: bool = False
    """renew all certificates in the same restart"""

    def effects(self, site: Site) -> Effects:
        yield from kubeadm.upgrade("node", site.patches, note=f"kubelet-config only, {kubeadm.ON_A_COPY}")
        yield from (*kubeadm.SOCKET_MIGRATION, *kubeadm.KUBELET_SETTINGS)
        if not site.is_control_plane:
            yield from kubelet_replacement()
            return
        if self.names:
            yield command("kubeadm init phase certs apiserver", kubeadm.ON_A_COPY)
            yield file("/etc/kubernetes/pki/apiserver.{crt,key}")
        if self.renew_certificates:
            yield from kubeadm.RENEWAL
        yield from one_restart(site.configuration, hold=self.hold_connections)
        yield kubeadm.MANIFESTS

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        files = ["kubelet", *manifest_arguments(target)]
        if isinstance(target, ControlPlane):
            if self.names:
                files.append("names")
            if self.renew_certificates:
                files.append("certificates")
        return Action(self.ACTION, (target.patches, *files, *self.hold_arguments), _LIMIT_SECONDS)


@step(
    "renew certificates in one restart",
    work="kubeadm",
    seconds=15,
    restarts={"etcd", "control-plane", "kubelet"},
    software="other",
    requires=None,
    undo=PUTS_ITSELF_BACK,
    changes={"etcd"},
    action=_ACTION,
)
class RenewCertificates(Renewal):
    """Run `kubeadm certs renew all` on a copy of this control plane's files, then restart its components once with the
    new certificates. This also renews admin.conf, and super-admin.conf if it exists. CAs are not renewed.
    """

    def effects(self, site: Site) -> Effects:
        yield from kubeadm.RENEWAL
        yield from one_restart(site.configuration, hold=self.hold_connections)

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        return Action(self.ACTION, ("none", "certificates", *self.hold_arguments), _LIMIT_SECONDS)
