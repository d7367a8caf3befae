"""Drops feature gates from kubeadm's ConfigMaps. A gate is written as in a plan: `kubelet/NodeSwap=true`."""

from collections.abc import Sequence
from functools import partial

from kubectl_upgrade.facts.add_ons import proxy_gates
from kubectl_upgrade.facts.kubeadm.cluster_configuration import kubeadm_config
from kubectl_upgrade.facts.kubeadm.kubeadm_config_edits import without_feature_gates
from kubectl_upgrade.facts.kubeadm.kubelet_config import feature_gates
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.host.configuration import ComponentFlags, gate_setting
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.steps.api_objects import change_object
from kubectl_upgrade.steps.base import StepContext
from kubectl_upgrade.world import Json

_CONFIG_MAPS = "/api/v1/namespaces/kube-system/configmaps"
_KEYS = {"kubeadm-config": "ClusterConfiguration", "kubelet-config": "kubelet", "kube-proxy": "config.conf"}


def config_map_of(component: str) -> str:
    """The ConfigMap in kube-system that has this component's feature gates."""
    return {"kubelet": "kubelet-config", "kube-proxy": "kube-proxy"}.get(component, "kubeadm-config")


async def has_gates(context: StepContext, gates: Sequence[str]) -> bool:
    """Is one of these gates still set, with either value?"""
    for component, wanted in _by_component(gates).items():
        config_map = await context.cluster.get(f"{_CONFIG_MAPS}/{config_map_of(component)}")
        if wanted.keys() & _current(config_map, component).keys():
            return True
    return False


async def drop_gates(context: StepContext, gates: Sequence[str]) -> None:
    """Remove the gates. Raises StepError if one has another value than the plan expects."""
    for component, wanted in _by_component(gates).items():
        path = f"{_CONFIG_MAPS}/{config_map_of(component)}"
        await change_object(context, path, partial(context.cluster.get, path), partial(_patch, component, wanted))


def _by_component(gates: Sequence[str]) -> dict[str, dict[str, bool]]:
    settings: dict[str, dict[str, bool]] = {}
    for component, _, setting in (gate.partition("/") for gate in gates):
        settings.setdefault(component, {}).update([gate_setting(setting)])
    return settings


def _current(config_map: Json, component: str) -> dict[str, bool]:
    """Gate → its value for this component in the ConfigMap. Raises StepError if the gates cannot be parsed."""
    given: Sequence[ComponentFlags | Unknown]
    if component == "kubelet":
        given = (feature_gates(config_map),)
    elif component == "kube-proxy":
        given = (proxy_gates((config_map.get("data") or {}).get("config.conf", "")),)
    else:
        given = kubeadm_config(config_map).given
    settings: dict[str, bool] = {}
    for flags in given:
        if isinstance(flags, Unknown):
            raise _error(component, flags.reason, "correct it")
        if flags.component == component:
            settings |= {gate: gate not in flags.off for gate in flags.gates}
    return settings


def _patch(component: str, wanted: dict[str, bool], config_map: Json) -> Json | None:
    """The patch that removes the `wanted` gates, or None if none is set. StepError if one has another value."""
    to_remove = {gate: value for gate, value in _current(config_map, component).items() if gate in wanted}
    if not to_remove:
        return None
    if changed := ", ".join(gate for gate in to_remove if to_remove[gate] is not wanted[gate]):
        problem = f"the value of {changed} has changed since the plan was made, and the new version has no such gate"
        raise _error(component, problem, f"remove {changed} if you no longer need that value")
    key = _KEYS[config_map_of(component)]
    try:
        return {"data": {key: without_feature_gates(config_map["data"][key], component, to_remove)}}
    except ValueError as error:
        raise _error(component, str(error), f"remove {', '.join(to_remove)} yourself") from error


def _error(component: str, problem: str, fix: str) -> StepError:
    name = config_map_of(component)
    return StepError(
        f"dropping feature gates of {component} from the ConfigMap {name}: {problem}",
        fix=f"{fix} (kubectl -n kube-system edit cm {name}), then apply again",
    )
