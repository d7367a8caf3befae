"""Reads the cluster's KubeletConfiguration from the ConfigMap kube-system/kubelet-config."""

import json
from collections.abc import Iterator, Mapping
from datetime import datetime
from typing import Any

from kubectl_upgrade.documents.guarded_yaml import only_document
from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.model.host.configuration import ComponentFlags, component_flags, settings
from kubectl_upgrade.model.host.kubelet_config import PULL_ALLOWLIST, PULL_POLICY
from kubectl_upgrade.model.names import FIELD_MANAGER, MANIFESTS_FOLDER
from kubectl_upgrade.text.parse_errors import parse_failure
from kubectl_upgrade.world import Json

PATH = "/api/v1/namespaces/kube-system/configmaps/kubelet-config"
_KUBEADM = "kubeadm"


def fail_cgroup_v1(config_map: Json) -> bool:
    """Its failCgroupV1; true if omitted, which is the default since 1.35."""
    return bool(_configuration(config_map).get("failCgroupV1", True))


def fail_swap_on(config_map: Json) -> bool:
    """Its failSwapOn; true if omitted."""
    return bool(_configuration(config_map).get("failSwapOn", True))


def last_change(config_map: Json) -> float:
    """When an operator last changed it, in seconds since 1970; 0 if the API server has no record of that.

    This tool's own changes do not count: dropping a feature gate must not make the manual edits on nodes look outdated.
    """
    return max((time for manager, time in _writes(config_map) if manager not in {FIELD_MANAGER, _KUBEADM}), default=0)


def last_upload(config_map: Json) -> float:
    """When kubeadm last changed its text. An upgrade does that if it adds an empty field or sorts the keys."""
    return max((time for manager, time in _writes(config_map) if manager == _KUBEADM), default=0)


def _writes(config_map: Json) -> Iterator[tuple[str, float]]:
    for entry in config_map.get("metadata", {}).get("managedFields") or ():
        time = str(entry.get("time"))
        if time[:1].isdigit():
            yield str(entry.get("manager")), datetime.fromisoformat(time).timestamp()


def plain_values(config_map: Json) -> dict[str, str]:
    """Its settings that are a word or a number, `eventRecordQPS` → `0`, and its allowlist of images."""
    configuration = _configuration(config_map)
    values = {str(name): str(value) for name, value in configuration.items() if type(value) in {str, int, float}}
    return values | image_verification(configuration)


def image_verification(configuration: Mapping[str, Any]) -> dict[str, str]:
    """The settings of a KubeletConfiguration that say which images need a registry, as text."""
    given = {name: configuration[name] or "" for name in (PULL_POLICY, PULL_ALLOWLIST) if name in configuration}
    return {name: " ".join(map(str, value)) if isinstance(value, list) else str(value) for name, value in given.items()}


def static_pod_path(config_map: Json) -> str:
    """Its staticPodPath, without a trailing slash; kubeadm's default if omitted."""
    return str(_configuration(config_map).get("staticPodPath") or MANIFESTS_FOLDER).rstrip("/")


def server_tls_bootstrap(config_map: Json) -> bool:
    """Its serverTLSBootstrap: kubelets ask the cluster to sign their serving certificates."""
    return bool(_configuration(config_map).get("serverTLSBootstrap", False))


def feature_gates(config_map: Json) -> ComponentFlags:
    """The feature gates that every kubelet gets."""
    return component_flags("kubelet", "featureGates", (), settings(_configuration(config_map)["featureGates"]))


def _configuration(config_map: Json) -> dict[str, Any]:
    try:
        configuration = only_document(config_map["data"]["kubelet"])
        return {**configuration, "featureGates": {**(configuration.get("featureGates") or {})}}
    except (ValueError, KeyError, TypeError, AttributeError) as error:
        raise PreflightError(
            f"reading KubeletConfiguration in the ConfigMap kube-system/kubelet-config: {parse_failure(error)}",
            "kubeadm cannot use it for an upgrade either; correct it: kubectl -n kube-system edit cm kubelet-config",
        ) from error


def fields(configuration: Mapping[str, Any]) -> dict[str, str]:
    """The fields of a KubeletConfiguration that have a value, each as JSON."""
    return {
        str(name): json.dumps(value, sort_keys=True, default=str)
        for name, value in configuration.items()
        # reservedSystemCPUs has this value if only the first CPU is reserved
        if has_value(value) or value == "0"
    }


def has_value(value: object) -> bool:
    """Whether a field is set: kubeadm also writes most fields that are not."""
    empty: tuple[object, ...] = (None, "", 0, "0s", "0", {}, [])
    return value is False or value not in empty
