"""The terms of the glossary, the warnings of a review and the fields of plans and policies, for `explain`."""

from collections.abc import Iterator
from typing import NamedTuple

from kubectl_upgrade.cli.manual import definitions
from kubectl_upgrade.cli.policy.schema import schema as policy_schema
from kubectl_upgrade.planfile.schema import schema as plan_schema
from kubectl_upgrade.review.plan_warnings.base import REFUSED
from kubectl_upgrade.steps import STEPS


class Term(NamedTuple):
    """One meaning of a name."""

    name: str
    kind: str
    what: str


def terms() -> Iterator[Term]:
    """All terms, warnings and fields. A field without a description refers to the reference."""
    for name, meaning in definitions("reference/glossary").items():
        yield Term(name, "term", meaning)
    for name, meaning in definitions("reference/plan-file", "warnings-of-a-review").items():
        kind = name.partition("/")[0]
        allow = "It cannot be allowed." if kind in REFUSED else f"`validate --strict --allow {name}` accepts it."
        yield Term(kind, "warning", f"{meaning} {allow}")
    steps = {step.__name__: name for name, step in STEPS.items()}
    for file, schema, page in (
        ("plan", plan_schema(), "reference/plan-file/fields"),
        ("policy", policy_schema(), "guides/policy"),
    ):
        for owner, definition in schema["$defs"].items():
            if owner in steps:
                kind, otherwise = f"field of the step {steps[owner]}", f"see `explain {steps[owner]}`"
            else:
                kind, otherwise = f"field of {owner} in a {file}", f"see `explain {page}`"
            for name, field in definition.get("properties", {}).items():
                yield Term(name, kind, field.get("description", otherwise))
