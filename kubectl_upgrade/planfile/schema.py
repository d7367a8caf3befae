"""The JSON Schema of plan files, for editors and other tools. `make schema` writes it to schemas/."""

from functools import cache
from typing import Any

from jsonschema import Draft202012Validator

from kubectl_upgrade.documents.codec import fields_of
from kubectl_upgrade.documents.problem import Problem
from kubectl_upgrade.documents.schema import Definitions, Schema
from kubectl_upgrade.documents.yaml import Document
from kubectl_upgrade.planfile.findings import PreflightFinding
from kubectl_upgrade.planfile.plan import Plan, PlannedStep, PreflightEntry, StepEntry
from kubectl_upgrade.planfile.read import checked_plan, document_of, refuse
from kubectl_upgrade.steps import STEPS


def schema() -> Schema:
    """Schema of a whole plan. It cannot express the invariants, such as the order of steps: `validate` checks those."""
    return document_schema(_PlanDefinitions(), Plan, "Plan of kubectl upgrade-cp")


def document_schema(definitions: Definitions, kind: type, title: str) -> Schema:
    """The schema of a file that contains this class."""
    root = definitions.of(kind)
    return {
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": title,
        **root,
        "$defs": dict(sorted(definitions.known.items())),
    }


def validate(data: bytes, name: str) -> Plan:
    """Validate a plan as `apply` does, and also against the published schema with jsonschema, as other tools would."""
    return validate_document(document_of(data, name), name)


def validate_document(document: Document, name: str) -> Plan:
    """Like `validate`, for YAML that has been parsed."""
    plan = checked_plan(document, name)
    errors = _validator().iter_errors(plan.converted_from.data if plan.converted_from else document.data)
    refuse([Problem(tuple(error.absolute_path), error.message) for error in errors], document, name)
    return plan


@cache
def _validator() -> Draft202012Validator:
    """Building the schema takes much longer than checking a plan against it."""
    return Draft202012Validator(schema())


class _PlanDefinitions(Definitions):
    """A step's fields in `with` depend on the step that `do` names."""

    def object_of(self, cls: Any) -> Schema:
        if cls is not PlannedStep:
            return super().object_of(PreflightFinding if cls is PreflightEntry else cls)
        return {**super().object_of(StepEntry), "allOf": [self._with(name, step) for name, step in STEPS.items()]}

    def _with(self, name: str, step: Any) -> Schema:
        needed = {"required": ["with"]} if any(part.required for part in fields_of(step)) else {}
        chosen = {"properties": {"do": {"const": name}}, "required": ["do"]}
        return {"if": chosen, "then": {"properties": {"with": self.reference(step)}, **needed}}
