"""Checks of static pod manifests, and of the files that they need."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, diff_of, merge_nodes
from kubectl_upgrade.checks.configuration.manifest_edits import manifest_edits
from kubectl_upgrade.decisions.kept_settings import manifest_setting
from kubectl_upgrade.model.cluster.kubeadm_config import SECTIONS, KubeadmConfig
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.facts import Facts, HostFacts, Kubeadm, ManifestFiles
from kubectl_upgrade.model.host.configuration import ComponentFlags, Difference, Rendered
from kubectl_upgrade.model.names import CONTROL_PLANE_COMPONENTS, MANIFESTS_FOLDER
from kubectl_upgrade.model.unknown import NOT_ASKED, Unknown

_GATE = "PreventStaticPodAPIReferences"
# the minor versions since which kubelets refuse static pods that reference API objects, and no longer have the gate
_REFUSED_SINCE, _GATE_REMOVED = 34, 37
_KUBEADM_PODS = frozenset({"etcd", *CONTROL_PLANE_COMPONENTS})


@Check(levels=(Level.BLOCKER, Level.WARN, Level.INFO), reads=("nodes", "configured"), on_nodes=("manifests", "flags"))
def stray_manifests(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """The static pod directory contains no copy of a kubeadm manifest.

    The kubelet reads every file in that directory whose name does not start with a dot, so it may run the pod in
    kube-apiserver.yaml.bak (https://github.com/kubernetes/kubernetes/issues/136962). kubeadm then waits five minutes
    for a pod that never changes. Since v1.34, kubelets also reject static pods that mount a ConfigMap. If such a pod
    provides a virtual IP, the address disappears when the kubelet restarts (HasAPIObjectReference in
    pkg/api/pod/util.go). A kubelet of a new minor version restarts all other static pods too, and one with
    imagePullPolicy: Always then depends on its registry being available.
    """
    other_pods: dict[str, list[str]] = {}
    for node in facts.control_planes:
        host = facts.host_of(node.name)
        if not isinstance(host.manifests, ManifestFiles):
            continue  # no plan can be made without the manifests anyway
        others = host.manifests.others
        refused = {} if _allowed(facts, host, context) else host.manifests.refers
        yield from _refused(node, refused, context)
        yield from _copies(host.manifests, node.name)
        for file in host.manifests.always_pull:
            yield Finding(
                Level.WARN,
                f"the static pod in {MANIFESTS_FOLDER}/{file} has imagePullPolicy: Always; the upgrade may restart it, "
                "and it cannot start while its registry is unavailable",
                node=node.name,
                fix="set imagePullPolicy: IfNotPresent in that file, on one node at a time",
            )
        for file in sorted(others.keys() - _copied(host.manifests).keys() - refused.keys()):
            if others[file] and list(others.values()).count(others[file]) == 1:
                other_pods.setdefault(file, []).append(node.name)
    if other_pods:
        listed = "; ".join(f"{file} ({', '.join(nodes)})" for file, nodes in sorted(other_pods.items()))
        yield Finding(Level.INFO, f"static pods that kubeadm does not manage are not upgraded: {listed}")


def _allowed(facts: Facts, host: HostFacts, context: CheckContext) -> bool:
    """Whether the target kubelet accepts static pods that reference API objects, by version or by feature gate."""
    given = [*facts.configured.values()]
    if not isinstance(host.flags, Unknown):
        given += host.flags
    has_gate = any(
        isinstance(flags, ComponentFlags) and flags.component == "kubelet" and _GATE in flags.gates for flags in given
    )
    return context.target.minor < _REFUSED_SINCE or (has_gate and context.target.minor < _GATE_REMOVED)


def _refused(node: NodeObject, refers: Mapping[str, str], context: CheckContext) -> Iterator[Finding]:
    for file, field in sorted(refers.items()):
        runs = node.kubelet.minor < _REFUSED_SINCE
        what = "would not restart it" if runs else "does not run it"
        yield Finding(
            Level.BLOCKER if runs else Level.WARN,
            f"the static pod in {MANIFESTS_FOLDER}/{file} references an API object ({field}), so kubelet "
            f"{context.target.line} {what}",
            node=node.name,
            fix="mount files from the node instead (hostPath), or run the pod as a DaemonSet",
        )


def _copies(manifests: ManifestFiles, node: str) -> Iterator[Finding]:
    """Report duplicate manifests, and files without a pod name.

    Moving a pod's only manifest stops the pod, so the advice always leaves one in place.
    """
    copied = _copied(manifests)
    for file, pod in sorted(copied.items()):
        yield Finding(
            Level.BLOCKER,
            f"{MANIFESTS_FOLDER}/{file} is a duplicate manifest of the static pod {pod}, and the kubelet may run "
            "either one",
            node=node,
            fix=f"move it out of that directory, and keep {pod}.yaml",
        )
    by_pod = defaultdict[str, list[str]](list)
    for file in sorted(manifests.others.keys() - copied.keys()):
        by_pod[manifests.others[file]].append(file)
    for file in by_pod.pop("", ()):
        yield Finding(
            Level.WARN,
            f"{MANIFESTS_FOLDER}/{file} has no pod name, but the kubelet still tries to run it",
            node=node,
            fix="unless it is the manifest of a pod that you need, move it out of that directory",
        )
    for pod, files in by_pod.items():
        if len(files) > 1:
            yield Finding(
                Level.WARN,
                f"the static pod {pod} has several manifests in {MANIFESTS_FOLDER}, and the kubelet may run any of "
                f"them: {', '.join(files)}",
                node=node,
                fix="keep the one that matches the running pod, and move the others out of that directory",
            )


def _copied(manifests: ManifestFiles) -> dict[str, str]:
    """Map each copy of a kubeadm manifest to its pod, judging by the pod name in it or else by the file name.

    The original must exist: some installers run an external etcd as the static pod `etcd`, from a file of their own.
    """
    return {
        file: original
        for file, pod in manifests.others.items()
        for original in _KUBEADM_PODS & manifests.hashes.keys()
        if pod == original or (not pod and file.startswith(f"{original}."))
    }


_EDIT = "kubectl -n kube-system edit cm kubeadm-config"


@Check(
    levels=(Level.BLOCKER, Level.WARN, Level.INFO),
    reads=("kubeadm_config", "nodes"),
    on_nodes=("rendered", "flags"),
    only_upgrades=True,
)
@merge_nodes
def manifests_as_rendered(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """An upgrade does not lose manual edits of static pod manifests.

    `kubeadm upgrade` regenerates the manifests from kubeadm-config and its patches. If `--audit-log-path` was added to
    kube-apiserver.yaml manually, for example, audit logging stops without an error
    (https://kubernetes.io/docs/tasks/administer-cluster/kubeadm/kubeadm-reconfigure/). This check therefore has kubeadm
    render the manifests of the running version in a dry run, and compares them. A plan keeps the differences
    (`keep-settings`), except for images, settings that kubeadm-config or a newer patch sets explicitly, and flags that
    would keep the target version from starting. If a manifest's value conflicts with the one in kubeadm-config or in a
    patch, the check blocks until you choose one. It also blocks if the manifests cannot be compared. Values that may be
    secrets are not shown.
    """
    if not context.restarts_control_planes:
        return
    for node, host in facts.control_plane_hosts.items():
        if host.rendered == NOT_ASKED:
            continue  # `apply` only accepts the manifests that were compared
        for finding in _manifest_findings(facts, host, context):
            yield replace(finding, node=node, losses=tuple(f"{node}: {loss}" for loss in finding.losses))


def _manifest_findings(facts: Facts, host: HostFacts, context: CheckContext) -> Iterator[Finding]:
    rendered = host.rendered
    if isinstance(rendered, Unknown) or rendered.skipped:
        why = rendered.reason if isinstance(rendered, Unknown) else rendered.skipped
        message = (
            "kubeadm cannot render the static pod manifests for comparison, so manual edits could be lost unnoticed: "
            f"{why}"
        )
        repair = "fix that" if isinstance(rendered, Unknown) else _install_matching_kubeadm(rendered)
        fix = f"{repair} and plan again, or compare the manifests manually and waive this check"
        yield Finding(Level.BLOCKER, message, fix=fix, losses=("uncompared manifests",))
        return
    for component, kept, overwritten, replaced, conflicts in manifest_edits(facts, host, context.target):
        for successor in sorted(set(replaced.values())):
            flags = ", ".join(flag for flag in replaced if replaced[flag] == successor)
            yield Finding(
                Level.WARN,
                f"{successor} has replaced {flags} in {component}.yaml, and cannot be combined with what kubeadm "
                "would write; the plan keeps these settings as they are in the manifest",
                fix=f"make the same change in {SECTIONS[component]}.extraArgs: {_EDIT}",
            )
        if kept:
            yield Finding(
                Level.INFO,
                f"{component}.yaml differs from what kubeadm would write; the plan keeps these settings as they are",
                fix=f"to apply them to new control planes too, {_where_to_add(component, kept)}",
                diff=diff_of(kept),
            )
        if conflicts:
            yield Finding(
                Level.BLOCKER,
                f"{component}.yaml has values that conflict with kubeadm's configuration, and the upgrade would "
                "overwrite them",
                fix=_how_to_choose(component, conflicts, facts.kubeadm_config),
                diff=diff_of(conflicts),
                losses=tuple(manifest_setting(component, edit.what) for edit in conflicts),
            )
        if others := [edit for edit in overwritten if edit not in conflicts]:
            yield Finding(
                Level.WARN,
                f"the upgrade overwrites these settings in {component}.yaml",
                fix=_how_to_keep(component, rendered) + _new_combination(kept, others),
                diff=diff_of(others),
            )


def _install_matching_kubeadm(rendered: Rendered) -> str:
    version = rendered.manifests or rendered.cluster
    if rendered.kubeadm == version:
        return "fix that"
    source = "" if rendered.same_minor else f" (its package is in the {version.line} repository)"
    return f"the node has kubeadm {rendered.kubeadm}, but runs {version}: install kubeadm {version} there{source}"


def _where_to_add(component: str, differences: Sequence[Difference]) -> str:
    """Say where to configure these settings.

    kubeadm-config can set flags and variables, and volumes except etcd's. Anything else needs a patch.
    """
    configurable: tuple[str, ...] = ("--", "env ")
    if component != "etcd":
        configurable += ("volume ", "mount ")
    patched = [
        difference.what
        for difference in differences
        if difference.now is None or not difference.what.startswith(configurable)
    ]
    ways = [f"pass a patch for {', '.join(patched)} to `kubeadm join --patches`"] if patched else []
    if len(patched) < len(differences):
        ways.append(f"add {'the others' if patched else 'them'} to {SECTIONS[component]}: {_EDIT}")
    return ", and ".join(ways)


def _new_combination(kept: Sequence[Difference], overwritten: Sequence[Difference]) -> str:
    """Advice for flags that kubeadm adds to manually added ones: they have not run together yet."""
    manual = [edit.what for edit in kept if edit.what.startswith("--") and edit.later is None]
    added = [edit.what for edit in overwritten if edit.what.startswith("--") and edit.now is None]
    if not manual or not added:
        return ""
    return f"; if {' or '.join(manual)} has replaced {' or '.join(added)}, remove the latter from extraArgs"


def _how_to_keep(component: str, rendered: Rendered) -> str:
    if not rendered.same_minor:
        return (
            f"some of these may be changes made by kubeadm {rendered.kubeadm} itself; to keep the others, install "
            f"kubeadm {rendered.manifests or rendered.cluster} on the node and plan again"
        )
    return (
        f"add the settings that you want to keep to kubeadm-config ({_EDIT}: {SECTIONS[component]}) or "
        "/etc/kubernetes/patches"
    )


def _how_to_choose(component: str, conflicts: Sequence[Difference], config: KubeadmConfig) -> str:
    """Say how to keep either the manifest's values or kubeadm's.

    kubeadm-config applies to all control planes, so one node's value does not belong there.
    """
    section = SECTIONS[component]
    given = {f"--{flag}" for setting in config.given if setting.component == component for flag in setting.flags}
    shared = [conflict.what for conflict in conflicts if conflict.what in given]
    ways = []
    if shared:
        ways.append(
            f"change {', '.join(shared)} in {section}.extraArgs, or remove it there if each node has its own value"
        )
    if len(shared) < len(conflicts):
        ways.append(f"set {'the others' if shared else 'them'} in kubeadm-config or /etc/kubernetes/patches")
    return (
        f"to keep the manifest's values, {', and '.join(ways)}: {_EDIT}; to use kubeadm's values, roll them out first "
        "with `kubectl upgrade-cp plan --reconfigure`, or waive this check"
    )


@Check(
    levels=(Level.BLOCKER, Level.WARN),
    reads=("kubeadm_config", "nodes"),
    on_nodes=("kubeadm", "rendered", "configured_paths"),
    only_upgrades=True,
    reconfigures=True,
)
def configured_paths(facts: Facts, _: CheckContext) -> Iterator[Finding]:
    """Each control plane has the files and directories that kubeadm-config refers to.

    If etcd's data was moved to another disk and only etcd.yaml was updated, kubeadm regenerates that file from
    kubeadm-config, and etcd starts with an old or empty database (https://github.com/kubernetes/kubeadm/issues/3044).
    Similarly, if kubeadm-config refers to a client certificate for an external etcd that exists on only one control
    plane, the other API servers do not start (https://github.com/kubernetes-sigs/kubespray/issues/11500).
    """
    for node, host in facts.control_plane_hosts.items():
        if host.configured_paths == NOT_ASKED:
            continue  # `apply` does not read this fact
        paths = host.configured_paths
        if isinstance(paths, Unknown):
            message = f"could not check the files that kubeadm-config refers to: {paths.reason}"
            yield Finding(Level.WARN, message, node, "fix that, then plan again")
            continue
        if paths.etcd_data and not _patched(host, "etcd"):
            yield Finding(
                _level(host),
                f"etcd's data is in {paths.etcd_data}, but kubeadm-config specifies {facts.kubeadm_config.etcd_data}, "
                "so kubeadm would start etcd with a different database",
                node,
                f"if every control plane uses that directory, set etcd.local.dataDir to {paths.etcd_data}: {_EDIT}; "
                "otherwise add a patch for etcd to /etc/kubernetes/patches on this node",
            )
        if paths.missing and not _patched(host, "kube-apiserver"):
            yield Finding(
                _level(host),
                f"kubeadm-config refers to files that are missing on this node: {', '.join(paths.missing)}; the "
                "components that need them would not start",
                node,
                f"create them at the same paths on every control plane, or correct kubeadm-config: {_EDIT}",
            )


def _patched(host: HostFacts, component: str) -> bool:
    """Whether patches on this node override kubeadm-config: kubeadm would then write the manifest as it is now."""
    rendered = host.rendered
    return not isinstance(rendered, Unknown) and rendered.comparable and not rendered.differences.get(component)


def _level(host: HostFacts) -> Level:
    """Only warn if the node has patches and kubeadm could not render the manifests: a patch may set the right path."""
    patches = isinstance(host.kubeadm, Kubeadm) and host.kubeadm.patches != "none"
    asked = not isinstance(host.rendered, Unknown) and host.rendered.comparable
    return Level.WARN if patches and not asked else Level.BLOCKER
