"""Reads ClusterConfiguration from the ConfigMap kube-system/kubeadm-config."""

from collections.abc import Iterator
from dataclasses import replace
from typing import Any

from kubectl_upgrade.documents.guarded_yaml import only_document
from kubectl_upgrade.facts.kubeadm.kubeadm_config_edits import why_not_emulating
from kubectl_upgrade.facts.raw_objects import annotations_of
from kubectl_upgrade.model.cluster.endpoint import host_and_port
from kubectl_upgrade.model.cluster.kubeadm_config import (
    EMULATED_VERSION,
    SECTIONS,
    Emulation,
    KubeadmConfig,
    emulated_line,
)
from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.model.host.configuration import ComponentFlags, component_flags, settings
from kubectl_upgrade.model.names import CONTROL_PLANE_COMPONENTS, EMULATION_ANNOTATION
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.older_formats.marks import etcd_pin
from kubectl_upgrade.text.parse_errors import parse_failure
from kubectl_upgrade.text.units import duration_seconds
from kubectl_upgrade.world import Json

PATH = "/api/v1/namespaces/kube-system/configmaps/kubeadm-config"
# defaults of ClusterConfiguration, kubeadm.k8s.io/v1beta4
_IMAGE_REPOSITORY = "registry.k8s.io"
_CLUSTER_NAME = "kubernetes"
_VALIDITY = "8760h0m0s"
_WITHOUT_DISABLED = frozenset({"kubeadm.k8s.io/v1beta2", "kubeadm.k8s.io/v1beta3"})


# component → its section of ClusterConfiguration
type _Sections = dict[str, Json]


def kubeadm_config(config_map: Json) -> KubeadmConfig:
    """The fields that this tool needs; the endpoint is empty if it is not set. Raises PreflightError for anything that
    kubeadm does not write.
    """
    try:
        text = config_map["data"]["ClusterConfiguration"]
        config = _parse(only_document(text))
        return replace(
            config,
            etcd_pin=etcd_pin(config_map),
            emulation=emulation(config_map),
            why_not_emulating=why_not_emulating(text),
        )
    except (KeyError, TypeError, ValueError, AttributeError) as error:
        raise PreflightError(
            f"reading ClusterConfiguration in the ConfigMap kube-system/kubeadm-config: {parse_failure(error)}",
            "kubeadm cannot use it for an upgrade either; correct it: kubectl -n kube-system edit cm kubeadm-config",
        ) from error


def emulation(config_map: Json) -> Emulation:
    """Which run lets control planes emulate an earlier minor, and since when."""
    written = annotations_of(config_map).get(EMULATION_ANNOTATION)
    if not written:
        return Emulation()
    short_run_id, line, since = (*written.split(), "", "", "")[:3]
    return Emulation(short_run_id=short_run_id or "unknown", line=line, since=since)


def _parse(configuration: Any) -> KubeadmConfig:
    configuration = _mapping(configuration, "ClusterConfiguration")
    etcd = _mapping(configuration.get("etcd") or {}, "etcd")
    local = _mapping(etcd.get("local") or {}, "etcd.local")
    dns = _mapping(configuration.get("dns") or {}, "dns")
    external = _mapping(etcd.get("external") or {}, "etcd.external")
    sections = {
        component: _mapping(configuration.get(SECTIONS[component]) or {}, SECTIONS[component])
        for component in CONTROL_PLANE_COMPONENTS
    }
    # kubeadm drops `disabled` when it reads a version of its API that has no such field
    may_disable = _text(configuration, "apiVersion") not in _WITHOUT_DISABLED
    return KubeadmConfig(
        cluster_name=_text(configuration, "clusterName") or _CLUSTER_NAME,
        kubernetes_version=Version.parse(_text(configuration, "kubernetesVersion")),
        control_plane_endpoint=_text(configuration, "controlPlaneEndpoint"),
        image_repository=_text(configuration, "imageRepository") or _IMAGE_REPOSITORY,
        etcd="external" if external else "stacked",
        etcd_image_tag=_text(local, "imageTag") or "none",
        etcd_image_repository=_text(local, "imageRepository") or "none",
        dns_image_repository=_text(dns, "imageRepository") or "none",
        dns_image_tag=_text(dns, "imageTag") or "none",
        api_version=_text(configuration, "apiVersion"),
        dns_disabled=may_disable and dns.get("disabled") is True,
        proxy_disabled=may_disable and _mapping(configuration.get("proxy") or {}, "proxy").get("disabled") is True,
        certificate_seconds=int(duration_seconds(_text(configuration, "certificateValidityPeriod") or _VALIDITY)),
        certificate_names=tuple(_certificate_names(configuration)),
        etcd_data=_text(local, "dataDir") or "/var/lib/etcd",
        needed_paths=tuple(_needed_paths(sections, external)),
        given=_given(configuration, sections | {"etcd": local}),
        extra_parts=_extra_parts(sections | {"etcd": local}),
        emulated=_emulated(sections),
    )


