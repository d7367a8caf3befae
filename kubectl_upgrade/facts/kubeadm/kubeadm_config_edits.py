"""Edits ClusterConfiguration and kubeadm's other documents. Comments, quotes and the order of keys are preserved.

Every function raises ValueError if the text is not structured as it expects.
"""

from collections.abc import Collection, Mapping
from functools import lru_cache
from io import StringIO
from typing import Any

import yaml
from ruamel.yaml import YAML
from ruamel.yaml.comments import CommentedMap, CommentedSeq
from ruamel.yaml.error import YAMLError
from ruamel.yaml.scalarstring import DoubleQuotedScalarString

from kubectl_upgrade.documents.guarded_yaml import only_document
from kubectl_upgrade.model.cluster.kubeadm_config import EMULATED_VERSION, SECTIONS, emulated_value
from kubectl_upgrade.model.host.configuration import without_gates
from kubectl_upgrade.model.names import CONTROL_PLANE_COMPONENTS
from kubectl_upgrade.text.parse_errors import ParseError, parse_failure

NONE = "none"


def with_etcd_tag(text: str, tag: str) -> str:
    """Set etcd.local.imageTag, or remove it if the tag is `none`."""
    document = _load(text)
    if _section(document, "etcd").get("external"):
        raise ParseError("etcd is external")
    local = _section(document, SECTIONS["etcd"])
    if tag == NONE:
        local.pop("imageTag", None)
    else:
        _set(local, "imageTag", _string(tag))
    return _dump(document)


def extra_args(text: str, component: str) -> dict[str, str]:
    """Return a component's extraArgs by name. The last value of a repeated name counts."""
    return {str(argument["name"]): str(argument.get("value", "")) for argument in _arguments(_load(text), component)}


def with_extra_args(text: str, component: str, changes: Mapping[str, str | None]) -> str:
    """Set these extraArgs of a component, and remove those whose value is None."""
    document = _load(text)
    kept = [argument for argument in _arguments(document, component) if argument["name"] not in changes]
    added = [CommentedMap(name=name, value=_string(value)) for name, value in changes.items() if value is not None]
    section = _section(document, SECTIONS[component])
    if kept or added:
        _set(section, "extraArgs", CommentedSeq([*kept, *added]))
    else:
        section.pop("extraArgs", None)
    return _dump(document)


def without_feature_gates(text: str, component: str, gates: Collection[str]) -> str:
    """Remove these gates from the component's extraArgs, or from the field featureGates if it is kubeadm, the kubelet
    or kube-proxy. `text` is the document that configures the component.
    """
    document = _load(text, "the configuration")
    if component in SECTIONS:
        parent, key = _section(document, SECTIONS[component]), "extraArgs"
        _drop_from_arguments(parent.get(key) or [], gates)
    else:
        parent, key = document, "featureGates"
        for gate in gates:
            _mapping(parent.get(key), key).pop(gate, None)
    if not parent.get(key):
        parent.pop(key, None)
    return _dump(document)


def _drop_from_arguments(arguments: Any, gates: Collection[str]) -> None:
    """Remove the gates from each feature-gates argument in place, and remove an argument that becomes empty.

    kubeadm.k8s.io/v1beta3 has a mapping, and v1beta4 a list in which a name may be repeated.
    """
    if isinstance(arguments, dict):
        slots = [(name, name, arguments, name) for name in arguments]
    else:
        slots = [(index, argument.get("name"), argument, "value") for index, argument in enumerate(arguments)]
    for position, name, holder, key in reversed(slots):
        if str(name).replace("_", "-") == "feature-gates":
            holder[key] = without_gates(str(holder.get(key, "")), gates)
            if not holder[key]:
                del arguments[position]


def with_emulation(text: str, line: str) -> str:
    """Make all three components emulate a minor, such as `v1.36`. None of them may have the argument yet."""
    for component in CONTROL_PLANE_COMPONENTS:
        if EMULATED_VERSION in extra_args(text, component):
            raise ParseError(f"{SECTIONS[component]}.extraArgs already has {EMULATED_VERSION}")
        text = with_extra_args(text, component, {EMULATED_VERSION: emulated_value(line)})
    return text


def without_emulation(text: str, line: str) -> str:
    """Revert `with_emulation`. An argument with another value stays."""
    for component in CONTROL_PLANE_COMPONENTS:
        if extra_args(text, component).get(EMULATED_VERSION) == emulated_value(line):
            text = with_extra_args(text, component, {EMULATED_VERSION: None})
    return text


@lru_cache(maxsize=8)  # a plan reads the same text several times
def why_not_emulating(text: str) -> str:
    """Return why `with_emulation` would fail, or an empty string."""
    try:
        document = _load(text)
        for component in CONTROL_PLANE_COMPONENTS:
            if any(argument["name"] == EMULATED_VERSION for argument in _arguments(document, component)):
                return f"{SECTIONS[component]}.extraArgs already has {EMULATED_VERSION}"
    except ValueError as error:
        return parse_failure(error)
    return ""


def _round_trip() -> YAML:
    parser = YAML()
    parser.preserve_quotes = True
    parser.width = 1 << 20
    return parser


def _load(text: str, kind: str = "ClusterConfiguration") -> CommentedMap:
    only_document(text, max_aliased=0)  # through an alias, an edit could change several places
    try:
        return _mapping(_round_trip().load(text), kind)
    except YAMLError as error:
        raise ParseError(parse_failure(error)) from error


def _dump(document: CommentedMap) -> str:
    written = StringIO()
    _round_trip().dump(document, written)
    return written.getvalue()


def _mapping(value: object, name: str) -> CommentedMap:
    if isinstance(value, CommentedMap):
        return value
    raise ParseError(f"{name} is not a mapping")


def _section(document: CommentedMap, path: str) -> CommentedMap:
    """Return the mapping at a path such as `etcd.local`, creating it if it is missing."""
    section = document
    for key in path.split("."):
        if section.get(key) is None:
            _set(section, key, CommentedMap())
        section = _mapping(section[key], path)
    return section


def _arguments(document: CommentedMap, component: str) -> list[Any]:
    arguments = _section(document, SECTIONS[component]).get("extraArgs") or []
    if isinstance(arguments, list) and all(isinstance(argument, dict) and "name" in argument for argument in arguments):
        return arguments
    raise ParseError(f"{SECTIONS[component]}.extraArgs is not a list of names and values, as in kubeadm.k8s.io/v1beta4")


def _set(mapping: CommentedMap, key: str, value: object) -> None:
    """Set a key. A new one is inserted in alphabetical order, as kubeadm writes them."""
    if not mapping:
        mapping.fa.set_block_style()
    if key in mapping:
        mapping[key] = value
    else:
        mapping.insert(sum(str(other) < key for other in mapping), key, value)


def _string(value: str) -> str:
    """Quote a value that kubeadm would not read as a string. It reads YAML 1.1, in which `on` is a boolean."""
    return value if yaml.safe_dump(value)[0] not in "'\"" else DoubleQuotedScalarString(value)
