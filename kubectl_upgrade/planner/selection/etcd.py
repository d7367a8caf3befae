"""Chooses the etcd patch release to install before a hop, if the running members are too old to upgrade directly."""

from kubectl_upgrade.model.cluster.kubeadm_config import KubeadmConfig
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.host.packages import ImageSeen, UnavailableImage
from kubectl_upgrade.model.names import CONTROL_PLANE_COMPONENTS
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.model.versions import Version, image_version
from kubectl_upgrade.rules import etcd_after, etcd_repository, rules_between
from kubectl_upgrade.rules.rule_types import EtcdRule


def etcd_images(config: KubeadmConfig, target: Version) -> tuple[str, ...]:
    """All images that `etcd_candidates` may need, for use before the members' versions are known."""
    if config.etcd != "stacked":
        return ()
    rules = [rules.etcd for rules in rules_between(config.kubernetes_version, target) if rules.etcd]
    return tuple(f"{etcd_repository(config)}:{tag}" for rule in rules for tag in rule.tags)


def etcd_candidates(facts: Facts, target: Version) -> tuple[str, ...]:
    """Images to look for on every control plane, before `choose_etcd_tags` can choose. Empty if no member is too old,
    or if no later patch can help.
    """
    repository = etcd_repository(facts.kubeadm_config)
    rules = [rule for minor, rule in _unmet(facts, target).items() if _is_possible(facts, rule, minor)]
    return tuple(dict.fromkeys(f"{repository}:{tag}" for rule in rules for tag in rule.tags))


def choose_etcd_tags(facts: Facts, target: Version) -> dict[str, Maybe[str]]:
    """Kubernetes minor (`1.34`) → the etcd image tag that members need before the upgrade to it; Unknown with the
    reason if the plan cannot upgrade them. Minors for which the members are new enough are missing.
    """
    return {minor: _choose_tag(facts, rule, minor) for minor, rule in _unmet(facts, target).items()}


def etcd_tag_between(members: list[Version | None], older: Version, newer: Version, *, single: bool = False) -> str:
    """The etcd patch that these members need between two Kubernetes minors; empty if they are new enough."""
    versions = [version for version in members if version]
    for rule in (rules.etcd for rules in rules_between(older, newer) if rules.etcd and rules.etcd.tags):
        minimum = (rule.for_members(1) if single else rule).minimum
        if any(version.line == minimum.line and version < minimum for version in versions):
            return rule.tags[0]
    return ""


def _choose_tag(facts: Facts, rule: EtcdRule, minor: str) -> Maybe[str]:
    """The first of the rule's tags that every control plane can pull. Unknown, with the reason, if there is none.

    For the first hop, a tag that the nodes may be able to pull is accepted too.
    """
    if not _is_possible(facts, rule, minor):
        return Unknown(
            f"the plan can only upgrade members to a newer patch release of {rule.minimum.line.removeprefix('v')}"
        )
    unfinished = _unfinished_upgrade(facts, minor)
    if unfinished:
        return Unknown(unfinished)
    lacking: list[tuple[str, str, ImageSeen]] = []
    for tag in rule.tags:
        node = next((node.name for node in facts.control_planes if not _image(facts, node.name, tag).there), None)
        if node is None:
            return tag
        lacking.append((node, tag, _image(facts, node, tag)))
    # In the first hop, pull-etcd finds that out before anything changes.
    if Version.parse(f"{minor}.0").minors_above(facts.kubeadm_config.kubernetes_version) == 1:
        for tag in rule.tags:
            if all(_may_pull(facts, node.name, tag) for node in facts.control_planes):
                return tag
    if not lacking:
        return Unknown("the rules list no etcd image for this")
    reason = "; ".join(f"{node} may be unable to pull etcd:{tag}: {seen.why}" for node, tag, seen in lacking)
    _, preferred, seen = lacking[0]
    return UnavailableImage(reason, tag=preferred, state=seen.state)


def _unmet(facts: Facts, target: Version) -> dict[str, EtcdRule]:
    """By minor, the rules for which a member is too old."""
    config = facts.kubeadm_config
    if config.etcd != "stacked":
        return {}
    versions = [version for _, _, version in facts.upgraded_etcd if version is not None]
    applying = {
        rules.minor: rules.etcd.for_members(facts.etcd_member_count)
        for rules in rules_between(config.kubernetes_version, target)
        if rules.etcd
    }
    return {minor: rule for minor, rule in applying.items() if any(version < rule.minimum for version in versions)}


def _is_possible(facts: Facts, rule: EtcdRule, minor: str) -> bool:
    """Will all members run the etcd minor of the required minimum when the hop to `minor` starts? Only kubeadm moves
    them to another minor, in an earlier hop.
    """
    versions = [version for _, _, version in facts.upgraded_etcd]
    if facts.kubeadm_config.etcd_image_tag == "none":
        hop = Version.parse(f"{minor}.0")
        before = Version(hop.major, hop.minor - 1, 0)
        versions = [version and etcd_after(version, facts.effective_version, before) for version in versions]
    return all(version is not None and version.line == rule.minimum.line for version in versions)


def _unfinished_upgrade(facts: Facts, minor: str) -> str:
    """Name a component that is not at the cluster's version; empty if there is none.

    After each member, the plan waits for its control plane at that version. Only the first minor on the way is checked,
    because every hop leaves all components at one version.
    """
    version = facts.kubeadm_config.kubernetes_version
    images = [(pod, image_version(pod.image)) for pod in facts.static_pods if pod.component in CONTROL_PLANE_COMPONENTS]
    first = min([version, *(running for _, running in images if running is not None)])
    if f"{first.major}.{first.minor + 1}" != minor:
        return ""
    for pod, running in images:
        if running != version:
            return f"{pod.component} on {pod.node} is not at {version}, so an earlier upgrade is incomplete"
    return ""


def _may_pull(facts: Facts, node: str, tag: str) -> bool:
    """Whether a pull might still work, because the container runtime may have a mirror or a login that we cannot
    see.
    """
    host = facts.host_of(node)
    if isinstance(host.images, Unknown):
        return False
    seen = host.images.get(f"{etcd_repository(facts.kubeadm_config)}:{tag}")
    return seen is not None and seen.state not in {"absent", "unauthorized"}


def _image(facts: Facts, node: str, tag: str) -> ImageSeen:
    host = facts.hosts.get(node, Unknown("not probed"))
    images = host if isinstance(host, Unknown) else host.images
    if isinstance(images, Unknown):
        return ImageSeen("unknown", images.reason)
    image = f"{etcd_repository(facts.kubeadm_config)}:{tag}"
    return images.get(image, ImageSeen("unknown", "the node did not report on this image"))
