"""A node's kubelet: its unit, how its configuration differs from kubeadm's, and the API server that it uses."""

import re
from base64 import b64decode
from collections.abc import Iterator, Mapping
from datetime import UTC, datetime

from kubectl_upgrade.facts.hosts.files import kubelet_patches, parsed_document
from kubectl_upgrade.facts.hosts.lines import Lines, UnreadableError, parser
from kubectl_upgrade.facts.kubeadm.kubelet_capacity import shrinking_fields
from kubectl_upgrade.facts.kubeadm.kubelet_config import fields
from kubectl_upgrade.model.cluster.endpoint import EndpointSeen
from kubectl_upgrade.model.facts import Kubelet
from kubectl_upgrade.model.host.configuration import Difference, KubeletSettings
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.text.parse_errors import ParseError

# older versions of kubeadm do not find it in a dry run
_NODE_SPECIFIC = frozenset({"containerRuntimeEndpoint"})
# numbers, booleans, durations, sizes and paths: any other value may hold a secret
_SHOWN = re.compile(r"true|false|[0-9.]+|\"([0-9.]+[a-zA-Z%]{0,3}|/[\w./-]+)\"")


@parser
def kubelet(lines: Lines) -> Kubelet:
    """The kubelet's unit on a node."""
    return Kubelet(
        active=lines.yes("active"),
        restarts=int(lines.one("restarts")),
        healthy=lines.one("healthz") in {"ok", "off"},
        last_lines=lines.all("log"),
    )


@parser
def kubelet_settings(lines: Lines) -> KubeletSettings:
    """The configuration of a node's kubelet, field by field."""
    here, changed = _configuration(lines.one("config")), float(lines.one("changed"))
    unknown = " ".join(lines.all("unknown"))
    # The keys hold files in base64: `config` is kubeadm's config.yaml on the node, `rendered` is what kubeadm would
    # write there, and `instead` is present if the kubelet reads another file.
    if lines.all("instead"):
        unread = () if unknown else _unread(here, _configuration(lines.one("instead")), lines.one("rendered"))
        return KubeletSettings(differences=(), unread=unread, runtime=lines.one("runtime"))
    if unknown:
        return KubeletSettings(differences=Unknown(unknown), changed=changed, runtime=lines.one("runtime"))
    rendered = _configuration(lines.one("rendered"))
    return KubeletSettings(
        differences=tuple(_differences(here, rendered, f"file modified {_date(changed)}")),
        shrinking=shrinking_fields(here, rendered),
        changed=changed,
        patched=_patched(lines),
        runtime=lines.one("runtime"),
    )


def _patched(lines: Lines) -> tuple[str, ...]:
    """The names of the settings that kubeadm's patches on this node set, such as `kubelet/maxPods`."""
    try:
        return tuple(sorted({f"kubelet/{name}" for _, patch in kubelet_patches(lines) for name in patch}))
    except UnreadableError:  # the fact kubelet-config reports it, and manual edits must still be kept
        return ()


def _unread(written: Mapping[str, str], read: Mapping[str, str], encoded: str) -> tuple[Difference, ...]:
    """The changes that kubeadm would make to its own file, and that the file which the kubelet reads lacks."""
    rendered = _configuration(encoded)
    changed = {difference.what for difference in _differences(written or rendered, rendered, "")}
    return tuple(difference for difference in _differences(read, rendered, "") if difference.what in changed)


def _configuration(encoded: str) -> dict[str, str]:
    return fields(parsed_document(b64decode(encoded, validate=True), "the kubelet's configuration") or {})


def _date(seconds: float) -> str:
    return datetime.fromtimestamp(seconds, UTC).date().isoformat()


def _differences(here: Mapping[str, str], there: Mapping[str, str], by: str) -> Iterator[Difference]:
    for name in sorted((here.keys() | there.keys()) - _NODE_SPECIFIC):
        now, later = here.get(name), there.get(name)
        if now != later:
            yield Difference(what=f"kubelet/{name}", now=_shown(now), later=_shown(later), by=by)


def _shown(value: str | None) -> str | None:
    """The value for display: None if it is not set, and empty if it may be a secret."""
    if value is None:
        return None
    return value.strip('"') if _SHOWN.fullmatch(value) else ""


@parser
def kubelet_config_access(lines: Lines) -> bool:
    """Whether a node's kubelet may read the ConfigMap kube-system/kubelet-config.

    True for 200, False for 401 and 403. Any other status says nothing about permissions.
    """
    code = lines.one("code")
    if code not in {"200", "401", "403"}:
        raise ParseError(f"HTTP {code}")
    return code == "200"


@parser
def endpoint(lines: Lines) -> EndpointSeen:
    """Which API server a node's kubelet uses, and whether the cluster's endpoint answers from there."""
    said = lines.one("readyz")
    return EndpointSeen(
        kubelet=lines.one("kubelet"),
        endpoint=lines.one("endpoint"),
        own=lines.yes("own"),
        ready=said == "ok",
        said="" if said == "ok" else said,
        virtual_ip="".join(lines.all("virtual-ip")),
        virtual_ip_managers="".join(lines.all("virtual-ip-managers")),
        bgp_without_health_check="without-health-check" in lines.all("bgp"),
    )
