"""Checks of versions: whether the target can be reached, and whether components satisfy the version skew policy."""

from collections.abc import Iterator, Mapping

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level
from kubectl_upgrade.model.cluster.kubeadm_config import behaves_as
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.names import CONTROL_PLANE_COMPONENTS
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import (
    APISERVERS_MAY_DIFFER,
    CONTROLLER_MAY_LAG,
    KUBE_PROXY_MAY_LAG,
    KUBELET_MAY_LAG,
    Version,
    image_version,
    lag_problem,
    next_stop,
)
from kubectl_upgrade.rules import known_minors, oldest_supported, rules_for

_KUBEADM_GUIDE = "https://kubernetes.io/docs/tasks/administer-cluster/kubeadm/kubeadm-upgrade/"
_REPOSITORY_GUIDE = "https://kubernetes.io/blog/2023/08/15/pkgs-k8s-io-introduction/"
_OLDEST_WITH_PACKAGES = Version(1, 24, 0)


def too_old(current: Version) -> Finding | None:
    """The blocker for a cluster whose next minor is older than all that have rules; None for any other cluster."""
    oldest = oldest_supported()
    if oldest.minors_above(current) <= 0:
        return None
    following = current.next_minor
    hops = f", one minor version at a time and starting with {following.line}" if following < oldest else ""
    fix = (
        f"upgrade it to {oldest.line} with `kubeadm upgrade`{hops} ({_KUBEADM_GUIDE}), then plan again. Nodes that "
        f"still use the retired apt.kubernetes.io or yum.kubernetes.io must move to pkgs.k8s.io ({_REPOSITORY_GUIDE})"
    )
    if following < _OLDEST_WITH_PACKAGES:
        fix += f", which starts at {_OLDEST_WITH_PACKAGES.line}; for earlier versions, use the binaries from dl.k8s.io"
    message = f"the cluster is at {current}, which is too old: upgrade-cp upgrades clusters at {oldest.line} or later"
    return Finding(Level.BLOCKER, message, fix=fix)


