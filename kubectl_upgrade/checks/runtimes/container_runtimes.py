"""Checks of container runtimes, and of the sockets at which kubeadm looks for them."""

import re
from collections.abc import Iterator, Sequence

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, finding_on, first_kubeadm_minor
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.facts import Facts, HostFacts, Kubeadm
from kubectl_upgrade.model.host.configuration import KubeletSettings
from kubectl_upgrade.model.host.containerd import SUGGESTED_PLAN, containerd_version, is_exact
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.rules import rules_between, rules_for, rules_up_to
from kubectl_upgrade.rules.rule_types import CriDockerdRule, RecommendedContainerd, Rules

_ANNOTATION = "kubeadm.alpha.kubernetes.io/cri-socket"
# Up to this minor kubeadm reads the annotation, or /var/lib/kubelet/instance-config.yaml if its feature gate is on, as
# it is by default since v1.34. v1.35 finds the socket itself (getNodeRegistration in
# cmd/kubeadm/app/util/config/cluster.go).
_NEEDED_UP_TO = 34
_GATE, _GATE_ON_SINCE = "NodeLocalCRISocket", 34
_DEFAULTS = {
    "containerd": "unix:///run/containerd/containerd.sock",
    "cri-o": "unix:///run/crio/crio.sock",
    "docker": "unix:///run/cri-dockerd.sock",
}


