"""The JSON Schema of policy files, for editors. `make schema` writes it to schemas/."""

from typing import Any

from kubectl_upgrade.cli.policy.document import Containerd, Policy, Target
from kubectl_upgrade.documents.schema import Definitions, Schema
from kubectl_upgrade.planfile import schema as plan_schema


class _PolicyDefinitions(Definitions):
    """Also accepts a number for a version, because other YAML parsers read `to: 1.35` as one."""

    def of(self, hint: Any) -> Schema:
        made = super().of(hint)
        return {"anyOf": [made, {"type": "number"}]} if hint in {Target, Containerd} else made


def schema() -> Schema:
    """Return the JSON Schema of a policy.

    It cannot express the rules between fields, or the syntax of selectors and windows: `validate` checks those.
    """
    return plan_schema.document_schema(_PolicyDefinitions(), Policy, "Upgrade policy of kubectl upgrade-cp")
