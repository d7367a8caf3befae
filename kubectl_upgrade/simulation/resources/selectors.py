"""Label and field selectors, as the API server reads them."""

import re
from collections.abc import Callable, Mapping
from typing import Any

from kubectl_upgrade.simulation.faults import UnplannedError
from kubectl_upgrade.world import Json

type Test = Callable[[Mapping[str, str]], bool]

_KEY = r"(?P<key>[A-Za-z0-9][A-Za-z0-9._/-]*)"
_EQUALITY = re.compile(rf"{_KEY}\s*(?P<op>!=|==|=)\s*(?P<value>[A-Za-z0-9._-]*)")
_SET = re.compile(rf"{_KEY}\s+(?P<op>in|notin)\s+\((?P<values>[^()]+)\)")
_EXISTS = re.compile(rf"(?P<absent>!?){_KEY}")
_FIELD = re.compile(r"(?P<key>[A-Za-z.]+)(?P<op>!=|==|=)(?P<value>[A-Za-z0-9._/-]*)")
# the fields that the API server can select by; for others it answers 400
_POD_FIELDS = frozenset({"metadata.name", "metadata.namespace", "spec.nodeName", "status.phase"})
_INVOLVED_OBJECT = ("involvedObject.uid", "involvedObject.kind", "involvedObject.name")
_FIELDS = {
    "Pod": _POD_FIELDS,
    "Node": frozenset({"metadata.name", "spec.unschedulable"}),
    "ResourceSlice": frozenset({"metadata.name", "spec.nodeName", "spec.driver"}),
    "Event": frozenset({"metadata.name", "metadata.namespace", "type", *_INVOLVED_OBJECT}),
    "CertificateSigningRequest": frozenset({"metadata.name", "spec.signerName"}),
}
_OTHER_FIELDS = frozenset({"metadata.name", "metadata.namespace"})


def label_tests(selector: str) -> list[Test]:
    """Turn `tier=control-plane,!legacy,env in (a,b)` into tests of an object's labels. All of them must pass."""
    parts = re.split(r",(?![^()]*\))", selector) if selector else []
    return [_label_test(part.strip(), selector) for part in parts]


def _label_test(part: str, selector: str) -> Test:
    if match := _SET.fullmatch(part):
        values = {value.strip() for value in match["values"].split(",")}
        key, inside = match["key"], match["op"] == "in"
        return lambda labels: (labels.get(key) in values) == inside
    if match := _EQUALITY.fullmatch(part):
        key, value, equal = match["key"], match["value"], match["op"] != "!="
        return lambda labels: (labels.get(key) == value) == equal
    if match := _EXISTS.fullmatch(part):
        key, wanted = match["key"], not match["absent"]
        return lambda labels: (key in labels) == wanted
    raise UnplannedError(f"the API server would not understand the label selector {selector!r}")


def field_terms(selector: str, kind: str) -> list[tuple[str, str, bool]]:
    """Parse `spec.nodeName=w1,status.phase!=Failed` into (field, value, equal?)."""
    if not selector:
        return []
    terms = []
    for part in selector.split(","):
        match = _FIELD.fullmatch(part.strip())
        if match is None or match["key"] not in _FIELDS.get(kind, _OTHER_FIELDS):
            raise UnplannedError(f"the API server cannot select a {kind} by {part!r}")
        terms.append((match["key"], match["value"], match["op"] != "!="))
    return terms


def has_field(obj: Json, field: str, value: str) -> bool:
    """Whether a field, written with dots, has this value. A missing field counts as empty."""
    here: Any = obj
    for key in field.split("."):
        here = here.get(key, {})
    text = str(here).lower() if isinstance(here, bool) else here or ""
    return bool(text == value)


def matches_labels(obj: Json, match_labels: Mapping[str, str]) -> bool:
    """Whether an object's labels match a workload's `selector.matchLabels`."""
    labels = obj["metadata"].get("labels", {})
    return all(labels.get(key) == value for key, value in match_labels.items())
