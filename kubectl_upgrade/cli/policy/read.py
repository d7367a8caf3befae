"""Reads a policy file, and reports its problems with their lines."""

import re
import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, fields, replace
from itertools import islice
from pathlib import Path
from shlex import quote
from typing import Any

from kubectl_upgrade.cli.connecting.connection import Connection
from kubectl_upgrade.cli.plan_files.plan_file import STDIN, name_of
from kubectl_upgrade.cli.policy.document import Policy
from kubectl_upgrade.cli.policy.rules import violations
from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.documents.codec import camel, decoder
from kubectl_upgrade.documents.limits import read_limited
from kubectl_upgrade.documents.problem import Problem, quote_value
from kubectl_upgrade.documents.yaml import Document, DocumentError, read_yaml
from kubectl_upgrade.model.errors import UsageError
from kubectl_upgrade.model.names import POLICY_API_VERSION, POLICY_KIND
from kubectl_upgrade.planfile.plan import KIND, REPAIR_KIND

_SHOWN = 10
_FIX = "correct the file; `kubectl upgrade-cp explain guides/policy/the-policy-file` describes its fields"
_HEADER = f"a policy begins with the lines `apiVersion: {POLICY_API_VERSION}` and `kind: {POLICY_KIND}`"
# Lists that are empty when all their items are commented out. Any other field without a value is a mistake, and an
# empty `select` would mean all workers.
_MAY_BE_BLANK = ("via", "exclude", "pools", "waivers")
_EMPTY_SELECT = (
    "list workers, or remove `select` to upgrade all of them; to leave all for later, also add --pause-after add-ons "
    "to `apply`"
)
_NO_ACCESS = "a policy cannot configure access, URLs or hooks: use flags, or see `kubectl upgrade-cp config`"
# unknown fields whose nearest spelling is not what the user meant
_INSTEAD = {
    **dict.fromkeys(("ssh", "noHooks", *(camel(field.name) for field in fields(Connection))), _NO_ACCESS),
    **dict.fromkeys(("version", "target", "kubernetesVersion"), "`to` names the target version"),
    **dict.fromkeys(("force", "waiveUntil"), "list each waiver under `waivers`, with check, reason and until"),
    **dict.fromkeys(("metadata", "spec"), "a policy has its fields at the top level, and no metadata"),
    "noTrial": "write `trial: false`",
}


@dataclass(frozen=True, slots=True)
class PolicySource:
    """A policy, and where its values are in its file."""

    policy: Policy
    document: Document
    name: str

    def at(self, *where: str | int) -> str:
        """Return the position of the value with this path of keys and indexes, such as `upgrade.yaml:12:3`."""
        line, column = self.document.position(where)
        return f"{self.name}:{line}:{column}"

    def refuse(self, problems: Sequence[Problem]) -> None:
        """Raise UsageError if there are problems, with the line of each."""
        lines = list(islice(self.document.located(problems, self.name, "policy"), _SHOWN))
        if len(problems) > _SHOWN:
            lines.append(f"{self.name}: {len(problems) - _SHOWN} more")
        if lines:
            raise UsageError("\n".join(lines), _FIX)


def read_policy(path: Path) -> PolicySource:
    """Read the file, or stdin. Raises UsageError if it is unreadable, invalid, or not a policy."""
    return parse_policy(_content(path), name_of(path))


def parse_policy(data: bytes, name: str) -> PolicySource:
    """Like `read_policy`, for a file's content."""
    document = _document(data, name)
    problems: list[Problem] = []
    policy = decoder(Policy)(_tidied(_policy_data(document, name)), (), problems)
    source = PolicySource(policy, document, name)
    source.refuse([*_with_hints(problems, document)] or [*violations(policy)])
    return source


def _content(path: Path) -> bytes:
    if path == STDIN and sys.stdin.isatty():
        notify("reading the policy from the terminal; end it with Ctrl-D")
    try:
        return read_limited(sys.stdin.buffer if path == STDIN else path)
    except OSError as error:
        raise UsageError(
            f"the policy {name_of(path)} cannot be read: {error.strerror}",
            fix="-f names an existing policy file (see `kubectl upgrade-cp explain guides/policy`); "
            "-o names the file for the plan",
        ) from error


def _document(data: bytes, name: str) -> Document:
    try:
        return read_yaml(data, anchors=True, own=True)
    except DocumentError as error:
        line, column = error.position
        raise UsageError(f"{name}:{line}:{column}: {error.message}", error.fix or _FIX) from error


def _policy_data(document: Document, name: str) -> dict[str, Any]:
    """Return the document's top-level mapping. Raises UsageError if its `kind` is not that of a policy.

    A file of another kind thus gets one message, instead of one for each of its unknown fields.
    """
    data = document.data if isinstance(document.data, dict) else {}
    kind = data.get("kind")
    if kind in (KIND, REPAIR_KIND):
        raise UsageError(
            f"{name} is a plan, but -f takes an upgrade policy, from which a plan is made",
            fix=f"review this plan with `kubectl upgrade-cp show {quote(name)}`; to write a new one there, use -o",
        )
    if kind == POLICY_KIND:
        return data
    if document.data is None:
        problem = "is empty"
    elif kind is None:
        problem = "has no `kind`"
    elif kind == "Config":
        problem = "is a kubeconfig"
    else:
        problem = f"is of kind {quote_value(kind)}"
    raise UsageError(f"{name} {problem}, so it is not a policy", fix=_HEADER)


def _tidied(data: dict[str, Any]) -> dict[str, Any]:
    """Drop blank lists, and join the lines of each waiver's reason."""
    kept = {key: value for key, value in data.items() if value is not None or key not in _MAY_BE_BLANK}
    if isinstance(kept.get("waivers"), list):
        kept["waivers"] = [
            waiver | {"reason": re.sub(r" *\n+ *", " ", waiver["reason"]).strip()}
            if isinstance(waiver, dict) and isinstance(waiver.get("reason"), str)
            else waiver
            for waiver in kept["waivers"]
        ]
    return kept


def _with_hints(problems: Sequence[Problem], document: Document) -> Iterator[Problem]:
    """Yield the problems, with better advice for an empty `select` and for the fields in _INSTEAD."""
    selects_nothing = isinstance(document.data, dict) and document.data.get("select") in (None, [])
    for problem in problems:
        instead = problem.in_key and len(problem.where) == 1 and _INSTEAD.get(str(problem.where[0]))
        if problem.where == ("select",) and selects_nothing:
            yield replace(problem, message="the list is empty", fix=_EMPTY_SELECT)
        elif instead:
            yield replace(problem, fix=instead)
        else:
            yield problem
