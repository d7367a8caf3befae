"""The check of settings that kubeadm would overwrite, and of objects that it would create."""

from collections import defaultdict
from collections.abc import Iterator, Sequence

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, diff_of, finding_on
from kubectl_upgrade.checks.configuration.config_maps import how_to_disable
from kubectl_upgrade.decisions.kept_settings import (
    ABSENT,
    can_be_kept,
    changed_kubelets,
    changed_objects,
    is_absent,
    is_other_repository,
    is_somebodys,
    missed_uploads,
)
from kubectl_upgrade.decisions.reconfiguration import new_add_ons
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.host.configuration import Difference
from kubectl_upgrade.model.unknown import NOT_ASKED, Unknown

_PATCHES = "https://kubernetes.io/docs/setup/production-environment/tools/kubeadm/control-plane-flags/#patches"
_EDIT = "kubectl -n kube-system edit cm"
_KUBELET = "the kubelet's config.yaml"


@Check(
    levels=(Level.BLOCKER, Level.WARN, Level.INFO),
    reads=("kubeadm_config", "add_ons", "kubelet_config_changed", "kubelet_config_uploaded", "nodes"),
    on_nodes=("kubeadm", "kubeadm_objects", "kubelet_settings"),
    only_upgrades=True,
    reconfigures=True,
)
def settings_kept(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """An upgrade keeps the operator's settings, and does not recreate add-ons that were deleted.

    kubeadm regenerates the kubelet's configuration and the objects of its add-ons. As a result, CoreDNS can lose a
    volume with host names (https://github.com/kubernetes/kubeadm/issues/1954), a kubelet can lose its resolvConf
    (https://github.com/kubernetes/kubeadm/issues/3327), or kube-proxy is reinstalled alongside the network plugin that
    replaced it. This check therefore has kubeadm render these files and objects for the running version on each node,
    and compares them. A plan keeps as many of the differences as it can (`keep-settings`), and this check lists the
    rest. Values that may be secrets are not shown. It blocks if an add-on would get its image from another repository
    than the one you have set, or if the objects cannot be compared. A node keeps the edits of its config.yaml even if
    this check has not seen them.
    """
    config = facts.kubeadm_config
    objects = changed_objects(facts) if context.restarts_control_planes else ()
    if not isinstance(objects, Unknown):
        if not context.reconfigures or new_add_ons(facts):
            yield from _in_api(
                [difference for difference in objects if is_somebodys(difference) and not is_absent(difference)],
                context,
            )
            yield from _absent(facts, [difference for difference in objects if is_absent(difference)])
    elif objects != NOT_ASKED and not context.reconfigures and not (config.dns_disabled and config.proxy_disabled):
        yield Finding(
            Level.BLOCKER,
            "CoreDNS and kube-proxy cannot be compared with kubeadm's versions, so changes to them could be lost "
            f"unnoticed: {objects.reason}",
            fix="fix that and plan again; or save their objects, waive this check, and compare them after the upgrade",
            losses=("uncompared settings of CoreDNS and kube-proxy",),
        )
    yield from _kubelets(facts, context)


def _kubelets(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """Report the settings in the kubelets' config.yaml that the plan keeps, overwrites, or cannot compare."""
    missed = missed_uploads(facts)
    conflicts = defaultdict[str, list[str]](list)
    unknown = defaultdict[str, list[str]](list)
    # (differences, whether they are manual edits) → the nodes that have them
    kubelets = defaultdict[tuple[tuple[Difference, ...], bool], list[str]](list)
    unchanged = set() if context.restarts_control_planes else {node.name for node in facts.control_planes}
    for node, changed, edits in changed_kubelets(facts):
        if node in unchanged:
            continue
        if isinstance(changed, Unknown):
            unknown[f"the kubelet: {changed.reason}"].append(node)
            continue
        kubelets[edits, True].append(node)
        if node in missed and (names := ", ".join(edit.what for edit in edits if edit.later is not None)):
            conflicts[names].append(node)
        if not context.reconfigures:  # otherwise the check reconfiguration reports them
            # a setting that the file lacks is simply not rolled out yet
            kubelets[tuple(edit for edit in changed if edit not in edits and edit.now is not None), False].append(node)
    for (differences, newer), nodes in kubelets.items():
        yield from _findings(_KUBELET, differences, nodes, kept=newer, how=_how_for_kubelets(newer=newer))
    for names, nodes in conflicts.items():
        yield finding_on(
            nodes,
            Level.WARN,
            f"the plan keeps the node's {names}, although the value in kubelet-config may be the newer one",
            "to use the value in kubelet-config, move the setting from `settings` to `regenerated` in the plan's "
            "keep-settings step",
        )
    for what, nodes in unknown.items():
        yield finding_on(nodes, Level.WARN, f"the plan cannot list the manual edits in the configuration of {what}")


def _absent(facts: Facts, objects: Sequence[Difference]) -> Iterator[Finding]:
    """Report the add-on objects that kubeadm would create. `later` is set if a Service's address is already taken."""
    for difference in objects:
        name = difference.what.removesuffix(ABSENT)
        if difference.later:
            yield Finding(
                Level.BLOCKER,
                f"kubeadm would fail to create {name}, because another Service uses its address {difference.later}",
                fix=f"to keep kubeadm from managing DNS, {how_to_disable(facts.kubeadm_config, 'dns')}",
            )
        elif can_be_kept(difference):
            yield Finding(Level.INFO, f"the cluster has no {name}; kubeadm would create it, but the plan prevents that")
        elif not name.startswith("configmaps/"):  # kubeadm-config-maps and coredns-migratable report those
            yield Finding(Level.WARN, f"the cluster has no {name}; the upgrade creates it, as the add-on needs it")


def _in_api(objects: Sequence[Difference], context: CheckContext) -> Iterator[Finding]:
    """Report the manual edits of the API objects of CoreDNS and kube-proxy, object by object."""
    by_object = defaultdict[str, list[Difference]](list)
    for difference in objects:
        if is_other_repository(difference) and not context.reconfigures:
            yield _replaced_image(difference)
            continue
        by_object["/".join(difference.what.split("/")[:2])].append(difference)
    for name, differences in by_object.items():
        yield from _findings(
            name, differences, (), kept=True, how=f"to keep it, set it in kubeadm-config: {_EDIT} kubeadm-config"
        )


def _replaced_image(image: Difference) -> Finding:
    name = "/".join(image.what.split("/")[:2])
    field = "dns.imageRepository" if name.endswith("coredns") else "imageRepository"
    return Finding(
        Level.BLOCKER,
        f"the upgrade would replace the image that was set manually in {name} with one from another repository",
        fix=f"to keep that repository, set {field} in kubeadm-config: {_EDIT} kubeadm-config; to use kubeadm's image, "
        "waive this check",
        diff=diff_of([image]),
        losses=(image.what,),
    )


def _how_for_kubelets(*, newer: bool) -> str:
    where = f"kubelet-config ({_EDIT} kubelet-config), or for individual nodes to kubeadm's patches: {_PATCHES}"
    return (
        f"to keep it, add it to {where}"
        if newer
        else f"kubelet-config or a patch is newer and takes precedence; add the missing settings to {where}"
    )


def _findings(
    place: str, differences: Sequence[Difference], nodes: Sequence[str], *, kept: bool, how: str
) -> Iterator[Finding]:
    """Yield one finding for the settings that the plan keeps in this file or object, and one for those it loses."""
    preserved = [difference for difference in differences if kept and can_be_kept(difference)]
    overwritten = [difference for difference in differences if difference not in preserved]
    if preserved:
        message = f"kubeadm regenerates {place}; the plan keeps these settings as they are"
        yield finding_on(nodes, Level.INFO, message, diff=diff_of(preserved))
    if overwritten:
        message = f"kubeadm regenerates {place} and overwrites these settings"
        yield finding_on(nodes, Level.WARN, message, how, diff=diff_of(overwritten))
