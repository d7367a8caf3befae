"""Recognizes control planes that an earlier run has upgraded completely, so that a plan can leave them alone."""

from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.names import CONTROL_PLANE_COMPONENTS
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version, image_version
from kubectl_upgrade.rules import images_with


def control_planes_are_done(facts: Facts, to: Version) -> bool:
    """Whether the control planes' components, binaries and packages, kubeadm-config and the add-ons are all at `to`."""
    if facts.effective_version != to:
        return False
    running = {(pod.node, pod.component): image_version(pod.image) for pod in facts.static_pods}
    for node in facts.control_planes:
        if node.kubelet != to or facts.programs(node) != {to}:
            return False
        if any(running.get((node.name, component)) != to for component in CONTROL_PLANE_COMPONENTS):
            return False
    return _add_ons_are_done(facts, to)


def _add_ons_are_done(facts: Facts, to: Version) -> bool:
    """kubeadm upgrades the add-ons last: CoreDNS, and then kube-proxy."""
    if not isinstance(facts.kube_proxy, Unknown):
        return facts.kube_proxy == to
    config, default = facts.kubeadm_config, images_with(to)
    if config.dns_disabled:
        return True
    if isinstance(facts.add_ons, Unknown) or isinstance(facts.add_ons.dns_images, Unknown) or default is None:
        return False
    tag = default.coredns if config.dns_image_tag == "none" else config.dns_image_tag
    return all(image.endswith(f":{tag}") for image in facts.add_ons.dns_images)
