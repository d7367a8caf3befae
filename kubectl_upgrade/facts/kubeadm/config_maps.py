"""Reads kubeadm's ConfigMaps and add-ons so that two states of them can be compared: by setting, or as hashes."""

import asyncio
import json
import re
from collections.abc import Iterable, Iterator
from hashlib import sha256
from typing import Any

from kubectl_upgrade.decisions.kept_settings import WORKLOADS
from kubectl_upgrade.documents.guarded_yaml import only_document
from kubectl_upgrade.facts.add_ons import corefile_settings
from kubectl_upgrade.facts.forbidden import if_there, unless_missing
from kubectl_upgrade.facts.kubeadm.cluster_configuration import emulation
from kubectl_upgrade.facts.kubeadm.kubelet_config import has_value
from kubectl_upgrade.model.cluster.kubeadm_config import EMULATED_VERSION, emulated_value
from kubectl_upgrade.model.host.configuration import Settings
from kubectl_upgrade.model.plan.inventory import ReplacedObjects
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.older_formats.marks import etcd_pin
from kubectl_upgrade.text.parse_errors import parse_failure
from kubectl_upgrade.text.units import duration_seconds
from kubectl_upgrade.world import Cluster, Json

_PATH = "/api/v1/namespaces/kube-system/configmaps"
_APPS = "/apis/apps/v1/namespaces/kube-system"
# ConfigMap → the key of its data that holds the settings
_KEYS = {"kubeadm-config": "ClusterConfiguration", "kubelet-config": "kubelet", "kube-proxy": "config.conf"}
_COREDNS = "coredns"
# kubeadm copies the endpoints of an external etcd there, since 1.35
_HTTP_ENDPOINTS = "etcd.external.httpEndpoints"
_VERSIONS = frozenset({"apiVersion", "kind", "kubernetesVersion"})
# fields of a workload that the API server, controllers and kubectl manage, and the replicas, which a rollback keeps
_NOT_SETTINGS = re.compile(
    r"metadata\.(?!labels|annotations)|spec\.replicas$"
    r"|.*\.annotations\.(deprecated\.daemonset\.|(deployment|kubeadm|kubectl)\.kubernetes\.io/)"
)
# Defaults that kubeadm adds or omits when it rewrites a ConfigMap, as patterns: having them is the same as lacking them
_DEFAULTS = {
    "kubeadm-config": {
        # v1beta4 has the first three, and no longer the last (cmd/kubeadm/app/apis/kubeadm/v1beta4/defaults.go, 1.31)
        "encryptionAlgorithm": '"RSA-2048"',
        "certificateValidityPeriod": "31536000",
        "caCertificateValidityPeriod": "315360000",
        "apiServer.timeoutForControlPlane": ".*",
        **dict.fromkeys(("dns.disabled", "proxy.disabled"), "false"),
    },
    # the booleans in k8s.io/kubelet/config/v1beta1/types.go that are not pointers; kubeadm sets rotateCertificates
    "kubelet-config": dict.fromkeys(
        ("serverTLSBootstrap", "protectKernelDefaults", "kernelMemcgNotification", "enableContentionProfiling"), "false"
    ),
    # cmd/kubeadm/app/componentconfigs/kubeproxy.go, 1.36
    "kube-proxy": {"mode": '"iptables"'},
    # cmd/kubeadm/app/phases/addons/dns/manifests.go, 1.32
    _COREDNS: {".:53 cache disable": r"success \S+ and denial \S+"},
}


async def read_config_maps(cluster: Cluster) -> dict[str, Maybe[Settings]]:
    """The settings in each ConfigMap and each of the add-ons' workloads that exists."""
    paths = {name: f"{_PATH}/{name}" for name in (*_KEYS, _COREDNS)} | {name: f"{_APPS}/{name}" for name in WORKLOADS}
    asked = (if_there(cluster.get(path), f"get {_described(name)}") for name, path in paths.items())
    answers = zip(paths, await asyncio.gather(*asked), strict=True)
    return {
        name: config_map if isinstance(config_map, Unknown) else settings_of(name, config_map)
        for name, config_map in answers
        if config_map is not None
    }


async def read_replaced_objects(cluster: Cluster) -> ReplacedObjects:
    """Hash what restore-objects replaces. Labels and replicas do not count, as controllers change them."""

    async def hash_of(*paths: str) -> str | None:
        # other errors are raised: an object that could not be read must not be replaced
        objects = await asyncio.gather(*(unless_missing(cluster.get(path)) for path in paths))
        if not any(objects):
            return None
        parts = [obj and (obj.get("data") or obj["spec"]["template"]["spec"]) for obj in objects]
        return f"sha256:{sha256(_json(parts).encode()).hexdigest()}"

    kubeadm, kubelet, proxy, dns = await asyncio.gather(
        hash_of(f"{_PATH}/kubeadm-config"),
        hash_of(f"{_PATH}/kubelet-config"),
        hash_of(f"{_PATH}/kube-proxy", f"{_APPS}/daemonsets/kube-proxy"),
        hash_of(f"{_PATH}/{_COREDNS}", f"{_APPS}/deployments/coredns"),
    )
    return ReplacedObjects(kubeadm_config=kubeadm, kubelet_config=kubelet, kube_proxy=proxy, coredns=dns)


