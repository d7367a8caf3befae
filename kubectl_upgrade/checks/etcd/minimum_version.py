"""The check that etcd is new enough for the target version.

kubeadm-config's `etcd_image_tag` and `etcd_image_repository` are the string `none` if they are not set.
"""

from collections.abc import Iterator
from dataclasses import replace

from kubectl_upgrade.checks.access.node_access import lacks_control_plane
from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level
from kubectl_upgrade.model.cluster.etcd import etcd_version
from kubectl_upgrade.model.cluster.kubeadm_config import KubeadmConfig
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.host.packages import UnavailableImage
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.rules import OFFICIAL_REGISTRY, etcd_repository, images_with, rules_between, rules_up_to
from kubectl_upgrade.rules.rule_types import EtcdRule
from kubectl_upgrade.text.formatting import some_of

# since v1.36 kubeadm gives every etcd the flags --feature-gates and --watch-progress-notify-interval, which only etcd
# 3.6 and later know: see getEtcdCommand in cmd/kubeadm/app/phases/etcd/local.go
_KUBEADM_MINOR_WITH_FLAGS = 36
_FIRST_ETCD_WITH_FLAGS = Version(3, 6, 0)
_FIRST_ETCD_WITHOUT_V2 = Version(3, 6, 0)
# MinExternalEtcdVersion in cmd/kubeadm/app/constants/constants.go, which only `kubeadm init` enforces
_EXTERNAL_MINIMUM = Version(3, 5, 24)
_EDIT = "kubectl -n kube-system edit cm kubeadm-config"


