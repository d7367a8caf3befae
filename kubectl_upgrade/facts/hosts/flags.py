"""The flags and feature gates of a node's kubelet and static pods, by the file that sets them."""

import re
from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import Any

from kubectl_upgrade.facts.hosts.files import NodeFile, files, kubelet_patches, patches
from kubectl_upgrade.facts.hosts.lines import Lines, parser
from kubectl_upgrade.facts.hosts.manifests import container_of
from kubectl_upgrade.model.host.configuration import ComponentFlags, component_flags, settings
from kubectl_upgrade.model.names import CONTROL_PLANE_COMPONENTS
from kubectl_upgrade.text.parse_errors import ParseError

_FLAG = re.compile(r"--?([A-Za-z][\w.-]*)(?:=(.*))?", re.DOTALL)


@parser
def flags(lines: Lines) -> tuple[ComponentFlags, ...]:
    """The flags and feature gates of a node's kubelet and static pods, and the file that each comes from."""
    words: dict[str, list[tuple[str, str]]] = {}
    for line in lines.all("kubelet-flag"):
        # `NAME VALUE FILE`, where `-` stands for an empty value
        name, value, place = line.split(" ", 2)
        words.setdefault(place, []).append((name, "" if value == "-" else value))
    if not words:
        raise ParseError("no flag of the kubelet")
    return (
        *(component_flags("kubelet", place, given) for place, given in words.items()),
        *_kubelet_gates(lines),
        *_static_pods(lines),
    )


def _kubelet_gates(lines: Lines) -> Iterator[ComponentFlags]:
    """Yield the feature gates in each of the kubelet's configuration files, drop-ins and patches.

    kubeadm's patches count only if the kubelet reads the file that they apply to.
    """
    sources = [(file, file.mapping()) for kind in ("config", "drop-in") for file in files(lines, kind)]
    if lines.yes("from-kubeadm"):
        sources.extend(kubelet_patches(lines))
    gates: dict[str, dict[str, Any]] = {}
    for file, configuration in sources:
        gates.setdefault(file.path, {}).update(file.object(configuration.get("featureGates") or {}))
    for place, named in gates.items():
        given = settings({gate: value for gate, value in named.items() if value is not None})
        if given:
            yield component_flags("kubelet", place, (), given)


def _static_pods(lines: Lines) -> Iterator[ComponentFlags]:
    """Yield the flags in each control plane component's manifest, and in each of its patches."""
    manifests = {file.path.rpartition("/")[2]: file for file in files(lines, "manifest")}
    empty = lines.all("empty-directory")
    for component in ("etcd", *CONTROL_PLANE_COMPONENTS):
        if manifest := manifests.get(f"{component}.yaml"):
            given = list(_flags_in(_command(manifest, component)))
            unused = tuple(name for name, value in given if value in empty)
            yield replace(component_flags(component, manifest.path, given), empty_directories=unused)
        for patch, _ in patches(lines, component):
            if given := list(_flags_in(_strings(patch.documents(), set()))):
                yield component_flags(component, patch.path, given)


def _command(manifest: NodeFile, component: str) -> list[str]:
    """The command and arguments of the container that is named like the component."""
    container = container_of(manifest, component)
    return [word for key in ("command", "args") for word in container.get(key) or () if isinstance(word, str)]


def _strings(value: object, seen: set[int]) -> Iterator[str]:
    """Every string in a patch of any type. YAML aliases are followed once."""
    if isinstance(value, str):
        yield value
    elif isinstance(value, list | dict) and id(value) not in seen:
        seen.add(id(value))
        parts = value.values() if isinstance(value, dict) else value
        for part in parts:
            yield from _strings(part, seen)


def _flags_in(words: Iterable[str]) -> Iterator[tuple[str, str]]:
    """The name and value of each flag, written as `--name=value` or as `--name value`."""
    listed = list(words)
    for word, following in zip(listed, (*listed[1:], ""), strict=False):
        if flag := _FLAG.fullmatch(word):
            yield flag[1], flag[2] or ("" if following.startswith("-") else following)
