"""Label selectors, in the syntax of `kubectl get --selector`."""

import re
from collections.abc import Callable

from kubectl_upgrade.model.cluster.nodes import NodeObject

type NodeTest = Callable[[NodeObject], bool]

SELECTOR_FIX = "use a selector such as tier=web, zone!=a, gpu, !gpu or zone in (a,b)"

_KEY, _VALUE = r"[A-Za-z0-9](?:[-A-Za-z0-9_./]*[A-Za-z0-9])?", r"[-A-Za-z0-9_.]"
_EXISTS = re.compile(rf"(?P<not>!?) *(?P<key>{_KEY})")
_EQUALS = re.compile(rf"(?P<key>{_KEY}) *(?:(?P<not>!=)|==?) *(?P<values>{_VALUE}*)")
_IN = re.compile(rf"(?P<key>{_KEY}) +(?P<not>not)?in *\( *(?P<values>{_VALUE}+(?: *, *{_VALUE}+)*) *\)")
# a comma outside of parentheses
_AND = re.compile(r",(?![^()]*\))")


def selector_test(selector: str) -> NodeTest:
    """The test that a node passes if it matches every term. Raises ValueError for an invalid selector."""
    terms = [_term(text) for text in _AND.split(selector)]
    return lambda node: all(term(node) for term in terms)


def _term(text: str) -> NodeTest:
    """As in Kubernetes, `!=` and `notin` also match a node without the label."""
    if exists := _EXISTS.fullmatch(text.strip()):
        return lambda node: (exists["key"] in node.labels) != bool(exists["not"])
    match = _EQUALS.fullmatch(text.strip()) or _IN.fullmatch(text.strip())
    if match is None:
        raise ValueError(f"{text!r} is not a valid label selector")
    values = {value.strip() for value in match["values"].split(",")}
    return lambda node: (node.labels.get(match["key"]) in values) != bool(match["not"])
