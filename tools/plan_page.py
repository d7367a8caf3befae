"""Generates the tables of the fields of plans and policies in the manual, from their schemas."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

from kubectl_upgrade.checks import CHECKS
from kubectl_upgrade.cli.policy.schema import schema as policy_schema
from kubectl_upgrade.planfile.schema import schema as plan_schema
from kubectl_upgrade.steps import STEPS
from tools.proof.page import with_tables

_DOCS = Path(__file__).parents[1] / "docs"
PUBLISHED = (_DOCS / "reference/plan-file.md", _DOCS / "guides/policy.md")


def tables() -> dict[str, str]:
    """The generated blocks, by their names."""
    return {"plan-fields": _plan_fields(), "policy-fields": _policy_fields()}


def _plan_fields() -> str:
    """The plan first, then the types of its fields, in the order of their first use."""
    definitions = plan_schema()["$defs"]
    known = ["Plan"]
    # docs/reference/steps.md describes the values of steps
    for name in known:
        known += [found for found in _references(definitions[name].get("properties")) if found not in known]
    return "\n\n".join(part for name in known for part in _section(name, definitions[name]))


def _policy_fields() -> str:
    definitions = policy_schema()["$defs"]
    policy, pool = (definitions[name]["properties"] for name in ("Policy", "PolicyPool"))
    places = {(True, True): "top or pool", (True, False): "top", (False, True): "pool"}
    rows = (
        f"| `{field}` | {places[field in policy, field in pool]} | {_cell(part['description'])} |"
        for field, part in (pool | policy).items()
        if "description" in part
    )
    return "\n".join(("| Field | Where | Meaning |", "|---|---|---|", *rows))


def _references(part: Any) -> Iterator[str]:
    if isinstance(part, dict):
        if "$ref" in part:
            yield _name(part["$ref"])
        for value in part.values():
            yield from _references(value)
    elif isinstance(part, list):
        for value in part:
            yield from _references(value)


def _section(name: str, definition: dict[str, Any]) -> Iterator[str]:
    yield f"### {name}"
    yield definition["description"]
    required = definition.get("required", ())
    rows = ["| Field | Type | | Meaning |", "|---|---|---|---|"]
    for field, part in definition["properties"].items():
        if part.get("deprecated"):
            continue
        default = f"default `{_word(part['default'])}`" if "default" in part else ""
        needed = "required" if field in required else default
        rows.append(f"| `{field}` | {_kind(part)} | {needed} | {_cell(part.get('description', ''))} |")
    yield "\n".join(rows)


def _kind(part: dict[str, Any]) -> str:
    """The type of a field in words."""
    if "$ref" in part:
        name = _name(part["$ref"])
        return f"[{name}](#{name.lower()})"
    if "anyOf" in part:
        return " or ".join(map(_kind, part["anyOf"]))
    if "enum" in part:
        return _choice(part["enum"])
    if part["type"] == "array":
        return f"list of {_kind(part['items'])}"
    if part["type"] == "integer":
        return f"{part['minimum']} to {part['maximum']}"
    return {"string": "string", "boolean": "`true` or `false`", "object": "mapping"}[part["type"]]


def _choice(values: list[Any]) -> str:
    """The accepted values. Steps and checks are listed on their own pages."""
    if values == [*STEPS]:
        return "a [step](steps.md)"
    others = [value for value in values if value not in CHECKS]
    words = ", ".join(f"`{_word(value)}`" for value in others)
    return words if others == values else f"a [check](checks.md), {words}"


def _name(reference: str) -> str:
    return reference.rpartition("/")[2]


def _word(value: object) -> str:
    return str(value).lower() if isinstance(value, bool) else f"{value}"


def _cell(text: str) -> str:
    """Text for a cell of a table."""
    return " ".join(text.split()).replace("|", "\\|")


if __name__ == "__main__":
    for file in PUBLISHED:
        file.write_text(with_tables(file.read_text(), tables()))
