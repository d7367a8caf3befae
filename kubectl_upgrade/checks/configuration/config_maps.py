"""The check of kubeadm's ConfigMaps: whether an upgrade can use them."""

from collections.abc import Iterator

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, first_kubeadm_minor
from kubectl_upgrade.model.cluster.kubeadm_config import AddOns, Broken, KubeadmConfig
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.names import MANIFESTS_FOLDER
from kubectl_upgrade.model.unknown import Unknown

_GROUP = "kubeadm.k8s.io/"
# version of kubeadm's API → minor of the first kubeadm without it (k/k PR 101129, 114540, 136016)
_REMOVED_IN = {"v1beta1": 22, "v1beta2": 27, "v1beta3": 37}
# From this minor on, kubeadm installs a missing add-on unless its phase is skipped. Earlier ones have no such phase,
# and skip an add-on whose ConfigMap is missing (cmd/kubeadm/app/cmd/phases/upgrade/addons.go).
HAS_ADD_ON_PHASES = 32
_EDIT = "kubectl -n kube-system edit cm"


@Check(
    levels=(Level.BLOCKER, Level.WARN),
    reads=("kubeadm_config", "static_pod_path", "kube_proxy", "add_ons"),
    only_upgrades=True,
    reconfigures=True,
    partly_mandatory=True,
)
def kubeadm_config_maps(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """The target version of kubeadm can read its ConfigMaps, and does not reinstall an add-on that was removed.

    A newer kubeadm may be unable to read a ClusterConfiguration with an old API version. Before v1.32, kubeadm
    recreates a deleted kube-proxy DaemonSet if its ConfigMap still exists, and that phase cannot be skipped. Every
    kubelet also gets its configuration from kubelet-config, so if staticPodPath there points to another directory, the
    control plane components do not start.

    A cluster without kubeadm-config or kubelet-config is refused before any check runs.
    """
    yield from _api_version(facts, context)
    if not context.reconfigures or context.writes_add_ons:
        yield from _kube_proxy(facts, context)
    if facts.static_pod_path != MANIFESTS_FOLDER:
        yield Finding(
            Level.BLOCKER,
            f"kubelet-config sets staticPodPath to {facts.static_pod_path}, but kubeadm writes manifests to "
            f"{MANIFESTS_FOLDER}, so a kubelet with this configuration does not start them",
            fix=f"correct it: {_EDIT} kubelet-config; or waive this check if one directory is a symlink to the other "
            "on every node",
        )


def _api_version(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    config = facts.kubeadm_config
    written = config.api_version
    group, version = written[: len(_GROUP)], written.removeprefix(_GROUP)
    # each kubeadm rewrites it in its preferred version, so only the next kubeadm has to read this one
    reader = first_kubeadm_minor(facts, context)
    if group != _GROUP:
        yield Finding(
            Level.BLOCKER,
            f"ClusterConfiguration in kubeadm-config has the apiVersion {written or '(none)'}, which is not kubeadm's",
            fix=f"correct it: {_EDIT} kubeadm-config",
            waivable=False,
        )
    elif version in _REMOVED_IN and reader >= _REMOVED_IN[version]:
        yield Finding(
            Level.BLOCKER,
            f"kubeadm-config has a ClusterConfiguration with apiVersion {written}, which kubeadm v1.{reader} cannot "
            "read",
            fix=f"convert it with `kubeadm config migrate` from kubeadm v1.{_REMOVED_IN[version] - 1}, and store the "
            f"result: {_EDIT} kubeadm-config",
            waivable=False,
        )


def _kube_proxy(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    if facts.kubeadm_config.proxy_disabled:
        return
    # `answer` is the configuration in the ConfigMap, or None without one. `facts.kube_proxy` is the DaemonSet's
    # version, and is Unknown with `needed=False` if there is no DaemonSet.
    answer = facts.add_ons.kube_proxy if isinstance(facts.add_ons, AddOns) else facts.add_ons
    deployed = not isinstance(facts.kube_proxy, Unknown)
    deleted = isinstance(facts.kube_proxy, Unknown) and not facts.kube_proxy.needed
    first = first_kubeadm_minor(facts, context)
    installs = context.target.minor >= HAS_ADD_ON_PHASES
    if isinstance(answer, Unknown):
        yield Finding(
            Level.WARN, f"could not check whether kubeadm can read kube-proxy's configuration: {answer.reason}"
        )
    elif isinstance(answer, Broken):
        yield Finding(
            Level.BLOCKER,
            f"kubeadm cannot read the ConfigMap kube-proxy: {answer.why}",
            fix=f"correct it: {_EDIT} kube-proxy",
            waivable=False,
        )
    elif answer is None and deployed:
        yield Finding(
            Level.WARN,
            "kube-proxy is deployed, but the ConfigMap kube-proxy is missing: kubeadm "
            + ("will create one with default settings" if installs else "will not upgrade kube-proxy"),
            fix="restore the ConfigMap if it had custom settings",
        )
    elif answer is not None and deleted and first < HAS_ADD_ON_PHASES:
        yield Finding(
            Level.BLOCKER,
            f"the DaemonSet kube-proxy was deleted, but kubeadm v1.{first} recreates it as long as its "
            "ConfigMap exists",
            fix="save the ConfigMap and delete it too: kubectl -n kube-system delete cm kube-proxy",
        )


def how_to_disable(config: KubeadmConfig, add_on: str) -> str:
    """How to keep kubeadm from installing an add-on, `proxy` or `dns`. kubeadm.k8s.io/v1beta3 has no field for it."""
    setting = f"set `{add_on}: {{disabled: true}}` in ClusterConfiguration: {_EDIT} kubeadm-config"
    if config.api_version == f"{_GROUP}v1beta3":
        return f"upgrade to v1.31 first, whose kubeadm writes kubeadm-config as v1beta4; then {setting}"
    return setting
