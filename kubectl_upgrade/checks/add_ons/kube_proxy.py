"""Checks that kube-proxy's mode survives the upgrade, and the upgrades after it."""

from collections.abc import Iterator

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, finding_on, systems
from kubectl_upgrade.model.cluster.kubeadm_config import AddOns
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.host.configuration import ComponentFlags
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.rules import rules_up_to
from kubectl_upgrade.rules.rule_types import DeprecatedProxyMode

_EDIT = "kubectl -n kube-system edit cm kube-proxy"
_GUIDE = "`kubectl upgrade-cp explain guides/maintenance/migrate-kube-proxy-from-ipvs`"


@Check(
    levels=(Level.BLOCKER, Level.WARN, Level.INFO),
    reads=("kubeadm_config", "kube_proxy", "add_ons", "configured", "nodes"),
    on_nodes=("host", "system"),
    all_nodes=True,
    only_upgrades=True,
    reconfigures=True,
)
def kube_proxy_mode(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """The mode of kube-proxy is neither deprecated nor about to change.

    kube-proxy reads its ConfigMap only when it starts. If the mode was edited since then, an upgrade would switch all
    nodes without draining them, and could leave the old rules behind. Switch them with `plan --reboot always` first,
    which this check never blocks.

    IPVS mode is deprecated since v1.35. Kubernetes has announced that v1.40 disables it unless the feature gate
    KubeProxyIPVS is set, and that v1.43 removes it. A kube-proxy that does not start no longer updates its node's rules
    for Services. The default mode changes from iptables to nftables in v1.40. Since v1.37, kubeadm writes
    `mode: iptables` if no mode is set, so that change concerns only a kube-proxy that kubeadm does not manage.
    """
    config, rules = facts.kubeadm_config, rules_up_to(context.target)
    if isinstance(facts.kube_proxy, Unknown) and not facts.kube_proxy.needed:
        return
    # `mode` is "" if the ConfigMap sets none, and kube-proxy then uses its default. It is None if it is not known:
    # the check kubeadm-config-maps reports a ConfigMap that is missing or cannot be read
    mode = facts.add_ons.kube_proxy_mode if isinstance(facts.add_ons, AddOns) else None
    if mode is not None and not config.proxy_disabled:
        yield from _running_modes(facts, context, mode or "iptables")
    if context.target.line == config.kubernetes_version.line:
        return
    for rule in (rule for minor in rules for rule in minor.deprecated_proxy_modes if rule.mode == mode):
        yield _deprecated(rule, facts, context.target)
    if mode == "" and config.proxy_disabled:
        for default in (minor.next_proxy_default for minor in rules if minor.next_proxy_default):
            message = f"kube-proxy has no mode, so kube-proxy v{default.since} and later use {default.mode}"
            yield Finding(Level.WARN, message, fix=f"set `mode` to the mode that you want: {_EDIT}; {default.source}")


def _running_modes(facts: Facts, context: CheckContext, configured: str) -> Iterator[Finding]:
    """Report the nodes on which kube-proxy runs in another mode than its ConfigMap selects, or does not respond.

    A node reports its mode as "" if no kube-proxy runs there, and as "unknown" if kube-proxy does not respond.
    """
    nodes: dict[str, list[str]] = {}
    for node, _, system in systems(facts):
        if system.kube_proxy_mode not in {"", configured}:
            nodes.setdefault(system.kube_proxy_mode, []).append(node.name)
    if silent := nodes.pop("unknown", None):
        message = f"kube-proxy did not respond at /proxyMode, so it is unknown whether it runs in {configured} mode"
        yield finding_on(silent, Level.INFO, message, f"if you have changed the mode since it started, see {_GUIDE}")
    if context.same_version or facts.kube_proxy == context.target:
        level, cause = Level.WARN, "its next restart"
    else:
        level, cause = Level.BLOCKER, "the upgrade"
    for running, names in nodes.items():
        yield finding_on(
            names,
            level,
            f"kube-proxy runs in {running} mode, but its ConfigMap selects {configured}, so {cause} would switch the "
            "mode without a drain",
            f"finish the migration with `plan --reboot always`, after you have verified one worker ({_GUIDE}), or "
            f"revert the mode: {_EDIT}",
        )


def _deprecated(rule: DeprecatedProxyMode, facts: Facts, target: Version) -> Finding:
    """Report a deprecated mode: as a blocker if the upgraded kube-proxy would not start in it, else as a warning."""
    given = facts.configured.get("kube-proxy")
    gate_is_on = isinstance(given, ComponentFlags) and rule.gate in given.gates and rule.gate not in given.off
    first_failing = Version.parse(f"{rule.removed_in if gate_is_on else rule.disabled_in}.0")
    # the plan does not upgrade a kube-proxy that kubeadm does not manage
    fails = target.minors_above(first_failing) >= 0 and not facts.kubeadm_config.proxy_disabled
    return Finding(
        Level.BLOCKER if fails else Level.WARN,
        f"kube-proxy is set to {rule.mode} mode, which is deprecated: v{rule.disabled_in} disables it unless the "
        f"feature gate {rule.gate} is set, and v{rule.removed_in} removes it",
        fix=f"migrate to nftables or iptables mode, separately from an upgrade: follow {_GUIDE}; {rule.source}",
    )
