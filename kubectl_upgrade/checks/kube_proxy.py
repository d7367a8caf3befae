"""Checks that kube-proxy's mode survives the upgrade, and the upgrades after it."""

from __future__ import annotations

from collections.abc import Iterator

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level
from kubectl_upgrade.model.configuration import ComponentFlags
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.kubeadm_config import AddOns
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.rules import rules_up_to
from kubectl_upgrade.rules.rule_types import DeprecatedProxyMode

_EDIT = "kubectl -n kube-system edit cm kube-proxy"


@Check(
    levels=(Level.BLOCKER, Level.WARN),
    reads=("kubeadm_config", "kube_proxy", "add_ons", "configured"),
    only_upgrades=True,
)
def kube_proxy_mode(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """The mode of kube-proxy is neither deprecated nor about to change.

    IPVS mode is deprecated since v1.35. Kubernetes has announced that v1.40 disables it unless the feature gate
    KubeProxyIPVS is set, and that v1.43 removes it. A kube-proxy that does not start no longer updates its node's rules
    for Services. The default mode changes from iptables to nftables in v1.40. Since v1.37, kubeadm writes
    `mode: iptables` if no mode is set, so that change concerns only a kube-proxy that kubeadm does not manage.
    """
    config, rules = facts.kubeadm_config, rules_up_to(context.target)
    absent = isinstance(facts.kube_proxy, Unknown) and not facts.kube_proxy.needed
    if absent or context.target.line == config.kubernetes_version.line:
        return
    # kubeadm-config-maps reports a ConfigMap that is missing or cannot be read
    mode = facts.add_ons.kube_proxy_mode if isinstance(facts.add_ons, AddOns) else None
    for rule in (rule for minor in rules for rule in minor.deprecated_proxy_modes if rule.mode == mode):
        yield _deprecated(rule, facts, context.target)
    if mode == "" and config.proxy_disabled:
        for default in (minor.next_proxy_default for minor in rules if minor.next_proxy_default):
            message = f"kube-proxy has no mode, so kube-proxy v{default.since} and later use {default.mode}"
            yield Finding(Level.WARN, message, fix=f"set `mode` to the mode that you want: {_EDIT}; {default.source}")


def _deprecated(rule: DeprecatedProxyMode, facts: Facts, target: Version) -> Finding:
    given = facts.configured.get("kube-proxy")
    enabled = isinstance(given, ComponentFlags) and rule.gate in given.gates and rule.gate not in given.off
    last = Version.parse(f"{rule.removed_in if enabled else rule.disabled_in}.0")
    # the plan does not upgrade a kube-proxy that kubeadm does not manage
    fails = target.minors_above(last) >= 0 and not facts.kubeadm_config.proxy_disabled
    return Finding(
        Level.BLOCKER if fails else Level.WARN,
        f"kube-proxy runs in {rule.mode} mode, which is deprecated: v{rule.disabled_in} disables it unless the feature "
        f"gate {rule.gate} is set, and v{rule.removed_in} removes it",
        fix=f"migrate to nftables mode, or to iptables mode on older kernels, separately from an upgrade: {_EDIT}; "
        f"{rule.source}",
    )