@Check(levels=(Level.BLOCKER,), reads=("kubeadm_config", "nodes", "machines"), on_nodes=("kubeadm", "kubelet_settings"))
def cri_socket(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """Every Node names its container runtime's socket where kubeadm looks for it.

    A Node that was deleted and has registered again lacks kubeadm's annotations, and kubeadm up to v1.34 stops
    there, when the node is already drained. After a change of the container runtime the annotation may name the old
    socket, through which kubeadm cannot pull images (https://github.com/kubernetes/kubeadm/issues/2597).
    """
    first = first_kubeadm_minor(facts, context)
    # a rollback annotates Nodes again, from the file to which a later kubeadm has moved the socket
    from_file = (
        context.rollback or first >= _GATE_ON_SINCE or any(_GATE in given.gates for given in facts.kubeadm_config.given)
    )
    for node in facts.linux:
        if node.name in context.left_out or (not node.control_plane and node.name in facts.machines.owners):
            continue
        if context.rollback and node.control_plane:
            continue  # kubeadm does not run there
        host = facts.host_of(node.name)
        if from_file and _has_file(node, host):
            continue
        settings = host.kubelet_settings
        yield from _wrong_socket(node, settings.runtime if isinstance(settings, KubeletSettings) else "", first)


def _has_file(node: NodeObject, host: HostFacts) -> bool:
    """Whether kubeadm finds the socket on the node itself. v1.34 writes this file when it joins or upgrades a node, and
    then ignores the annotation. It does so before the kubelet is replaced.
    """
    if isinstance(host.kubeadm, Kubeadm):
        return host.kubeadm.instance_config
    return node.kubelet.minor >= _GATE_ON_SINCE


def _wrong_socket(node: NodeObject, used: str, first: int) -> Iterator[Finding]:
    """Report a missing or wrong cri-socket annotation.

    `used` is the kubelet's socket, or empty if that is unknown. `first` is the minor version of the plan's first
    kubeadm.
    """
    annotated = node.annotations.get(_ANNOTATION)
    if annotated is None:
        if first <= _NEEDED_UP_TO:
            socket = used or _DEFAULTS.get(node.runtime.partition("://")[0], "unix://SOCKET")
            message = f"its Node lacks the annotation {_ANNOTATION}, without which kubeadm v1.{first} stops"
            fix = f"kubectl annotate node {node.name} {_ANNOTATION}={socket}"
            yield Finding(Level.BLOCKER, message, node.name, fix)
    elif node.control_plane and used and _path(annotated) != _path(used):
        yield Finding(
            Level.BLOCKER,
            f"its Node's annotation {_ANNOTATION} is {annotated}, its kubelet uses {used}: kubeadm would ask the wrong "
            "runtime for its images",
            node.name,
            f"kubectl annotate --overwrite node {node.name} {_ANNOTATION}={used}; waive this if both paths are the "
            "same socket",
        )


def _path(socket: str) -> str:
    """Without the scheme, and with /run for /var/run, which is a link to it."""
    return socket.removeprefix("unix://").replace("/var/run/", "/run/", 1)


@Check(levels=(Level.BLOCKER, Level.WARN, Level.INFO), reads=("kubeadm_config", "nodes"))
def container_runtime(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """The nodes' container runtimes support the target version.

    Only `--containerd` changes the container runtime. containerd 1.x cannot report its cgroup driver to the kubelet,
    which a later Kubernetes minor requires. It gets a warning, and blocks an upgrade to a minor that is known to refuse
    it. Other findings are only informational: containerd's maintainers recommend the versions that they test, and
    others work too. The check add-ons covers CRI-O.

    With Docker Engine and cri-dockerd, v1.36 breaks `kubectl exec`, `attach` and `cp` while every pod stays Ready
    (https://github.com/Mirantis/cri-dockerd/issues/569). That blocks, unless kubeadm-config turns off the API server's
    feature gate ExtendWebSocketsToKubelet. It blocks again at v1.38, which locks the gate. A Node does not report the
    version of cri-dockerd, so waive the check if yours has a fix.
    """
    rules = rules_for(context.target)
    if rules is not None and context.target.line != facts.kubeadm_config.kubernetes_version.line:
        yield from runtime_findings(facts.linux, rules, context.containerd)
    if not context.rollback and not context.same_version:
        for earlier in rules_up_to(context.target):
            if earlier.cri_dockerd:
                yield from _cri_dockerd(facts, context.target, earlier.cri_dockerd, Version.parse(f"{earlier.minor}.0"))


def _cri_dockerd(facts: Facts, target: Version, rule: CriDockerdRule, since: Version) -> Iterator[Finding]:
    """Report the nodes with cri-dockerd on which the upgrade breaks `kubectl exec`.

    Only an upgrade that turns the feature on, or that locks its gate, changes anything for a node.
    """
    config = facts.kubeadm_config
    is_off = any(given.component == "kube-apiserver" and rule.gate in given.off for given in config.given)
    locking = (
        rules for rules in rules_between(since, target) if any(it.gate == rule.gate for it in rules.locked_gates)
    )
    locked = next((Version.parse(f"{rules.minor}.0") for rules in locking), None)
    if is_off and locked is None:
        return
    docker = (node for node in facts.linux if node.runtime.startswith("docker://"))
    names = [node.name for node in docker if min(node.kubelet, config.kubernetes_version) < (locked or since)]
    if not names:
        return
    message = (
        f"with cri-dockerd up to at least {rule.last_affected.bare}, `kubectl exec`, `attach` and `cp` fail in "
        f"{target.line}"
    )
    fix = "move these nodes to containerd or CRI-O first, or waive this check if your cri-dockerd has a fix"
    set_gate = (
        f"add {rule.gate}=false to feature-gates in apiServer.extraArgs (kubectl -n kube-system edit cm kubeadm-config)"
    )
    if locked:
        message += f", and {locked.line} no longer accepts the workaround, the feature gate {rule.gate}=false"
    elif config.kubernetes_version < since:
        fix += (
            f". To keep cri-dockerd, waive it too; after the upgrade, because {config.kubernetes_version.line} refuses "
            f"the gate, {set_gate} and roll that out with `plan --reconfigure`"
        )
    else:
        fix += f". To keep cri-dockerd, first {set_gate} and roll that out with `plan --reconfigure`"
    yield finding_on(names, Level.BLOCKER, message, f"{fix}; {rule.source}")


def runtime_findings(nodes: Sequence[NodeObject], rules: Rules, planned: str) -> Iterator[Finding]:
    """Judge the nodes' runtimes by the rules of one minor. `planned`: the containerd that the plan installs, if any."""
    runtimes: dict[str, list[str]] = {}
    for node in nodes:
        # a new kubelet may start before the same plan replaces containerd
        changes = is_exact(planned) and containerd_version(node.runtime) and not _refusal(node.runtime, rules)
        runtimes.setdefault(f"containerd://{planned}" if changes else node.runtime, []).append(node.name)
    for runtime, names in runtimes.items():
        if problem := _refusal(runtime, rules) or _unsuitable(runtime, rules):
            yield finding_on(names, *problem)


def _refusal(runtime: str, rules: Rules) -> tuple[Level, str, str] | None:
    """The level, message and fix if this minor's kubelet does not start with the runtime; otherwise None."""
    running, refused = containerd_version(runtime), rules.containerd.refused
    if running is None or refused is None or Version.parse(running) >= refused.below:
        return None
    message = f"kubelet v{rules.minor} does not start with containerd {running}; it needs {refused.below.bare} or later"
    return Level.BLOCKER, message, f"replace it in a separate plan first: `{SUGGESTED_PLAN}`; {refused.source}"


def _unsuitable(runtime: str, rules: Rules) -> tuple[Level, str, str] | None:
    """Level, message and fix; None when the runtime is fine."""
    running = containerd_version(runtime)
    if running is None:
        # there are no rules for other runtimes
        known = re.match(r"(?!containerd:)[a-z0-9-]+://", runtime)
        return None if known else (Level.INFO, f"unknown container runtime: the Node reports {runtime!r}", "")
    version = Version.parse(running)
    losing, recommended = rules.containerd.losing, rules.containerd.recommended
    if losing and version < losing.below:
        message = f"containerd {version.bare} works with v{rules.minor}; a later minor will need {losing.below.bare}"
        return Level.WARN, message, f"move to it before that, with `{SUGGESTED_PLAN}`; {losing.source}"
    if recommended and not _recommended(version, recommended):
        wanted = ", ".join(f"{line.minimum.bare}+" for line in recommended.lines)
        message = f"containerd {version.bare} is not a recommended version for v{rules.minor}"
        reasons = "".join(
            f": {line.why}" for line in recommended.lines if line.why and line.minimum.line == version.line
        )
        return Level.INFO, message + reasons, f"use {wanted}, with `plan --containerd VERSION`; {recommended.source}"
    return None


def _recommended(version: Version, rule: RecommendedContainerd) -> bool:
    if version.minors_above(rule.lines[0].minimum) > 0:
        return True  # newer than the recommendation itself
    return any(version.line == line.minimum.line and version >= line.minimum for line in rule.lines)
