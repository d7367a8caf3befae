"""Turns the documents in the output of one trial into differences.

A trial reports each document twice, in base64: as it is (`old`) and as the new kubeadm writes it (`new`). `sent` maps
(document name, `old` or `new`) to that text.
"""

import base64
import json
import re
from collections.abc import Iterator, Mapping
from functools import lru_cache
from typing import NamedTuple

from kubectl_upgrade.differences import diff, kubelet
from kubectl_upgrade.differences.diff import as_flags, as_text, as_yaml, difference, parsed_flags, parsed_yaml
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.software.binaries import TryControlPlane, TryKubelet
from kubectl_upgrade.text.formatting import visible
from kubectl_upgrade.world import Machine

type Lines = tuple[str, ...]

CONFIG_MAP = "ConfigMap "
_MANIFESTS = tuple(
    f"/etc/kubernetes/manifests/{name}.yaml"
    for name in ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
)
_CONFIG_MAPS = tuple(f"configmaps/{name}" for name in ("kubeadm-config", "kubelet-config", "kube-proxy", "coredns"))
_KUBELET_FILES = (kubelet.CONFIG, kubelet.FLAGS, kubelet.INSTANCE_CONFIG)
_YAML_KEYS = frozenset({"ClusterConfiguration", "kubelet", "config.conf", "kubeconfig.conf"})
_KNOWN_KEYS = _YAML_KEYS | {"Corefile", "Corefile-backup"}
# settings whose values identify a node, and what stands for them in a difference that several nodes share
_IDENTITIES = (
    (re.compile(r"--initial-cluster=([^\s\"',]{1,300},[^\s\"']{1,3000})"), "<members>"),
    (re.compile(r"(?:--provider-id=|providerID: )([^\s\"']{1,300})"), "<provider ID>"),
    (re.compile(r"--(?:hostname-override|name)=([\w.-]{1,253})"), "<node>"),
    (re.compile(r"--(?:advertise-address|node-ip)=([0-9a-f.:,]{3,100})"), "<address>"),
    (re.compile(r"--initial-advertise-peer-urls=https://\[?([0-9a-f.:]{3,50})\]?:[0-9]+"), "<address>"),
)


class _Texts(NamedTuple):
    """A document before and after the trial."""

    old: str
    new: str


def shows_differences(step: Step) -> bool:
    """Whether the step reports documents. The first trial of a two-step upgrade has only an intermediate state."""
    return isinstance(step, TryKubelet) or (isinstance(step, TryControlPlane) and step.emulated == "none")


def compare(step_id: str, output: str, version: Version, node: Machine) -> journal_event.Differences:
    """Compare the documents that a trial has reported. Whatever a node has sent, this raises no error."""
    lines = output.splitlines()
    sent = {(name, side): text for name, side, text, *_ in Tag.DOCUMENT.fields(lines)}
    reasons = {name: " ".join(why) for name, *why in Tag.NO_DOCUMENT.fields(lines)}
    differences: dict[str, Lines] = {}
    not_shown = {}
    for name in (*_MANIFESTS, kubelet.CONFIG, *_CONFIG_MAPS):
        # the kubelet's files depend on each other
        parts = _KUBELET_FILES if name == kubelet.CONFIG else (name,)
        why = next((reasons[part] for part in parts if part in reasons), "")
        if not why and ((name, "old") in sent or (name, "new") in sent):
            try:
                differences |= _differences(name, version, sent)
            except diff.NotComparableError as error:
                why = str(error)
            except Exception:  # noqa: BLE001 - a difference never stops a run, and the message might quote a secret
                why = "the node's report of it cannot be parsed"
        if why:
            not_shown[_display_name(name)] = visible(why)
    return journal_event.Differences(
        step_id,
        differences=differences,
        not_shown=not_shown,
        identity=_identity(node, sent, "\n".join(line for hunks in differences.values() for line in hunks)),
        skipped=visible(next(iter(Tag.NOT_TRIED.texts(lines)), "")),
    )


