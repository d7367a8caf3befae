"""Chooses the release for `plan --containerd`, and the nodes that need it."""

from dataclasses import replace

from kubectl_upgrade.checks.runtimes.containerd import containerd_nodes
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.host.containerd import Containerd, ContainerdRelease, containerd_version
from kubectl_upgrade.model.host.system import Reboot
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planner.options import Maintenance, Options
from kubectl_upgrade.planner.pools.workers import left_out_of


def with_containerd_release(options: Options, facts: Facts) -> Options:
    """Pin the patch version and the checksums, and leave out the workers that would be drained for nothing.

    If the nodes have no patch version in common, the minor version stays, and the check containerd-offered blocks.
    """
    if options.maintenance is None or options.containerd is None:
        return options
    requested = options.containerd.version
    runtimes = [runtime for _, runtime in containerd_nodes(facts.without(left_out_of(facts, options.selection)))]
    offers = [{runtime.version, *runtime.offered} for runtime in runtimes]
    common = [version for version in set.intersection(*offers or [set()]) if version.startswith(f"{requested}.")]
    release = ContainerdRelease(
        max(common, key=Version.parse, default=requested),
        tuple(sorted({runtime.checksum for runtime in runtimes} - {""})),
    )
    options = replace(options, maintenance=replace(options.maintenance, containerd=release))
    finished = (node.name for node in facts.workers if needs_nothing(node, facts, options))
    return replace(options, selection=replace(options.selection, exclude=(*options.selection.exclude, *finished)))


def needs_nothing(node: NodeObject, facts: Facts, options: Options) -> bool:
    """Whether the plan only changes containerd, and would neither change nor reboot this node."""
    release = options.containerd
    if release is None or options.maintenance != Maintenance(containerd=release):
        return False
    if options.renews or not options.same_version:
        return False
    running, host = containerd_version(node.runtime), facts.hosts.get(node.name)
    if running is None or not isinstance(host, HostFacts):
        return running in {None, release.version}
    needs_reboot = isinstance(host.reboot, Reboot) and host.reboot.reasons
    return isinstance(host.containerd, Containerd) and host.containerd.is_at(release.version) and not needs_reboot