@Check(levels=(Level.BLOCKER,), reads=("kubeadm_config",), mandatory=True, blocks_only_before_start=False)
def known_minor(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """The target minor version is supported by this version of upgrade-cp.

    Every minor version removes flags, feature gates and APIs, and only a release of this tool that knows them can check
    a cluster for them. Patch upgrades within the running minor version are always allowed.
    """
    if context.target.line == facts.kubeadm_config.kubernetes_version.line or rules_for(context.target) is not None:
        return
    newer = "install a newer kubectl upgrade-cp, or " if context.target.minors_above(oldest_supported()) > 0 else ""
    known = ", ".join(known_minors())
    yield too_old(facts.kubeadm_config.kubernetes_version) or Finding(
        Level.BLOCKER,
        f"{context.target.line} is unknown to this version of upgrade-cp; known minor versions: {known}",
        fix=f"{newer}choose a known minor version",
    )


@Check(levels=(Level.BLOCKER, Level.WARN), only_upgrades=True)
def known_bad_patch(_: Facts, context: CheckContext) -> Iterator[Finding]:
    """Neither the target nor an intermediate version is a patch release with a known serious bug.

    For example, kubeadm v1.35.0 fails at the end of an upgrade if kubeadm-flags.env contains no flags. Its first run
    leaves the file in that state, so an interrupted upgrade can never be completed
    (https://github.com/kubernetes/kubeadm/issues/3279).
    """
    for version in context.versions:
        rules = rules_for(version)
        if not rules:
            continue
        for bad in rules.bad_patches:
            if bad.version == version:
                level = Level.WARN if bad.found_by_trial else Level.BLOCKER
                yield Finding(level, f"{version} has a known defect: {bad.why}", fix=f"{bad.fix}; {bad.source}")


@Check(
    levels=(Level.BLOCKER,),
    reads=("kubeadm_config", "static_pods"),
    mandatory=True,
    blocks_only_before_start=False,
    only_upgrades=True,
)
def upgrade_path(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """The target is not older than the cluster, and every intermediate minor version is supported.

    Kubernetes does not support downgrades, and an unknown intermediate minor version could stop an upgrade halfway.
    """
    current = facts.kubeadm_config.kubernetes_version
    if context.target < current:
        yield Finding(
            Level.BLOCKER,
            f"the cluster is at {current}; a downgrade to {context.target} is not supported by Kubernetes",
            fix=f"choose a target of at least {current}",
        )
    between = list(_between(facts.effective_version, context.target))
    if between and (finding := too_old(facts.effective_version)):
        if rules_for(context.target) is not None or context.target.line == current.line:  # or known-minor reports it
            yield finding
        return
    for line in between:
        if rules_for(Version.parse(f"{line}.0")) is None:
            yield Finding(
                Level.BLOCKER,
                f"the upgrade to {context.target} passes through {line}, which is unknown to this version of "
                f"upgrade-cp; known minor versions: {', '.join(known_minors())}",
                fix="install a newer kubectl upgrade-cp, or choose a known minor version",
            )


def _between(current: Version, target: Version) -> Iterator[str]:
    """The intermediate minor versions, none of which kubeadm can skip."""
    if current.major == target.major:
        yield from (f"v{current.major}.{minor}" for minor in range(current.minor + 1, target.minor))


@Check(
    levels=(Level.BLOCKER,),
    reads=("nodes", "static_pods"),
    mandatory=True,
    blocks_only_before_start=False,
    only_upgrades=True,
)
def versions_at_most_target(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """Nothing in the cluster is newer than the target.

    A newer component would be downgraded, which Kubernetes does not support.
    """
    components = [(node.name, "kubelet", node.kubelet) for node in facts.nodes]
    for pod in facts.static_pods:
        version = image_version(pod.image)
        if pod.component in CONTROL_PLANE_COMPONENTS and version is not None:
            components.append((pod.node, pod.component, version))
    for name, component, version in components:
        if version > context.target:
            yield Finding(
                Level.BLOCKER,
                f"{component} is at {version}, which is newer than the target {context.target}",
                node=name,
                fix=f"choose a target of at least {version}",
            )


@Check(
    levels=(Level.BLOCKER, Level.WARN),
    reads=("kubeadm_config", "kube_proxy", "nodes", "static_pods"),
    on_nodes=("kubeadm",),
    mandatory=True,
    blocks_only_before_start=False,
    only_upgrades=True,
)
def version_skew(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """All components satisfy the version skew policy, both now and after the next upgrade of the API servers.

    A kubelet that is too old for the new API server stops working with it as soon as that server starts. During a
    partial upgrade the API servers have different versions. No component may then be newer than the oldest API server,
    or too old for the next version.
    """
    apiservers: dict[str, Version] = {}
    for node in facts.control_planes:
        versions = {component: _version(facts, node.name, component) for component in CONTROL_PLANE_COMPONENTS}
        known = {component: v for component, v in versions.items() if not isinstance(v, Unknown)}
        for component, version in versions.items():
            if isinstance(version, Unknown):
                yield Finding(
                    Level.BLOCKER, f"{component}: {version.reason}", node.name, _mirror_pod_fix(component, node.name)
                )
        apiserver = known.pop("kube-apiserver", None)
        if apiserver is not None:
            apiservers[node.name] = apiserver
            yield from _skew_on_node(node.name, known, apiserver)
    yield from _emulating(facts, context)
    if apiservers:
        yield from _skew_in_cluster(facts, context, min(apiservers.values()), max(apiservers.values()))


def _version(facts: Facts, node: str, component: str) -> Version | Unknown:
    """The emulated version, or else the real one: this is what the skew policy uses (https://kep.k8s.io/4330)."""
    pods = [pod for pod in facts.static_pods if pod.node == node and pod.component == component]
    if len(pods) != 1:
        return Unknown(f"expected one mirror pod, but the API shows {len(pods)}")
    version = image_version(pods[0].image)
    if version is None:
        return Unknown(f"the tag of its image {pods[0].image} is not a version")
    return behaves_as(version, pods[0].emulated)


def _mirror_pod_fix(component: str, node: str) -> str:
    """How to repair the mirror pod, which the kubelet creates from the static pod's manifest."""
    return (
        f"on {node}, check that /etc/kubernetes/manifests/{component}.yaml exists and that its image tag is a "
        "version, then run `systemctl restart kubelet` to recreate the mirror pods; if they are still missing, check "
        "`journalctl -u kubelet | grep -i mirror`"
    )


def _emulating(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """An emulated-version that you set in kubeadm-config also applies to the new API servers. One that a run has set is
    removed by that run.
    """
    config = facts.kubeadm_config
    line = config.emulated.get("kube-apiserver", "")
    if line and not config.emulation.short_run_id and context.target.minors_above(behaves_as(context.target, line)):
        message = (
            f"kubeadm-config makes the API servers emulate {line}, so kubelets at {context.target} would be newer "
            "than they are"
        )
        fix = "remove emulated-version from extraArgs first: kubectl -n kube-system edit cm kubeadm-config"
        yield Finding(Level.BLOCKER, message, fix=fix)


def _skew_on_node(node: str, components: Mapping[str, Version], apiserver: Version) -> Iterator[Finding]:
    """kubeadm points kube-controller-manager and kube-scheduler at the API server on their own node."""
    for component, version in components.items():
        problem = lag_problem(component, version, apiserver, CONTROLLER_MAY_LAG)
        if problem:
            yield Finding(Level.BLOCKER, problem, node=node, fix=f"change {component} to {apiserver} first")


_OWN_API_SERVER = "this is safe while that kubelet uses its own node's API server, which has the same version"


def _skew_in_cluster(facts: Facts, context: CheckContext, oldest: Version, newest: Version) -> Iterator[Finding]:
    if newest.minors_above(oldest) > APISERVERS_MAY_DIFFER:
        message = f"the API servers are at {oldest} and {newest}, which is more than one minor version apart"
        fix = (
            f"first upgrade those at {oldest} to {newest.line}, one minor version at a time, with `kubeadm upgrade "
            "node` on each"
        )
        yield Finding(Level.BLOCKER, message, fix=fix)
    components: list[tuple[str | None, str, Version, int]] = [
        (node.name, "kubelet", node.kubelet, KUBELET_MAY_LAG) for node in facts.nodes
    ]
    if not isinstance(facts.kube_proxy, Unknown):
        components.append((None, "kube-proxy", facts.kube_proxy, KUBE_PROXY_MAY_LAG))
    for node_object in facts.nodes:
        on_disk = facts.kubelet_on_disk(node_object)
        if on_disk is not None and on_disk.minors_above(oldest) > 0:
            message = (
                f"the next kubelet restart will start the installed {on_disk}, which is newer than an API server at "
                f"{oldest}"
            )
            fix = "an upgrade or a rollback replaces it; otherwise reinstall the version that the node is running"
            yield Finding(Level.WARN, message, node_object.name, fix)
    # control planes whose kubelet was upgraded together with their API server
    apiservers = {pod.node: image_version(pod.image) for pod in facts.static_pods if pod.component == "kube-apiserver"}
    in_step = {
        control_plane.name
        for control_plane in facts.control_planes
        if apiservers.get(control_plane.name) == control_plane.kubelet
    }
    for node, component, version, may_lag in components:
        if version.minors_above(oldest) > 0:
            message = f"{component} {version} is newer than an API server at {oldest}, until this upgrade is done"
            yield Finding(Level.WARN, message, node=node, fix=_OWN_API_SERVER if node in in_step else "")
        # only the next version matters, because the plan upgrades kubelets before they fall too far behind later ones
        following = max(newest, next_stop(oldest, context.target))
        problem = lag_problem(component, version, max(following, version), may_lag)
        if problem:
            fix = f"first upgrade {component} to within {may_lag} minor versions of {following.line}"
            yield Finding(Level.BLOCKER, problem, node=node, fix=fix)
