"""Checks for a move to another version of containerd."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, answering_nodes, merge_nodes
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.host.containerd import Containerd, containerd_version, is_exact
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.text.formatting import some_of

_GPU_TOOLKIT = "nvidia.com/gpu.deploy.container-toolkit"
# https://containerd.io/releases/ supports these besides one minor version at a time
_SUPPORTED_JUMPS = {("v1.7", "v2.0"), ("v1.7", "v2.3")}
_FAIL_ON_LINKED_USERS = {"2.2.0", "2.2.1", "2.2.2"}
_BY_HAND = "change containerd by hand there, or leave a worker out with --exclude"


def containerd_nodes(facts: Facts) -> Iterator[tuple[NodeObject, Containerd]]:
    """The probed nodes whose kubelet uses containerd."""
    for node, host in answering_nodes(facts):
        if isinstance(host.containerd, Containerd) and containerd_version(node.runtime):
            yield node, host.containerd


@Check(
    levels=(Level.BLOCKER, Level.WARN),
    reads=("nodes",),
    on_nodes=("host", "containerd"),
    only_if=("planning", "containerd"),
    partly_mandatory=True,
)
def containerd_offered(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """Every node can get the requested containerd from the source that it uses now.

    A plan never adds a repository, and never replaces one package with another. The versions come from the package
    lists on each node. If those are outdated, name a patch version and waive this check: the step fetch-containerd
    queries the repositories before anything changes.
    """
    wanted, nodes = context.containerd, list(containerd_nodes(facts))
    findings = list(_unavailable_on(nodes, wanted))
    yield from findings
    checksums = {containerd.checksum for _, containerd in nodes} - {""}
    if len(checksums) > len({node.labels.get("kubernetes.io/arch") for node in facts.nodes}):
        message = f"nodes with the same architecture report different checksums for containerd {wanted}"
        fix = "compare their mirrors; if you waive this check, every node accepts each of the checksums"
        yield Finding(Level.BLOCKER, message, fix=fix)
    if not findings and not is_exact(wanted):
        offers = sorted({version for _, host in nodes for version in host.offered if version.startswith(f"{wanted}.")})
        message = f"the nodes have no patch version of containerd {wanted} in common: {some_of(offers) or 'none found'}"
        fix = "refresh their package lists, or plan for some workers at a time with --select"
        yield Finding(Level.BLOCKER, message, fix=fix, waivable=False)


@merge_nodes
def _unavailable_on(nodes: Iterable[tuple[NodeObject, Containerd]], wanted: str) -> Iterator[Finding]:
    for node, containerd in nodes:
        if not containerd.is_at(wanted):
            yield from (replace(finding, node=node.name) for finding in _unavailable(containerd, wanted))


def _unavailable(containerd: Containerd, wanted: str) -> Iterator[Finding]:
    obstacles = ("it is not run by containerd.service",) if containerd.version == "none" else containerd.obstacles
    if obstacles:
        message = f"containerd cannot be replaced: {'; '.join(obstacles)}"
        yield Finding(Level.BLOCKER, message, fix=_BY_HAND, waivable=False)
    elif containerd.download_error:
        message = f"the tarball of containerd {wanted} is not available: {containerd.download_error}"
        fix = "check the version, or name a mirror in the setting containerdUrl or in /etc/upgrade-cp/containerd"
        yield Finding(Level.BLOCKER, message, fix=fix, waivable=False)
    elif not containerd.offered and not is_exact(wanted):
        why = (
            f"the package lists lack {containerd.package}"
            if containerd.package
            else "containerd was installed from a tarball"
        )
        message = f"{why}, so the newest patch version of {wanted} is not known"
        yield Finding(Level.BLOCKER, message, fix=f"name one: --containerd {wanted}.PATCH", waivable=False)
    elif containerd.package and not containerd.offered:
        message = f"the package lists lack {containerd.package}, so it is not known whether {wanted} is available"
        yield Finding(Level.WARN, message, fix="`kubectl upgrade-cp prepare PLAN` queries the repositories")
    elif containerd.package and not any(f"{version}.".startswith(f"{wanted}.") for version in containerd.offered):
        message = f"the package lists have no {containerd.package} {wanted}, only {some_of(containerd.offered, 8)}"
        fix = (
            "choose one of those, or refresh the lists if they are outdated. If the distribution has no such version, "
            "publish the package in your own repository, or switch by hand to Docker's package containerd.io or to "
            "containerd's release tarball"
        )
        yield Finding(Level.BLOCKER, message, fix=fix, waivable=is_exact(wanted))


@Check(
    levels=(Level.BLOCKER, Level.WARN, Level.INFO),
    reads=("nodes",),
    on_nodes=("host", "containerd"),
    only_if=("planning",),
    partly_mandatory=True,
)
@merge_nodes
def containerd_removals(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """Nodes with containerd 1.x use nothing that containerd 2 has removed.

    containerd 2 ignores TLS settings in `registry.configs`, and has neither the v1 runtimes, aufs nor CRI v1alpha2. It
    cannot pull Schema 1 images, so a drained pod with such an image may not start on another node
    (https://github.com/containerd/containerd/blob/main/docs/containerd-2.0.md). The findings block only a plan that
    installs containerd 2.
    """
    moves = context.containerd.startswith("2.")
    for node, containerd in containerd_nodes(facts):
        yield from (replace(finding, node=node.name) for finding in _removals(containerd, moves=moves))


def _removals(containerd: Containerd, *, moves: bool) -> Iterator[Finding]:
    level = Level.BLOCKER if moves else Level.WARN
    for setting in containerd.removed:
        yield Finding(level, setting.problem, fix=setting.fix, waivable=not moves)
    for image in containerd.schema1_images:
        message = f"a container uses the Schema 1 image {image}, which containerd 2 cannot pull"
        yield Finding(level, message, fix="rebuild the image, or push it again with a current client")
    if containerd.v1alpha2_used:
        message = f"a client used CRI v1alpha2 on {containerd.v1alpha2_used}, which containerd 2 has removed"
        yield Finding(Level.WARN, message, fix="update the monitoring and security tools that use containerd's socket")
    if moves:
        for what in containerd.unread:
            yield Finding(Level.INFO, f"containerd {containerd.version} does not report {what}")


@Check(
    levels=(Level.BLOCKER, Level.WARN, Level.INFO),
    reads=("nodes", "machines"),
    on_nodes=("host", "containerd"),
    only_if=("planning", "containerd"),
    all_nodes=True,
)
@merge_nodes
def containerd_change(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """The new containerd works with the other software on each node.

    Reports what the trial cannot show: new defaults, Docker on the same daemon, and nodes that the plan does not
    change. NVIDIA's container toolkit writes a drop-in after each boot that makes early releases of containerd 2.3 exit
    (https://github.com/NVIDIA/aicr/issues/1688), and makes 2.0 to 2.2 ignore the image settings in a version 2
    config.toml. containerd 2.2.0 to 2.2.2 cannot start images whose /etc/passwd or /etc/group is an absolute symlink
    (https://github.com/containerd/containerd/issues/12683).
    """
    if not is_exact(context.containerd):
        return
    wanted = Version.parse(context.containerd)
    with_docker = {node.name for node, containerd in containerd_nodes(facts) if containerd.docker}
    # A drain can move a pod to any node.
    linked = sorted(
        {image for _, containerd in containerd_nodes(facts) for image in containerd.images_with_linked_users}
    )

    def findings(node: NodeObject) -> Iterator[Finding]:
        running = containerd_version(node.runtime)
        if running is None:
            yield Finding(Level.INFO, f"the container runtime is {node.runtime}, which the plan does not change")
        elif not node.control_plane and node.name in facts.machines.owners:
            yield Finding(Level.INFO, "containerd is not changed on a Machine", fix="update the machine image")
        elif running != wanted.bare and node.name not in context.left_out:
            yield from _effects(node, Version.parse(running), wanted)
            if wanted.bare in _FAIL_ON_LINKED_USERS and running not in _FAIL_ON_LINKED_USERS:
                yield _linked_users_defect(wanted, linked)
            if node.name in with_docker:
                fix = f"make sure that your version of Docker supports containerd {wanted.bare}"
                yield Finding(Level.WARN, "Docker is running, and usually shares this containerd", fix=fix)

    yield from (replace(finding, node=node.name) for node in facts.linux for finding in findings(node))


def _effects(node: NodeObject, running: Version, wanted: Version) -> Iterator[Finding]:
    message = f"containerd changes from {running.bare} to {wanted.bare}"
    if running.major < wanted.major:
        message += (
            "; by default, containerd 2 enables NRI and CDI, lets pods use ping and ports below 1024 without "
            "privileges, and blocks io_uring in the RuntimeDefault seccomp profile"
        )
    yield Finding(Level.INFO, message, fix="if kubespray, KubeOne or another tool installs it, set this version there")
    if wanted.minors_above(running) > 1 and (running.line, wanted.line) not in _SUPPORTED_JUMPS:
        message = f"containerd's maintainers do not test upgrades from {running.line} directly to {wanted.line}"
        yield Finding(Level.WARN, message, fix="try it on a test cluster first, or go one minor version at a time")
    if node.labels.get(_GPU_TOOLKIT) == "true":
        yield from _gpu_toolkit_conflicts(running, wanted)


def _config_format(version: Version) -> int:
    """The `version` in the output of `containerd config dump`, which NVIDIA's toolkit copies to its drop-in."""
    if version < Version(2, 0, 0):
        return 2
    if version < Version(2, 3, 0):
        return 3
    return 4


def _gpu_toolkit_conflicts(running: Version, wanted: Version) -> Iterator[Finding]:
    when = "when NVIDIA's GPU Operator writes its configuration"
    if Version(2, 3, 0) <= wanted < Version(2, 3, 8):
        yield Finding(Level.BLOCKER, f"containerd {wanted.bare} may exit {when}", fix="use containerd 2.3.8 or later")
    elif Version(2, 0, 0) <= wanted < Version(2, 3, 0) and _config_format(running) != _config_format(wanted):
        message = f"containerd {wanted.bare} loses the mirrors and the pause image of a version 2 config.toml {when}"
        fix = (
            "use containerd 2.3.8 or later; or set RUNTIME_CONFIG_SOURCE=file in toolkit.env of the ClusterPolicy, "
            "and waive this check"
        )
        yield Finding(Level.BLOCKER, message, fix=fix)
    if _config_format(wanted) < _config_format(running):
        message = f"containerd {wanted.bare} cannot read a drop-in that NVIDIA's GPU Operator wrote for {running.bare}"
        fix = "delete /etc/containerd/conf.d/99-nvidia.toml just before you apply, without restarting containerd"
        yield Finding(Level.WARN, message, fix=fix)


def _linked_users_defect(wanted: Version, images: Sequence[str]) -> Finding:
    message = f"containerd {wanted.bare} cannot start images whose /etc/passwd or /etc/group is an absolute symlink"
    fix = "use containerd 2.2.3 or later, or rebuild such images with relative symlinks"
    if images:
        return Finding(Level.BLOCKER, f"{message}: {some_of(images)}", fix=fix)
    return Finding(Level.WARN, f"{message}, as is common with Nix; none was found in running containers", fix=fix)
