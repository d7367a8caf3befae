"""Chooses the versions that the user did not specify: the newest ones that all control planes can install.

A `line` is a minor version, such as `v1.35`. A node's *offers* are the versions that it can install.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from kubectl_upgrade.checks.base import CheckContext, Level
from kubectl_upgrade.checks.machines.managed_nodes import managed_control_plane
from kubectl_upgrade.checks.packages.installed_packages import os_supported
from kubectl_upgrade.checks.versions.supported import too_old
from kubectl_upgrade.decisions.failed_logins import control_plane_login_error
from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.host.download_index import IN_AN_AIR_GAP
from kubectl_upgrade.model.host.packages import Offers
from kubectl_upgrade.model.names import CONTROL_PLANE_COMPONENTS
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.model.versions import LATEST_PATCH, RequestedVersion, Version, image_version
from kubectl_upgrade.planner.make_plan import minors_to_choose
from kubectl_upgrade.rules import known_defect, known_minors, rules_for
from kubectl_upgrade.text.formatting import some_of, visible


@dataclass(frozen=True, slots=True)
class Choice:
    """A chosen version. `why` explains the choice in lines for the user; it is empty if the user named the version."""

    target: Version
    why: tuple[str, ...] = ()


def offers_of(facts: Facts) -> dict[str, Maybe[Offers]]:
    """Versions that each control plane can install, by its name."""
    hosts = {node.name: facts.hosts.get(node.name, Unknown("not probed")) for node in facts.control_planes}
    return {name: host if isinstance(host, Unknown) else host.offers for name, host in hosts.items()}


def newest_minor_to_ask_for(current: Version, requested: RequestedVersion) -> str:
    """The newest minor version to query nodes for (`v1.35`): one that this tool knows or the cluster runs."""
    return min(requested.minor_after(current), max(_newest_known(), current)).line


def _newest_known() -> Version:
    return Version.parse(f"v{known_minors()[-1]}.0")


def require_supported(current: Version) -> None:
    """Raise PreflightError if the cluster is too old for an upgrade to another minor."""
    if finding := too_old(current):
        raise PreflightError(finding.message, finding.fix)


def choose_target(facts: Facts, offers: Mapping[str, Maybe[Offers]], requested: RequestedVersion) -> Choice:
    """Return the requested version, or the newest patch of the requested minor that every control plane can install.
    Never choose a pre-release, or an older patch than the cluster has.

    PreflightError when there is no such version, or when a control plane could not list its versions. AccessError if
    that is because its login failed.
    """
    if requested.version is not None:
        return Choice(requested.version)
    current = facts.kubeadm_config.kubernetes_version
    line, reason = _line(facts, current, requested)
    try:
        return _newest_offered(offers, current, line, reason)
    except PreflightError as error:
        _require_upgradable_in_place(facts)
        raise control_plane_login_error(facts) or error from None


def _require_upgradable_in_place(facts: Facts) -> None:
    """Raise PreflightError if the control planes are managed by a controller, or have an unsupported operating system.

    Such nodes often cannot list any version either, and this is the more useful error.
    """
    context = CheckContext(facts.kubeadm_config.kubernetes_version)
    control_planes = facts.without(frozenset(node.name for node in facts.workers))
    for check in (managed_control_plane, os_supported):
        blockers = [finding for finding in check.judge(control_planes, context) if finding.level is Level.BLOCKER]
        if blockers:
            lines = (
                visible(f"  {blocker.node}: {blocker.message}" if blocker.node else f"  {blocker.message}")
                for blocker in blockers
            )
            raise PreflightError(
                "\n".join((f"the check {check.name} blocks an upgrade to any version:", *lines)),
                fix="; ".join(dict.fromkeys(visible(blocker.fix) for blocker in blockers)),
            )


def _newest_offered(offers: Mapping[str, Maybe[Offers]], current: Version, line: str, reason: str) -> Choice:
    """Choose the newest patch of `line` that all control planes can install, or `current` if there is no newer one."""
    known = _known(offers, line)
    if line == current.line and max(frozenset.intersection(*known.values()), default=current) <= current:
        why = f"target {current}: the cluster is already at the newest {line} that every control plane can install"
        return Choice(current, (why, *_lacking(known, current), *_skipped(offers, line, current)))
    target = newest_patch(offers, line, reason)
    why = f"target {target}: the newest {line} ({reason}) that every control plane can install"
    return Choice(target, (why, *_lacking(known, target), *_skipped(offers, line, target)))


def choose_stops(facts: Facts, target: Version, named: tuple[Version, ...]) -> tuple[Version, ...]:
    """Choose a release of every minor version between the cluster's and the target's, lowest first. Releases in `named`
    are used as given; for the other minor versions, the newest patch is chosen.

    PreflightError when a minor has no patch that every control plane can install.
    """
    lines, offers = minors_to_choose(facts, target, named), offers_of(facts)
    return tuple(
        sorted({*named, *(newest_patch(offers, line, f"an intermediate version for {target}") for line in lines)})
    )


def newest_patch(offers: Mapping[str, Maybe[Offers]], line: str, reason: str) -> Version:
    """The newest release of a minor version that all nodes can install. `reason` explains why it is wanted."""
    known = _known(offers, line)
    common = frozenset.intersection(*known.values())
    if not common:
        if any(
            isinstance(offer, Offers) and line in offer.silent and not known[name] for name, offer in offers.items()
        ):
            raise PreflightError(
                f"could not determine which releases of {line} ({reason}) every control plane can install:\n"
                + "\n".join(_offered(offers, known, line)),
                fix="check the connection from these nodes to their repository and plan again, or specify the "
                f"version: --to vX.Y.Z; {IN_AN_AIR_GAP}",
            )
        if skipped := list(_skipped({name: offers[name] for name in known if not known[name]}, line)):
            raise PreflightError(
                f"no release of {line} ({reason}) without a known defect is available to every control plane:\n"
                + "\n".join((*_offered(offers, known, line), *(f"  {text}" for text in skipped))),
                fix=f"publish a later patch of {line} in the repositories of these nodes; if the defect does not "
                "affect this cluster, choose that release with --to or --via, and waive the check known-bad-patch",
            )
        fixes = {offer.fix_for(line) for name, offer in offers.items() if isinstance(offer, Offers) and not known[name]}
        raise PreflightError(
            f"no usable release of {line} ({reason}) is available to every control plane:\n"
            + "\n".join(_offered(offers, known, line)),
            fix="; ".join(sorted(fixes - {""}))
            or f"publish {line} in the repositories of these nodes (a mirror may be out of date), or choose a "
            f"version with --to: {LATEST_PATCH}, vX.Y or vX.Y.Z; {IN_AN_AIR_GAP}",
        )
    return max(common)


def _known(offers: Mapping[str, Maybe[Offers]], line: str) -> dict[str, frozenset[Version]]:
    """Releases of the minor that each node can install. PreflightError when a node could not list its versions."""
    unknown = [f"  {name}: {offered.reason}" for name, offered in offers.items() if isinstance(offered, Unknown)]
    if unknown or not offers:
        raise PreflightError(
            "could not determine which versions every control plane can install:\n"
            + "\n".join(unknown or ["  the cluster has no control plane"]),
            fix="fix the errors above, or specify the version: --to vX.Y.Z",
        )
    return {name: _patches(offered, line) for name, offered in offers.items() if isinstance(offered, Offers)}


def _line(facts: Facts, current: Version, requested: RequestedVersion) -> tuple[str, str]:
    """Return the minor to upgrade to, and the reason."""
    line = requested.minor_after(current).line
    if requested.latest_patch:
        return line, "the cluster's current minor version"
    if requested.minor is not None:
        if line != current.line:
            require_supported(current)
            if requested.minor > max(current, _newest_known()):  # nodes were not asked about it
                raise _unknown_minor(line, "choose a known minor version")
        return line, "as requested"
    images = [image_version(pod.image) for pod in facts.static_pods if pod.component in CONTROL_PLANE_COMPONENTS]
    versions = [version for version in images if version is not None] + [node.kubelet for node in facts.linux]
    if any(current.minors_above(version) > 0 for version in versions):
        return current.line, f"parts of the cluster are still older than {current.line}"
    require_supported(current)
    if rules_for(requested.minor_after(current)) is None:
        raise _unknown_minor(
            f"the minor version after {current.line}", f"stay on this minor version: --to {LATEST_PATCH}"
        )
    return line, f"the minor version after {current.line}"


def _unknown_minor(minor: str, otherwise: str) -> PreflightError:
    return PreflightError(
        f"{minor} is unknown to this version of upgrade-cp; known minor versions: {', '.join(known_minors())}",
        fix=f"install a newer kubectl upgrade-cp, or {otherwise}",
    )


def _patches(offered: Offers, line: str) -> frozenset[Version]:
    return frozenset(v for v in offered.versions if v.line == line and not v.pre and not known_defect(v))


def _skipped(offers: Mapping[str, Maybe[Offers]], line: str, chosen: Version | None = None) -> Iterator[str]:
    """Name the offered releases that would have been candidates without their known defects."""
    offered = {version for offer in offers.values() if isinstance(offer, Offers) for version in offer.versions}
    by_defect: dict[str, list[str]] = {}
    for version in sorted(offered):
        if version.line == line and (chosen is None or version > chosen) and (bad := known_defect(version)):
            by_defect.setdefault(f"{bad.why} ({bad.source})", []).append(str(version))
    for defect, versions in by_defect.items():
        yield f"skipped {', '.join(versions)} because of a known defect: {defect}"


def _lacking(known: Mapping[str, frozenset[Version]], target: Version) -> Iterator[str]:
    """If some control planes can install a newer version, name those that cannot."""
    newest = max(frozenset[Version]().union(*known.values()), default=target)
    if newest > target:
        lacking = [name for name, versions in known.items() if newest not in versions]
        yield f"{newest} exists, but is not available to {some_of(lacking)}"


def _offered(offers: Mapping[str, Maybe[Offers]], known: Mapping[str, frozenset[Version]], line: str) -> Iterator[str]:
    """For an error message: one line per node, with its newest patch of this minor version or why it has none."""
    for name, versions in known.items():
        offered = offers[name]
        why = offered.why_not(line) if isinstance(offered, Offers) else ""
        yield f"  {name}: up to {max(versions)}" if versions else f"  {name}: none" + (f" ({why})" if why else "")
