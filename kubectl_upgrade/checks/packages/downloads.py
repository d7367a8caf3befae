"""Checks that nodes can download the packages and images of the target version."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, answering_nodes, finding_on, merge_nodes
from kubectl_upgrade.model.cluster.kubeadm_config import KubeadmConfig
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.host.download_index import IN_AN_AIR_GAP
from kubectl_upgrade.model.host.packages import ImageSeen, ImageState, Offers, Packages
from kubectl_upgrade.model.unknown import NOT_ASKED, Unknown
from kubectl_upgrade.model.versions import Version, package_version
from kubectl_upgrade.package_families import FAMILIES
from kubectl_upgrade.rules import (
    OFFICIAL_REGISTRY,
    known_defect,
    needed_images,
    repository_field,
    rules_for,
    unknown_images,
)
from kubectl_upgrade.text.formatting import some_of

_UNKNOWN_FIX = (
    "the step fetch-packages checks again before anything changes, and stops the upgrade if the version is missing"
)
_SILENT_FIX = f"{_UNKNOWN_FIX}; {IN_AN_AIR_GAP}"


@Check(
    levels=(Level.BLOCKER, Level.WARN),
    reads=("add_ons", "kubeadm_config", "nodes"),
    on_nodes=("host", "packages", "offers"),
)
@merge_nodes
def packages_offered(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """Every node's repository has the packages of the target version, signed by a key that the node trusts.

    A mirror may not have the new minor version yet, or a worker may lack the repository's signing key. Each node
    therefore queries its own repository for the target minor version, using its own proxies and keys. This leaves no
    files on the node. A server of plain binaries also needs their checksum files. If you have named a patch release,
    the check warns when the nodes can install a later one, because early patches often have regressions.
    """
    if rules_for(context.target) is None and context.target.line != facts.kubeadm_config.kubernetes_version.line:
        return  # known-minor reports that the tool does not know this minor
    for node, host in answering_nodes(facts):
        # `apply` does not read this fact, because it downloads the packages before it changes anything
        if context.same_version or host.offers == NOT_ASKED or node.name in context.left_out:
            continue
        if not isinstance(host.packages, Packages) or host.packages.family not in FAMILIES or host.packages.trouble:
            continue  # os-supported reports it
        # workers skip most intermediate versions, so only the target is checked for them
        versions = context.versions if node.control_plane else (context.target,)
        for version in versions:
            if not _installed(host.packages, version):
                for level, message, fix in _problems(host.offers, version, host.packages.family):
                    yield Finding(level, message, node.name, fix)
    if not context.same_version and not context.rollback:
        yield from _later_patches(facts, context)


def _later_patches(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """Warn if the nodes can install a later patch release than the plan's.

    The planner chooses the newest patch of all control planes, so only a named version can be older.
    """
    offers = {node.name: host.offers for node, host in answering_nodes(facts) if isinstance(host.offers, Offers)}
    if not offers or any(node.name not in offers for node in facts.control_planes):
        return
    for version in context.versions:
        if version <= facts.kubeadm_config.kubernetes_version:
            continue  # the plan completes an earlier upgrade
        # workers skip most intermediate versions
        needing = offers if version == context.target else [node.name for node in facts.control_planes]
        common = set.intersection(*(set(offers[name].versions) for name in needing))
        usable = (offer for offer in common if offer.line == version.line and not offer.pre and not known_defect(offer))
        newest = max(usable, default=version)
        if newest > version:
            flag = "--to" if version == context.target else "--via"
            message = f"{newest} is available, and may fix regressions and vulnerabilities of {version}"
            condition = f"unless you need exactly {version}"
            if facts.from_kubespray and version == context.target:
                condition = "if your kubespray has its checksums"
            yield Finding(Level.WARN, message, fix=f"{condition}, plan with {flag} {newest}")


def _installed(packages: Packages, version: Version) -> bool:
    return all(package_version(packages.installed.get(name, "")) == version for name in ("kubeadm", "kubelet"))


def _problems(offers: Offers | Unknown, version: Version, family: str) -> Iterator[tuple[Level, str, str]]:
    """Yield the level, message and fix of a finding, unless the repository has this version."""
    if isinstance(offers, Unknown):
        yield Level.WARN, f"could not check whether the repository offers {version}: {offers.reason}", _SILENT_FIX
    elif version.line in offers.refused:
        why = offers.refused[version.line]
        fix = offers.fix_for(version.line) or (
            "fix the cause on the node or the mirror; the check repository-key explains problems with the signing key; "
            f"{IN_AN_AIR_GAP}"
        )
        if family == "binary":
            fix = (
                "update the mirror, or specify one with --binaries-url; /etc/upgrade-cp/binaries on a node overrides "
                f"that flag; {IN_AN_AIR_GAP}"
            )
        yield Level.BLOCKER, f"the package repository cannot be used for {version.line}: {why}", fix
    elif version in offers.versions:
        return
    elif version in offers.incomplete:
        message = f"the server of the binaries has kubeadm {version}, but lacks {offers.incomplete[version]}"
        yield Level.BLOCKER, message, offers.fix_for(version.line)
    elif offers.retired_source or offers.downloaded:
        yield Level.BLOCKER, offers.why_not(version.line), offers.fix_for(version.line)
    elif version.line in offers.silent:
        yield (
            Level.WARN,
            f"could not check whether the repository offers {version}: {offers.silent[version.line]}",
            _SILENT_FIX,
        )
    elif version in offers.partly:
        lacking = "kubelet" if offers.partly[version] == "kubeadm" else "kubeadm"
        message = f"the repository offers {offers.partly[version]} {version}, but not {lacking} {version}"
        yield Level.BLOCKER, message, "publish the package in the repository; a mirror may be out of date"
    elif version.line in offers.served:
        newest = max((offered for offered in offers.versions if offered.line == version.line), default=None)
        message = f"the repository does not offer {version}; its newest {version.line} is {newest or 'none'}"
        yield (
            Level.BLOCKER,
            message,
            "publish it in the repository (a mirror may be out of date), or choose another version",
        )
    else:
        message = f"{version} is not in the node's package lists, which may be out of date"
        fix = offers.fix_for(version.line) or "refresh the package lists on the node, then plan again"
        yield Level.WARN, message, f"{fix}; {_UNKNOWN_FIX}"


_PULL_FIX = "the step pull-images pulls the images before anything changes, and stops the upgrade if that fails"
_LOGIN_FIX = (
    "configure the login in containerd, because kubeadm does not use the kubelet's, or pull the images on the node "
    "yourself (see `kubectl upgrade-cp explain guides/packages/a-registry-that-requires-a-login`); "
    "otherwise the step pull-images stops the upgrade before anything changes"
)
_LIST_FIX = "`kubectl upgrade-cp show --downloads PLAN` lists all images to mirror"
# all images of one hop
_IMAGES_NAMED = 7

_MESSAGES: dict[ImageState, tuple[Level, str, str]] = {
    "absent": (
        Level.BLOCKER,
        "no registry has",
        "push the image to the registry, which may be an outdated mirror",
    ),
    "guarded": (
        Level.INFO,
        "not checked: the container runtime may have the credentials that the registry requires for",
        _PULL_FIX,
    ),
    "unauthorized": (
        Level.WARN,
        "containerd lacks the credentials that the registry requires for",
        _LOGIN_FIX,
    ),
    "unknown": (Level.WARN, "could not check whether the node can pull", _PULL_FIX),
}


@Check(
    levels=(Level.BLOCKER, Level.WARN, Level.INFO),
    reads=("kubeadm_config", "nodes"),
    on_nodes=("host", "images"),
    only_upgrades=True,
)
def images_offered(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """Every control plane can pull the images of the target version.

    kubeadm starts by pulling images, so an upgrade fails at that point if an air-gapped registry lacks one of them.
    This check requests the image manifests from each control plane, using the mirrors that its container runtime is
    configured with, and pulls nothing. It reads containerd's hosts.toml, including `server` and `override_path`, or
    CRI-O's registries.conf. It does not verify the certificate of a registry that is marked as insecure or has a CA of
    its own. The tags of etcd, CoreDNS and pause are only known for the kubeadm releases that this tool has rules for.
    """
    # `apply` does not read this fact, because it pulls the images before it changes anything
    asked = [(node.name, host.images) for node, host in answering_nodes(facts) if host.images != NOT_ASKED]
    alike = defaultdict[tuple[ImageState, tuple[str, ...], str], list[str]](list)
    wanted = [image for version in context.versions for image in needed_images(facts.kubeadm_config, version)]
    for name, images in asked:
        for (state, why), names in _lacking(images, wanted).items():
            alike[state, tuple(names), why].append(name)
    for (state, lacking, why), names in alike.items():
        level, message, fix = _MESSAGES[state]
        if state == "absent":
            fix = _how_to_provide(facts.kubeadm_config, lacking, fix)
        yield finding_on(names, level, f"{message} {some_of(lacking, _IMAGES_NAMED)}: {why}", f"{fix}; {_LIST_FIX}")
    if not asked:
        return
    for version in context.versions:
        unknown = unknown_images(facts.kubeadm_config, version)
        if unknown:
            message = (
                f"not checked in the registry: {', '.join(unknown)}; this version of upgrade-cp does not know their "
                f"tags in kubeadm {version}"
            )
            yield Finding(Level.INFO, message, fix=_PULL_FIX)


def _how_to_provide(config: KubeadmConfig, images: Sequence[str], push: str) -> str:
    """Return the advice `push`, and for an unofficial registry also the advice to choose another one.

    Some installers use a registry of their own, to which their users cannot push.
    """
    fields = {repository_field(config, image) for image in images if not image.startswith(f"{OFFICIAL_REGISTRY}/")}
    if not fields:
        return push
    return (
        f"{push}; or set {' and '.join(sorted(fields))} to a registry that has the image, such as {OFFICIAL_REGISTRY}: "
        "kubectl -n kube-system edit cm kubeadm-config"
    )


def _lacking(
    images: Mapping[str, ImageSeen] | Unknown, wanted: Sequence[str]
) -> dict[tuple[ImageState, str], list[str]]:
    """The images that are not known to be available, grouped by state and reason."""
    images_by_state = defaultdict[tuple[ImageState, str], list[str]](list)
    for image in wanted:
        if isinstance(images, Unknown):
            seen = ImageSeen("unknown", images.reason)
        else:
            seen = images.get(image, ImageSeen("unknown", "not probed"))
        if not seen.there:
            images_by_state[seen.state, seen.why].append(image)
    return images_by_state
