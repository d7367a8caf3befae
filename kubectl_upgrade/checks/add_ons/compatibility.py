"""Checks software that an upgrade leaves alone, although it has to support the new version."""

import re
from collections.abc import Iterator, Sequence

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, merge_nodes
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.rules.add_ons import AddOn, recognise
from kubectl_upgrade.text.formatting import natural_sort_key, several, some_of

_BY_HAND = "look it up in the project's documentation"
# the first such minor version: https://github.com/cri-o/cri-o/pull/9401
_CRI_O_REJECTS_SHORT_NAMES = 34


@Check(levels=(Level.WARN, Level.INFO), reads=("nodes", "running_images"))
def add_ons(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """Common add-ons, and CRI-O, support the target version.

    An upgrade does not change the network plugin, storage drivers, operators or the container runtime. Before a minor
    upgrade, this check compares the images of DaemonSets and Deployments with a table of what their projects document.
    It only warns, because an untested combination often works. A release that is not in the table is not judged,
    unless even a newer one does not list the target. Each CRI-O minor is released for the same Kubernetes minor
    (https://github.com/cri-o/cri-o#compatibility-matrix-cri-o--kubernetes).
    """
    if not context.same_version:
        yield from _old_cri_o(facts, context.target)
    if isinstance(facts.running_images, Unknown):
        if facts.running_images.needed:
            yield Finding(Level.INFO, f"add-ons are not judged: {facts.running_images.reason}")
        return
    workloads_by_release: dict[tuple[AddOn, str], dict[str, None]] = {}
    for running in facts.running_images:
        if known := recognise(running.image, running.workload):
            workloads_by_release.setdefault(known, {})[running.workload] = None
    for (add_on, line), workloads in workloads_by_release.items():
        yield from _judge(add_on, line, list(workloads), context)


def _judge(add_on: AddOn, line: str, workloads: Sequence[str], context: CheckContext) -> Iterator[Finding]:
    """Compare one release of an add-on with the table. `line` is its minor version, or empty if the tag has none."""
    what = f"{add_on.name} {line}".rstrip() + f" ({some_of(workloads)})"
    # a release that the table lacks supports no newer Kubernetes than the next one does
    later = (
        candidate
        for candidate in add_on.releases
        if line and natural_sort_key(candidate.line) >= natural_sort_key(line)
    )
    release = next(later, None)
    # if that newer release supports the target, it says nothing about this one
    if release and release.line != line and context.target.minor <= _minor(release.up_to):
        release = None
    if add_on.retired:
        message = f"{what} was retired in {add_on.retired.since}: no release will support newer Kubernetes versions"
        yield Finding(Level.WARN, message, fix=f"migrate to a replacement; {add_on.retired.source}")
    elif release is None:
        why = "this release is not in the table" if line else "its image tag names no version"
        yield Finding(Level.INFO, f"{what} is not judged for {context.target.line}: {why}", fix=_BY_HAND)
    elif context.target.minor > _minor(release.up_to):
        which = "" if release.line == line else f" is older than {release.line}, which"
        message = (
            f"{what}{which} lists Kubernetes up to v{release.up_to} as tested or supported, not {context.target.line}"
        )
        newer = [candidate for candidate in add_on.releases if _minor(candidate.up_to) >= context.target.minor]
        oldest = min(newer, key=lambda candidate: natural_sort_key(candidate.line), default=None)
        to = f"{oldest.line} or later" if oldest else f"a release that supports {context.target.line}"
        when = ", between two hops if necessary (hook before-hop)" if context.intermediate_versions else " first"
        yield Finding(Level.WARN, message, fix=f"upgrade it to {to}{when}; {release.source}")


def _minor(line: str) -> int:
    return int(line.partition(".")[2])


@merge_nodes
def _old_cri_o(facts: Facts, target: Version) -> Iterator[Finding]:
    for node in facts.linux:
        match = re.match(r"cri-o://v?([0-9]+\.[0-9]+\.[0-9]+)", node.runtime)
        if not match:
            continue
        running = Version.parse(match[1])
        if (behind := target.minors_above(running)) > 0:
            lag = f"{several(behind, 'minor')} behind Kubernetes {target.line}"
            message = f"CRI-O {running.bare} is {lag}, and is not upgraded"
            yield Finding(Level.WARN, message, node.name, _cri_o_advice(running, target))


def _cri_o_advice(running: Version, target: Version) -> str:
    advice = (
        "after each minor upgrade of Kubernetes, install the matching CRI-O with a hook, between each node's drain and "
        "a reboot (see `kubectl upgrade-cp explain guides/maintenance/upgrade-cri-o`)"
    )
    if running.minor < _CRI_O_REJECTS_SHORT_NAMES <= target.minor:
        advice += (
            f". CRI-O 1.{_CRI_O_REJECTS_SHORT_NAMES} rejects ambiguous short image names such as `nginx`, so add their "
            "registry first"
        )
    return advice
