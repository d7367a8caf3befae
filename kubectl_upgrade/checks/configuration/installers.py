"""The check of what the cluster's installer needs after an upgrade, and of what it manages instead of kubeadm."""

from collections.abc import Iterator

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level
from kubectl_upgrade.checks.configuration.config_maps import how_to_disable
from kubectl_upgrade.decisions.unmanaged_components import unmanaged_components
from kubectl_upgrade.model.facts import Facts


@Check(levels=(Level.WARN, Level.INFO), reads=("kubeadm_config", "add_ons"), only_upgrades=True)
def installer(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """kubespray can still manage the cluster after the upgrade.

    kubespray's playbooks fail for a `kube_version` whose checksums they lack, and a plan chooses the newest patch
    release by default. The cluster does not show which releases your kubespray knows, so this check always reminds you.
    It recognizes kubespray by the annotation `createdby` of CoreDNS's pods. It also lists the components that the plan
    leaves to kubespray, and warns if kubeadm would overwrite kubespray's CoreDNS.
    """
    if not facts.from_kubespray or context.control_planes_done:
        return
    config, version = facts.kubeadm_config, context.target.bare
    yield Finding(
        Level.WARN,
        f"kubespray manages this cluster, and its playbooks will fail unless they have the checksums of {version}",
        fix=f"look for {version} under kubelet_checksums in your kubespray's checksums.yml, and if it is missing, plan "
        "with --to and a release from that list. After the upgrade, set kube_version and run cluster.yml",
    )
    if not config.dns_disabled:
        yield Finding(
            Level.WARN,
            "kubespray has deployed CoreDNS, but kubeadm manages it too: the upgrade overwrites its objects and then "
            "restores kubespray's settings, so its pods are replaced twice",
            fix=f"to leave CoreDNS to kubespray, {how_to_disable(config, 'dns')}",
        )
    if unmanaged := unmanaged_components(config):
        yield Finding(Level.INFO, f"not upgraded by this plan, but left to kubespray: {', '.join(unmanaged)}")
