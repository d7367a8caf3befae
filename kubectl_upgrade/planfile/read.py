"""Reads plan files, and reports all their problems with line numbers."""

import re
from collections.abc import Sequence
from dataclasses import replace
from itertools import islice
from shlex import quote

from kubectl_upgrade import __version__
from kubectl_upgrade.documents.codec import decoder
from kubectl_upgrade.documents.problem import Problem, quote_value
from kubectl_upgrade.documents.yaml import Document, DocumentError, read_yaml
from kubectl_upgrade.model.errors import PlanError
from kubectl_upgrade.model.names import POLICY_KIND
from kubectl_upgrade.older_formats import plan_v1
from kubectl_upgrade.planfile.findings import expand_findings
from kubectl_upgrade.planfile.invariants import check
from kubectl_upgrade.planfile.plan import API_VERSION, KIND, REPAIR_KIND, Plan

# `madeBy` in plans that this version writes. Whether a plan can be read depends on its `apiVersion` alone.
MADE_BY = __version__.rpartition(".")[0]

# the formats of plans that this version reads
API_VERSIONS = (plan_v1.API_VERSION, API_VERSION)

_MINOR = re.compile(r"[0-9]{1,4}\.[0-9]{1,4}")
_ORIGIN = re.compile("^# Generated (.*)", re.MULTILINE)
_SHOWN = 10
_FIX = "correct the plan, or write a new one with `kubectl upgrade-cp plan`"


def load_checked(data: bytes, name: str) -> Plan:
    """Read a plan that is safe to apply. PlanError lists all problems. `name`: the file's name for messages."""
    return checked_plan(document_of(data, name), name)


def checked_plan(document: Document, name: str, *, for_review: bool = False) -> Plan:
    """Convert a document to a plan and check that it is safe. PlanError lists all problems.

    `for_review`: accept a plan that has no hops because a check has blocked it. Never apply the result.
    """
    plan = unchecked_plan(document, name)
    may_lack_hops = for_review and not plan.hops and any(entry.result == "blocker" for entry in plan.preflight)
    problems = (problem for problem in check(plan) if not (may_lack_hops and problem.where == ("hops",)))
    refuse(list(problems), document, name)
    return plan


def load_unchecked(data: bytes, name: str) -> Plan:
    """Read a plan without checking that it is safe. Use the result to show the plan, never to apply it."""
    return unchecked_plan(document_of(data, name), name)


def document_of(data: bytes, name: str) -> Document:
    """Parse the YAML. Raises PlanError if it is invalid, or uses features that plans may not use."""
    try:
        return read_yaml(data)
    except DocumentError as error:
        line, column = error.position
        raise PlanError(f"{name}:{line}:{column}: {error.message}", error.fix or _FIX) from error


def unchecked_plan(document: Document, name: str) -> Plan:
    """Convert a document to a plan, without checking that it is safe."""
    _need_plan(document, name)
    refuse(_unknown_format(document), document, name)
    problems: list[Problem] = []
    data, findings = document.data, None
    converted = plan_v1.convert(document)
    if converted is not None:
        data = converted.data
    if isinstance(data, dict):
        data = dict(data)
        findings = data.pop("preflight", [])
    plan: Plan = decoder(Plan)(data, (), problems)
    preflight = expand_findings(findings, problems) if isinstance(data, dict) else ()
    refuse(problems, document, name)
    origin = _ORIGIN.search(document.header)
    plan = replace(plan, preflight=preflight, origin=origin[1] if origin else "")
    if converted is not None:
        object.__setattr__(plan, "converted_from", converted)
    return plan


def _need_plan(document: Document, name: str) -> None:
    """Refuse a file of another kind with one message, instead of listing all of its unknown fields."""
    data = document.data if isinstance(document.data, dict) else {}
    kind = data.get("kind", KIND)
    if kind == REPAIR_KIND:
        raise PlanError(
            f"{name} is a repair plan, which cannot be used here",
            fix="pass the file itself to show, validate, apply, status or abort",
        )
    if kind == POLICY_KIND:
        raise PlanError(
            f"{name} is an upgrade policy, not a plan",
            fix=f"make a plan from it with `kubectl upgrade-cp plan -f {quote(name)} -o p.yaml`, and use p.yaml here; "
            "keep it out of directories of plans",
        )
    if kind != KIND and data.get("apiVersion") not in API_VERSIONS:
        what = "a kubeconfig" if kind == "Config" else f"of kind {quote_value(kind)}"
        raise PlanError(
            f"{name} is {what}, not a plan", fix="specify a file that was written by `kubectl upgrade-cp plan`"
        )


def _unknown_format(document: Document) -> list[Problem]:
    """Report an unknown apiVersion. The rest of such a file is not checked: its fields may have another meaning."""
    api_version = document.data.get("apiVersion", API_VERSION) if isinstance(document.data, dict) else API_VERSION
    if api_version in API_VERSIONS:
        return []
    message = (
        f"version {__version__} of this tool cannot read the format {quote_value(api_version)}; "
        f"it reads {' and '.join(API_VERSIONS)}"
    )
    return [Problem(("apiVersion",), message)]


def refuse(problems: Sequence[Problem], document: Document, name: str) -> None:
    """Raise PlanError if there are problems, with the line of each."""
    if not problems:
        return
    lines = list(islice(document.located(problems, name, "plan"), _SHOWN))
    if len(problems) > _SHOWN:
        lines.append(f"{name}: {len(problems) - _SHOWN} more")
    raise PlanError("\n".join(lines), _fix(document))


def _fix(document: Document) -> str:
    """Say what to do. If a newer version of the tool made the plan, this version may not know all its fields."""
    made_by = document.data.get("madeBy") if isinstance(document.data, dict) else None
    if isinstance(made_by, str) and _MINOR.fullmatch(made_by) and _numbers(made_by) > _numbers(MADE_BY):
        return f"the plan was made by version {made_by} of this tool, but this is {__version__}: use {made_by} or later"
    return _FIX


def _numbers(version: str) -> list[int]:
    return [int(part) for part in version.split(".")]