def _certificate_names(configuration: dict[str, Any]) -> Iterator[str]:
    yield from map(str, _mapping(configuration.get("apiServer") or {}, "apiServer").get("certSANs") or ())
    endpoint = host_and_port(_text(configuration, "controlPlaneEndpoint"))
    if endpoint:
        yield endpoint[0]


def _emulated(sections: _Sections) -> dict[str, str]:
    """Component → the minor version that its extraArgs make it emulate."""
    versions = {
        component: emulated_line(value)
        for component, section in sections.items()
        for name, value in _arguments(section)
        if name == EMULATED_VERSION
    }
    return {component: line for component, line in versions.items() if line}


def _needed_paths(sections: _Sections, etcd: dict[str, Any]) -> Iterator[str]:
    """Yield the paths that must exist on a control plane: an external etcd's certificates, and extraVolumes."""
    for key in ("caFile", "certFile", "keyFile"):
        if _text(etcd, key):
            yield _text(etcd, key)
    for section in sections.values():
        for volume in section.get("extraVolumes") or ():
            # paths of other types, or without one, need not exist
            if volume.get("pathType") in {"File", "Directory"}:
                yield _text(volume, "hostPath")


def _given(configuration: dict[str, Any], sections: _Sections) -> tuple[ComponentFlags, ...]:
    """The flags that kubeadm writes into manifests, and its own feature gates, with their places in kubeadm-config."""
    given = [
        component_flags(component, f"{SECTIONS[component]}.extraArgs", _arguments(section))
        for component, section in sections.items()
    ]
    gates = _mapping(configuration.get("featureGates") or {}, "featureGates")
    given.append(component_flags("kubeadm", "featureGates", (), settings(gates)))
    return tuple(place for place in given if place.flags or place.gates)


def _extra_parts(sections: _Sections) -> dict[str, tuple[str, ...]]:
    parts_by_component = {
        component: (
            *(f"env {variable.get('name')}" for variable in section.get("extraEnvs") or ()),
            *(f"volume {volume.get('name')}" for volume in section.get("extraVolumes") or ()),
            *(f"mount {volume.get('mountPath')}" for volume in section.get("extraVolumes") or ()),
        )
        for component, section in sections.items()
    }
    return {component: parts for component, parts in parts_by_component.items() if parts}


def _arguments(section: dict[str, Any]) -> list[tuple[str, str]]:
    """The name and value of each of a section's extraArgs.

    kubeadm.k8s.io/v1beta3 has a mapping, v1beta4 a list of names and values, where a name may come again.
    """
    arguments = section.get("extraArgs") or {}
    if isinstance(arguments, dict):
        return [(str(name), str(value)) for name, value in arguments.items()]
    return [(_text(argument, "name"), str(argument.get("value", ""))) for argument in arguments]


def _mapping(value: Any, name: str) -> dict[str, Any]:
    if not isinstance(value, dict):
        raise TypeError(f"{name} is {value!r}, not a mapping")
    return value


def _text(mapping: dict[str, Any], key: str) -> str:
    value = mapping.get(key) or ""
    if not isinstance(value, str):
        raise TypeError(f"{key} is {value!r}, not a string")
    return value
