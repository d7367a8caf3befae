"""The JSON Schema of repair plans. `make schema` writes it to schemas/."""

from jsonschema import Draft202012Validator

from kubectl_upgrade.documents.problem import Problem
from kubectl_upgrade.documents.schema import Definitions, Schema
from kubectl_upgrade.planfile import schema as upgrade_schema
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.read import document_of, refuse
from kubectl_upgrade.repair.plans.plan import RepairPlan
from kubectl_upgrade.repair.plans.plan_file import is_repair, repair_plan


def schema() -> Schema:
    """Return the JSON Schema of a repair plan. It cannot express the order of the stages, which `validate` checks."""
    return upgrade_schema.document_schema(Definitions(), RepairPlan, "Repair plan of kubectl upgrade-cp")


def validate_any(data: bytes, name: str) -> Plan | RepairPlan:
    """Validate a plan of either kind as `apply` does, and also against its published schema."""
    document = document_of(data, name)
    if not is_repair(document):
        return upgrade_schema.validate_document(document, name)
    plan = repair_plan(document, name)
    errors = Draft202012Validator(schema()).iter_errors(document.data)
    refuse([Problem(tuple(error.absolute_path), error.message) for error in errors], document, name)
    return plan
