"""The JSON Schema of policy files, for editors. `make schema` writes it to schemas/."""

import json
from typing import Any

from kubectl_upgrade.cli.policy.document import Containerd, Policy, Target
from kubectl_upgrade.documents.schema import Definitions, Schema
from kubectl_upgrade.planfile import schema as plan_schema

PUBLISHED = plan_schema.PUBLISHED.with_name("policy.v1.schema.json")


class _PolicyDefinitions(Definitions):
    """To other tools, a minor version without quotes is a number."""

    def of(self, hint: Any) -> Schema:
        made = super().of(hint)
        return {"anyOf": [made, {"type": "number"}]} if hint in {Target, Containerd} else made


def schema() -> Schema:
    """It cannot express the rules between fields, or the syntax of selectors and windows: `validate` checks those."""
    return plan_schema.document_schema(_PolicyDefinitions(), Policy, "Upgrade policy of kubectl upgrade-cp")


def schema_text() -> str:
    """The text of the published file."""
    return json.dumps(schema(), indent=2, ensure_ascii=False) + "\n"


if __name__ == "__main__":
    PUBLISHED.write_text(schema_text())