@Check(
    levels=(Level.BLOCKER, Level.WARN, Level.INFO),
    reads=("kubeadm_config", "nodes"),
    on_nodes=("etcd", "external_etcd"),
    only_upgrades=True,
)
def etcd_minimum(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """Every etcd member is new enough for the etcd that the upgrade installs.

    If etcd is upgraded to 3.6 from a version below 3.5.26, members that were removed long ago can reappear and break
    quorum (https://etcd.io/blog/2025/zombie_members_upgrade/), but kubeadm 1.33 installs 3.5.24 and does not check for
    this. That can also happen to an etcd that lists a single member. A rolling upgrade to etcd 3.7 requires 3.6.11, but
    kubeadm 1.36 installs 3.6.8; a single member needs only 3.6.5. If every control plane can pull a newer patch release
    of the running etcd minor version, the plan upgrades all members to it at the start of the hop that needs it. If
    `etcd.local.imageTag` pins etcd to its current minor version, etcd is not upgraded and needs no minimum. An external
    etcd is not upgraded either, so its findings are for whoever upgrades it. One below 3.5.24, the oldest that current
    kubeadm releases support, gets a warning.
    """
    current = facts.kubeadm_config.kubernetes_version
    rules = [(release.minor, release.etcd) for release in rules_between(current, context.target) if release.etcd]
    stacked = facts.kubeadm_config.etcd == "stacked"
    if stacked:
        yield from _pinned(facts, context)
    else:
        yield from _unsupported_external(facts)
    for minor, rule in rules:
        if stacked:
            applying = rule.for_members(facts.etcd_member_count)
            planned = _planned_tag(applying, minor, context)
            if context.planning and isinstance(planned, Unknown) and lacks_control_plane(facts):
                continue
            yield from _members(facts, applying, minor, planned)
            if minor not in context.etcd_tags:
                yield from _patch_left_out(facts, rule, applying, minor)
        else:
            yield from _external_members(facts, rule, minor)


def _pinned(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """Report an etcd.local.imageTag that is too old for the target's kubeadm, or that keeps etcd behind."""
    config = facts.kubeadm_config
    version = etcd_version(config.etcd_image_tag)
    if version is None:
        return
    pins = f"etcd.local.imageTag in kubeadm-config pins etcd to {config.etcd_image_tag}"
    images = images_with(context.target)
    default = etcd_version(images.etcd) if images else None
    if version < _FIRST_ETCD_WITH_FLAGS and context.target.minor >= _KUBEADM_MINOR_WITH_FLAGS:
        yield Finding(
            Level.BLOCKER,
            f"{pins}, but kubeadm v1.{_KUBEADM_MINOR_WITH_FLAGS} and later pass flags that require etcd "
            f"{_FIRST_ETCD_WITH_FLAGS.bare} or later, so etcd would not start",
            fix=f"upgrade every member to 3.5.26 or later, then {_how_to_unpin(config)} so that kubeadm installs the "
            f"next etcd version: {_EDIT}",
        )
    elif default and default.minors_above(version) > 0:
        # earlier rules count too: with a pinned etcd, the cluster may be past the minor version that set the minimum
        known = (rules.etcd for rules in rules_up_to(context.target) if rules.etcd)
        minimums = (rule.for_members(facts.etcd_member_count).minimum for rule in known)
        first = "".join(
            f"upgrade every member to {minimum.bare} or later, then "
            for minimum in minimums
            if minimum.line == version.line and version < minimum
        )
        yield Finding(
            Level.INFO,
            f"{pins}, so it stays behind the {default.bare} that kubeadm {context.target} would install",
            fix=f"to upgrade etcd too, {first}{_how_to_unpin(config)} and plan again: {_EDIT}",
        )


def _how_to_unpin(config: KubeadmConfig) -> str:
    """Say how to remove the pinned tag.

    Without the tag, kubeadm asks etcd's repository for its own tags, which quay.io/coreos does not have.
    """
    if config.etcd_image_repository in {"none", config.image_repository}:
        return "remove the tag"
    return (
        f"remove the tag (and etcd.local.imageRepository, unless {config.etcd_image_repository} has the tags of "
        "registry.k8s.io/etcd)"
    )


def _planned_tag(rule: EtcdRule, minor: str, context: CheckContext) -> Maybe[str]:
    """The etcd tag that the plan installs first. Unknown, with the reason, if there is none or it is too old."""
    tag = context.etcd_tags.get(minor, Unknown("it has no replace-etcd step"))
    if isinstance(tag, Unknown):
        return tag
    version = etcd_version(tag)
    enough = version is not None and rule.minimum <= version and version.line == rule.minimum.line
    return tag if enough else Unknown(f"it upgrades the members only to {tag}")


def _members(facts: Facts, rule: EtcdRule, minor: str, planned: Maybe[str]) -> Iterator[Finding]:
    """Report the stacked members that are too old for `minor`. `planned` is the tag that the plan installs first."""
    for name, etcd, version in facts.upgraded_etcd:  # nodes-reachable and node-answers report the others
        if version is None:
            message = (
                f"etcd's version is {etcd.version!r}: could not check whether it can be upgraded to v{minor}'s etcd"
            )
            yield Finding(Level.BLOCKER, message, name, f"it needs at least {rule.minimum.bare}; {rule.source}")
        else:
            manual = _manual_fix(facts.kubeadm_config, version, rule, minor)
            # a registry whose tags begin with `v` never has those of registry.k8s.io
            if isinstance(planned, UnavailableImage) and not facts.kubeadm_config.etcd_image_tag.startswith("v"):
                manual = _how_to_provide(facts.kubeadm_config, planned)
            yield from (replace(finding, node=name) for finding in _too_old(version, rule, minor, planned, manual))


def _patch_left_out(facts: Facts, general: EtcdRule, applying: EtcdRule, minor: str) -> Iterator[Finding]:
    """Explain why a single member does not get the patch release that etcd's upgrade guide asks for."""
    for name, _, version in facts.upgraded_etcd:
        if version is not None and applying.minimum <= version < general.minimum:
            message = (
                f"etcd is at {version.bare} and has a single member, so the upgrade to v{minor} does not install "
                f"{general.minimum.bare} first, which a rolling upgrade of several members requires"
            )
            yield Finding(Level.INFO, message, name)


def _too_old(version: Version, rule: EtcdRule, minor: str, planned: Maybe[str], manual: str) -> Iterator[Finding]:
    if version < rule.minimum:
        message = (
            f"etcd is at {version.bare}, but the upgrade to v{minor} requires {rule.minimum.bare} first: {rule.why}"
        )
        if isinstance(planned, Unknown):
            fix = f"{manual}. The plan does not do this for you: {planned.reason}; {rule.source}"
            yield Finding(Level.BLOCKER, message, fix=fix)
        else:
            later = "" if version.line == rule.minimum.line else f", at the start of the hop to v{minor}"
            fix = f"the plan first upgrades every member to {planned}, one at a time{later}; {rule.source}"
            yield Finding(Level.WARN, message, fix=fix)
    elif rule.better and version < rule.better:
        message = (
            f"etcd is at {version.bare}; its maintainers recommend {rule.better.bare} before the upgrade to v{minor}"
        )
        yield Finding(Level.WARN, message, fix=f"{manual}; {rule.source}")


def _how_to_provide(config: KubeadmConfig, unavailable: UnavailableImage) -> str:
    """Say how to make the etcd image available.

    Pinning the tag would not help, because kubeadm could not pull it either.
    """
    image, official = f"{etcd_repository(config)}:{unavailable.tag}", f"{OFFICIAL_REGISTRY}/etcd:{unavailable.tag}"
    if unavailable.state != "absent":
        how = f"run `crictl pull {image}` on every control plane, with --username if the registry requires a login"
    elif image == official:
        how = f"copy {official} to the mirror that the container runtime uses"
    else:
        how = f"copy {official} to {image}, or set etcd.local.imageRepository to {OFFICIAL_REGISTRY} ({_EDIT})"
    return f"{how}, then plan again to have every member upgraded to it first"


def _manual_fix(config: KubeadmConfig, version: Version, rule: EtcdRule, minor: str) -> str:
    wanted = (rule.better or rule.minimum).bare
    if version.minors_above(rule.minimum) < 0:
        return f"upgrade the cluster to the minor version before v{minor} first, then upgrade every member to {wanted}"
    tag = f"v{wanted}" if config.etcd_image_tag.startswith("v") else f"{wanted}-0"
    return (
        f"set etcd.local.imageTag to {tag} or later in kubeadm's ClusterConfiguration and run a patch upgrade of "
        f"the current minor version, which upgrades every member; then {_how_to_unpin(config)} and plan again"
    )


def _external_versions(facts: Facts) -> dict[str, Version]:
    """The version of each external etcd endpoint, by URL. node-answers reports endpoints without a version."""
    versions = {}
    for host in facts.known_hosts.values():
        if isinstance(host.external_etcd, Unknown):
            continue
        for endpoint in host.external_etcd:
            if version := etcd_version(endpoint.version):
                versions[endpoint.url] = version
    return versions


def _unsupported_external(facts: Facts) -> Iterator[Finding]:
    old = [
        f"{url} ({version.bare})" for url, version in _external_versions(facts).items() if version < _EXTERNAL_MINIMUM
    ]
    if old:
        yield Finding(
            Level.WARN,
            f"the external etcd is older than {_EXTERNAL_MINIMUM.bare}, the oldest that current kubeadm releases "
            f"support: {some_of(old)}",
            fix="kubeadm does not enforce this in an upgrade, and the plan leaves etcd unchanged: "
            f"{_external_advice(_EXTERNAL_MINIMUM)}",
        )


def _external_members(facts: Facts, rule: EtcdRule, minor: str) -> Iterator[Finding]:
    for url, version in _external_versions(facts).items():
        if version < rule.minimum:
            message = (
                f"the external etcd at {url} is at {version.bare}; upgrade it to {rule.minimum.bare} before you "
                f"upgrade it to the etcd version of v{minor}"
            )
            yield Finding(Level.INFO, message, fix=f"{_external_advice(version)}; {rule.source}")


def _external_advice(version: Version) -> str:
    advice = "upgrade etcd with the installer that set it up, whose next run may otherwise downgrade it"
    if version < _FIRST_ETCD_WITHOUT_V2:
        advice += (
            ". Before a manual upgrade to 3.6, `etcdutl check v2store` of 3.5.32 or later must pass on every member"
        )
    return f"{advice} (see `kubectl upgrade-cp explain guides/maintenance/upgrade-an-external-etcd`)"