def settings_of(name: str, config_map: Json) -> Maybe[Settings]:
    """The user's settings in this kubeadm ConfigMap, without versions, defaults, or values that a run of this tool sets
    temporarily. For one of `WORKLOADS`, those that a rollback replaces.
    """
    try:
        if name in WORKLOADS:
            fields = _fields({key: config_map[key] for key in ("metadata", "spec")}, "")
            settings = {place: value for place, value in fields if not _NOT_SETTINGS.match(place)}
        elif name == _COREDNS:
            settings = _joined(corefile_settings(config_map["data"]["Corefile"]))
        else:
            settings = _joined(_leaves(_document(config_map, _KEYS[name]), ""))
        if name == "kubeadm-config":
            settings = _without_ours(settings, config_map)
            if settings.get(_HTTP_ENDPOINTS) == settings.get("etcd.external.endpoints"):
                settings.pop(_HTTP_ENDPOINTS, None)
    except (ValueError, KeyError, TypeError, AttributeError, RecursionError) as error:
        return Unknown(f"could not parse {_described(name)}: {parse_failure(error)}")
    # `(?!)` below never matches, so a setting without a default is always kept
    defaults = _DEFAULTS.get(name, {})
    return {
        place: value
        for place, value in settings.items()
        if place not in _VERSIONS and not re.fullmatch(defaults.get(place, "(?!)"), value)
    }


def _described(name: str) -> str:
    return name if name in WORKLOADS else f"the ConfigMap {name}"


def _document(config_map: Json, key: str) -> dict[str, Any]:
    document = only_document(config_map["data"][key])
    if not isinstance(document, dict):
        raise TypeError(f"{key} is not a mapping")
    return document


def _without_ours(settings: dict[str, str], config_map: Json) -> dict[str, str]:
    """Without the emulated version and the etcd tag that a run of this tool has set, according to its annotations."""
    emulated, pin, tag = (
        json.dumps(emulated_value(emulation(config_map).line)),
        etcd_pin(config_map),
        "etcd.local.imageTag",
    )
    settings = {
        place: value
        for place, value in settings.items()
        if not (place.endswith(f".extraArgs.{EMULATED_VERSION}") and value == emulated)
    }
    if pin.short_run_id and settings.get(tag) == json.dumps(pin.set_to):
        del settings[tag]
        settings |= {} if pin.before == "none" else {tag: json.dumps(pin.before)}
    return settings


def _joined(settings: Iterable[tuple[str, str]]) -> dict[str, str]:
    """Map each place to its value. If a place is repeated, as an argument may be, its values are joined with `and`."""
    joined: dict[str, str] = {}
    for place, value in settings:
        joined[place] = f"{joined[place]} and {value}" if place in joined else value
    return joined


def _leaves(value: Any, place: str) -> Iterator[tuple[str, str]]:
    """Place and JSON of each value, such as `apiServer.extraArgs.v` and `"4"`. Fields without a value are left out."""
    if isinstance(value, dict):
        for key, below in value.items():
            yield from _leaves(below, f"{place}.{key}" if place else str(key))
    elif (
        isinstance(value, list) and value and all(isinstance(element, dict) and "name" in element for element in value)
    ):
        # arguments, volumes and environment variables
        for entry in value:
            # kubeadm omits fields that are false or empty, such as a volume's readOnly
            fields = {key: below for key, below in entry.items() if below and key != "name"}
            yield f"{place}.{entry['name']}", _json(fields.get("value", "") if fields.keys() <= {"value"} else fields)
    elif place.endswith("ValidityPeriod") and value:
        yield place, _json(int(duration_seconds(value)))  # kubeadm rewrites 17520h as 17520h0m0s
    elif has_value(value) or ".extraArgs." in place:
        yield place, _json(value)


def _fields(value: Any, place: str) -> Iterator[tuple[str, str]]:
    """Place and JSON of each field of a workload, named as in kubeadm-objects.sh: a list is one field, except for the
    lists of containers.
    """
    if place.endswith((".containers", ".initContainers")):
        value = {container["name"]: container for container in value}
    if isinstance(value, dict):
        for key, below in value.items():
            yield from _fields(below, f"{place}.{key}" if place else str(key))
    elif value not in (None, []):
        yield place, _json(value)


def _json(value: Any) -> str:
    return json.dumps(value, sort_keys=True, default=str)
