"""Checks of static pod manifests, and of the files that they need."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, diff_of, finding_on
from kubectl_upgrade.checks.manifest_edits import manifest_edits
from kubectl_upgrade.model.configuration import ComponentFlags, Difference, Rendered
from kubectl_upgrade.model.facts import Facts, HostFacts, Kubeadm, ManifestFiles
from kubectl_upgrade.model.kubeadm_config import SECTIONS, KubeadmConfig
from kubectl_upgrade.model.names import CONTROL_PLANE_COMPONENTS, MANIFESTS_FOLDER
from kubectl_upgrade.model.nodes import NodeObject
from kubectl_upgrade.model.unknown import NOT_ASKED, Unknown
from kubectl_upgrade.model.versions import Version

_GATE = "PreventStaticPodAPIReferences"
_REFUSED_SINCE, _GATE_REMOVED = 34, 37
_KUBEADMS = frozenset({"etcd", *CONTROL_PLANE_COMPONENTS})


@Check(levels=(Level.BLOCKER, Level.WARN, Level.INFO), reads=("nodes", "configured"), on_nodes=("manifests", "flags"))
def stray_manifests(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """The kubelet's folder of static pods holds no copy of a manifest of kubeadm's.

    The kubelet reads every file in that folder whose name does not begin with a dot, so it may run the pod of
    kube-apiserver.yaml.bak (https://github.com/kubernetes/kubernetes/issues/136962). kubeadm then waits five minutes
    for a pod that never changes. Since v1.34 kubelets refuse static pods that mount a ConfigMap, such as that of a
    virtual IP: the address is gone once the kubelet is restarted (HasAPIObjectReference in pkg/api/pod/util.go). The
    new kubelet may restart other static pods, and one with imagePullPolicy: Always then depends on its registry.
    """
    strangers: dict[str, list[str]] = {}
    for node in facts.control_planes:
        host = facts.hosts.get(node.name)
        if not isinstance(host, HostFacts) or not isinstance(host.manifests, ManifestFiles):
            continue  # without its manifests no plan is made
        others = host.manifests.others
        refused = {} if _allowed(facts, host, context) else host.manifests.refers
        yield from _refused(node, refused, context)
        yield from _copies(others, node.name)
        for file in host.manifests.always_pull:
            yield Finding(
                Level.WARN,
                f"the static pod in {MANIFESTS_FOLDER}/{file} has imagePullPolicy: Always; the upgrade may restart it, "
                "and it cannot start while its registry is unavailable",
                node=node.name,
                fix="set imagePullPolicy: IfNotPresent there, on one node at a time",
            )
        for file in sorted(others.keys() - _copied(others).keys() - refused.keys()):
            if others[file]:
                strangers.setdefault(file, []).append(node.name)
    if strangers:
        listed = "; ".join(f"{file} ({', '.join(nodes)})" for file, nodes in sorted(strangers.items()))
        yield Finding(Level.INFO, f"static pods that are not kubeadm's stay as they are: {listed}")


def _allowed(facts: Facts, host: HostFacts, context: CheckContext) -> bool:
    """Whether the target's kubelet accepts such pods, because of its version or of a feature gate."""
    given = [*facts.configured.values(), *(() if isinstance(host.flags, Unknown) else host.flags)]
    told = any(isinstance(one, ComponentFlags) and one.component == "kubelet" and _GATE in one.gates for one in given)
    return context.target.minor < _REFUSED_SINCE or (told and context.target.minor < _GATE_REMOVED)


def _refused(node: NodeObject, refers: Mapping[str, str], context: CheckContext) -> Iterator[Finding]:
    for file, field in sorted(refers.items()):
        runs = node.kubelet.minor < _REFUSED_SINCE
        what = "would not start it again" if runs else "does not run it"
        yield Finding(
            Level.BLOCKER if runs else Level.WARN,
            f"the static pod in {MANIFESTS_FOLDER}/{file} names an object of the API ({field}): "
            f"kubelet {context.target.line} {what}",
            node=node.name,
            fix="give it what it needs from files of the node (hostPath), or run it as a DaemonSet",
        )


def _copies(others: Mapping[str, str], node: str) -> Iterator[Finding]:
    for file, pod in sorted(_copied(others).items()):
        yield Finding(
            Level.BLOCKER if pod in _KUBEADMS else Level.WARN,
            f"{MANIFESTS_FOLDER}/{file} is a second manifest of the static pod {pod}: which of them runs is chance",
            node=node,
            fix="move it out of that folder",
        )
    for file in sorted(file for file, pod in others.items() if not pod and file not in _copied(others)):
        yield Finding(
            Level.WARN,
            f"{MANIFESTS_FOLDER}/{file} names no pod: the kubelet tries to run it all the same",
            node=node,
            fix="move it out of that folder",
        )


def _copied(others: Mapping[str, str]) -> dict[str, str]:
    """File → the static pod of which it is a copy, by the pod's name in it or else by the file's name."""
    pods = list(others.values())
    found = {file: pod for file, pod in others.items() if pod in _KUBEADMS or (pod and pods.count(pod) > 1)}
    for file, pod in others.items():
        copied = next((name for name in _KUBEADMS if not pod and file.startswith(f"{name}.")), None)
        if copied:
            found[file] = copied
    return found


_EDIT = "kubectl -n kube-system edit cm kubeadm-config"


@Check(
    levels=(Level.BLOCKER, Level.WARN, Level.INFO),
    reads=("kubeadm_config", "nodes"),
    on_nodes=("rendered", "flags"),
    only_upgrades=True,
)
def manifests_as_rendered(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """An upgrade loses no manual edit of a static pod manifest.

    Someone added `--audit-log-path` to kube-apiserver.yaml years ago. `kubeadm upgrade` regenerates the manifest from
    kubeadm-config and its patches, and audit logging stops without an error
    (https://kubernetes.io/docs/tasks/administer-cluster/kubeadm/kubeadm-reconfigure/). So kubeadm renders the manifests
    of the running version in a dry run. A plan keeps the differences (`keep-settings`), except for images, settings
    that kubeadm-config or a newer patch sets explicitly, and flags with which the target would not start. Values that
    may be secrets are not shown. If the manifests cannot be compared, the check blocks.
    """
    alike = defaultdict[Finding, list[str]](list)
    for node in facts.control_planes:
        host = facts.hosts.get(node.name)
        if not isinstance(host, HostFacts) or host.rendered == NOT_ASKED:
            continue  # nodes-reachable reports it, or `apply` runs: it accepts only the compared manifests
        for finding in _manifest_findings(facts, host, context.target):
            alike[finding].append(node.name)
    for one, nodes in alike.items():
        yield finding_on(nodes, one.level, one.message, one.fix, one.diff)


def _manifest_findings(facts: Facts, host: HostFacts, target: Version) -> Iterator[Finding]:
    rendered = host.rendered
    if isinstance(rendered, Unknown) or rendered.skipped:
        why = rendered.reason if isinstance(rendered, Unknown) else rendered.skipped
        message = f"manual edits of static pod manifests would be lost unnoticed, as kubeadm cannot render them: {why}"
        yield Finding(Level.BLOCKER, message, fix="fix that and plan again, or compare them yourself and waive this")
        return
    for component, kept, overwritten in manifest_edits(facts, host, target):
        if kept:
            yield Finding(
                Level.INFO,
                f"{component}.yaml differs from what kubeadm would write; the plan keeps these settings as they are",
                fix=f"to give them to new control planes too, add them to {SECTIONS[component]}: {_EDIT}",
                diff=diff_of(kept),
            )
        if overwritten:
            yield Finding(
                Level.WARN,
                f"the upgrade overwrites these settings in {component}.yaml",
                fix=_how_to_keep(component, overwritten, facts.kubeadm_config, rendered),
                diff=diff_of(overwritten),
            )


def _how_to_keep(component: str, differences: Sequence[Difference], config: KubeadmConfig, rendered: Rendered) -> str:
    """kubeadm-config applies to all control planes, so one node's value does not belong there."""
    if not rendered.same_minor:
        return (
            f"some may be changes of kubeadm {rendered.kubeadm} itself; to keep the others, install kubeadm "
            f"{rendered.manifests or rendered.cluster} on the node and plan again"
        )
    section = SECTIONS[component]
    given = {f"--{flag}" for one in config.given if one.component == component for flag in one.flags}
    shared = [one.what for one in differences if one.what in given and one.now is not None]
    fixes = []
    if shared:
        fixes.append(
            f"{section}.extraArgs in kubeadm-config gives every control plane the same {', '.join(shared)}: remove it "
            "there to keep each node's own value"
        )
    if len(shared) < len(differences):
        fixes.append(f"put what you want to keep into kubeadm-config ({_EDIT}: {section}) or /etc/kubernetes/patches")
    return "; ".join(fixes)


# with another value of these, the API server does not find or cannot read what etcd stores
_OF_STORED_DATA = frozenset({"encryption-provider-config", "etcd-prefix"})


@Check(
    levels=(Level.BLOCKER,),
    reads=("kubeadm_config", "nodes"),
    on_nodes=("flags", "rendered"),
    only_upgrades=True,
    reconfigures=True,
)
def stored_data_readable(facts: Facts, _: CheckContext) -> Iterator[Finding]:
    """The new API servers can read what etcd stores.

    Somebody turned on the encryption of Secrets in kube-apiserver.yaml alone. `kubeadm upgrade` regenerates that file,
    without --encryption-provider-config (https://github.com/kubernetes/kubeadm/issues/2867), and the new API server can
    read no encrypted Secret. A plan would keep the flag like any manual edit, but one deleted line in the plan, or a
    control plane that joins later, would lose it.
    """
    alike: dict[str, list[str]] = {}
    for node in facts.control_planes:
        host = facts.hosts.get(node.name)
        if isinstance(host, HostFacts):  # nodes-reachable reports the others
            lost = ", ".join(f"--{flag}" for flag in sorted(_lost_of_stored_data(facts.kubeadm_config, host)))
            if lost:
                alike.setdefault(lost, []).append(node.name)
    for lost, names in alike.items():
        yield finding_on(
            names,
            Level.BLOCKER,
            f"kubeadm-config does not say {lost} as kube-apiserver.yaml does: an API server that kubeadm configures "
            "from it could not read what etcd stores",
            f"write it there, into apiServer.extraArgs, and its files into apiServer.extraVolumes: {_EDIT}",
        )


def _lost_of_stored_data(config: KubeadmConfig, host: HostFacts) -> set[str]:
    """Flags that the manifest has, and that kubeadm would write with another value or not at all."""
    on_node = () if isinstance(host.flags, Unknown) else host.flags
    given = [one for one in (*config.given, *on_node) if one.component == "kube-apiserver"]
    here = {flag for one in given if one.place.startswith(MANIFESTS_FOLDER) for flag in one.flags}
    kept = {flag for one in given if not one.place.startswith(MANIFESTS_FOLDER) for flag in one.flags}
    differences = () if isinstance(host.rendered, Unknown) else host.rendered.differences.get("kube-apiserver", ())
    changed = {one.what.removeprefix("--") for one in differences if one.now is not None}
    return ((here - kept) | changed) & _OF_STORED_DATA


@Check(
    levels=(Level.BLOCKER, Level.WARN),
    reads=("kubeadm_config", "nodes"),
    on_nodes=("kubeadm", "rendered", "configured_paths"),
    only_upgrades=True,
    reconfigures=True,
)
def configured_paths(facts: Facts, _: CheckContext) -> Iterator[Finding]:
    """Control planes have the files and folders that kubeadm-config names.

    Somebody moved etcd's data to another disk and changed only etcd.yaml. kubeadm rewrites that file from
    kubeadm-config, and etcd starts with an old or empty database (https://github.com/kubernetes/kubeadm/issues/3044).
    Or kubeadm-config names a client certificate for an external etcd that only one control plane has, and the other API
    servers do not start (https://github.com/kubernetes-sigs/kubespray/issues/11500).
    """
    for node in facts.control_planes:
        host = facts.hosts.get(node.name)
        if not isinstance(host, HostFacts) or host.configured_paths == NOT_ASKED:
            continue  # nodes-reachable reports it, or only a plan asks
        found = host.configured_paths
        if isinstance(found, Unknown):
            message = f"could not check for the files that kubeadm-config names: {found.reason}"
            yield Finding(Level.WARN, message, node.name, "fix that, then plan again")
            continue
        if found.etcd_data and not _patched(host, "etcd"):
            yield Finding(
                _level(host),
                f"etcd's data is in {found.etcd_data}, but kubeadm-config says {facts.kubeadm_config.etcd_data}: "
                "kubeadm would start etcd with another database",
                node.name,
                f"if every control plane has it there, set etcd.local.dataDir to {found.etcd_data}: {_EDIT}; "
                "otherwise add a patch for etcd to /etc/kubernetes/patches on this node",
            )
        if found.missing and not _patched(host, "kube-apiserver"):
            yield Finding(
                _level(host),
                f"kubeadm-config names files that are missing here: {', '.join(found.missing)}; what needs them "
                "would not start",
                node.name,
                f"create them, under the same names on every control plane, or correct kubeadm-config: {_EDIT}",
            )


def _patched(host: HostFacts, component: str) -> bool:
    """Whether patches on this node override kubeadm-config: kubeadm would then write the manifest as it is now."""
    rendered = host.rendered
    return not isinstance(rendered, Unknown) and rendered.comparable and not rendered.differences.get(component)


def _level(host: HostFacts) -> Level:
    """Only a warning if there are patches and kubeadm could not be asked what it would write: they may set the right
    path.
    """
    patches = isinstance(host.kubeadm, Kubeadm) and host.kubeadm.patches != "none"
    asked = not isinstance(host.rendered, Unknown) and host.rendered.comparable
    return Level.WARN if patches and not asked else Level.BLOCKER