def _display_name(name: str) -> str:
    return name.replace("configmaps/", CONFIG_MAP)


def _decoded(encoded: str) -> str:
    return base64.b64decode(encoded, validate=True).decode("utf-8-sig", errors="replace")


def _differences(name: str, version: Version, sent: Mapping[tuple[str, str], str]) -> dict[str, Lines]:
    """Compare one document, and return its diff by display name. config.yaml stands for all of the kubelet's files."""

    def texts(document: str) -> _Texts:
        return _Texts(old=_decoded(sent[document, "old"]), new=_decoded(sent[document, "new"]))

    if name in _MANIFESTS:
        return _manifest_differences(name, texts(name))
    if name in _CONFIG_MAPS:
        return _config_map_differences(name, texts(name))
    instance_config = _decoded(sent[kubelet.INSTANCE_CONFIG, "old"])
    return _kubelet_differences(version, texts(kubelet.CONFIG), texts(kubelet.FLAGS), instance_config)


def _manifest_differences(name: str, manifest: _Texts) -> dict[str, Lines]:
    return {name: difference(parsed_yaml(manifest.old), parsed_yaml(manifest.new), as_yaml)}


def _config_map_differences(name: str, config_map: _Texts) -> dict[str, Lines]:
    if not config_map.old and not config_map.new:
        return {}
    return {_display_name(name): tuple(_config_map(_data(config_map.old), _data(config_map.new)))}


@lru_cache(maxsize=32)  # most workers have the same files
def _kubelet_differences(version: Version, config: _Texts, flags: _Texts, instance_config: str) -> dict[str, Lines]:
    """The diff of each kubelet file. A dry run writes no instance-config.yaml, so the new one is derived."""
    old_config, old_flags, old_instance = parsed_yaml(config.old), parsed_flags(flags.old), parsed_yaml(instance_config)
    new_config, new_flags, new_instance = kubelet.new_files(
        version, parsed_yaml(config.new), parsed_flags(flags.new), old_instance
    )
    differences = {}
    if old_config or new_config:
        differences[kubelet.CONFIG] = difference(old_config, new_config, as_yaml)
    if old_flags or new_flags:
        differences[kubelet.FLAGS] = difference(old_flags, new_flags, as_flags)
    if old_instance or new_instance:
        differences[kubelet.INSTANCE_CONFIG] = difference(old_instance, new_instance, as_yaml)
    return differences


def _data(config_map: str) -> dict[str, str]:
    return (json.loads(config_map).get("data") or {}) if config_map else {}


def _config_map(old: Mapping[str, str], new: Mapping[str, str]) -> Iterator[str]:
    """One difference for the whole ConfigMap. Of a key that kubeadm does not know, only the name is shown."""
    for key in sorted({*old, *new} & _KNOWN_KEYS):
        before, after = old.get(key, ""), new.get(key, "")
        if key in _YAML_KEYS:
            lines = difference(parsed_yaml(before), parsed_yaml(after), as_yaml)
        else:
            lines = difference(before, after, as_text)
        yield from (f"@@ {key}{line[2:]}" if line.startswith("@@") else line for line in lines)
    was, will = ({key: text for key, text in data.items() if key not in _KNOWN_KEYS} for data in (old, new))
    yield from difference(was, will, diff.as_hidden_values)


def _identity(node: Machine, sent: Mapping[tuple[str, str], str], shown: str) -> dict[str, str]:
    """The values in `shown` that are specific to this node, each with its placeholder: `{"cp1": "<node>"}`.

    The summary uses them to group nodes whose differences are otherwise equal.
    """
    placeholders = {node.name: "<node>", node.address: "<address>"}
    for (name, _), encoded in sent.items():
        try:
            text = _decoded(encoded) if name in _MANIFESTS or name in _KUBELET_FILES else ""
        except ValueError:
            continue
        placeholders |= {
            match[1]: placeholder for pattern, placeholder in _IDENTITIES if (match := pattern.search(text))
        }
    return {value: placeholder for value, placeholder in placeholders.items() if value in shown}
