"""Generates the JSON Schemas in schemas/ from the types."""

import json
from pathlib import Path

from kubectl_upgrade.cli.policy.schema import schema as policy_schema
from kubectl_upgrade.planfile.schema import schema as plan_schema
from kubectl_upgrade.repair.plans.schema import schema as repair_schema

_DIRECTORY = Path(__file__).parents[1] / "schemas"
PLAN_SCHEMA = _DIRECTORY / "plan.v2.schema.json"
PUBLISHED = {
    PLAN_SCHEMA: plan_schema,
    _DIRECTORY / "repair.v1.schema.json": repair_schema,
    _DIRECTORY / "policy.v1.schema.json": policy_schema,
}


def text_of(file: Path) -> str:
    """The text that this file must have."""
    return json.dumps(PUBLISHED[file](), indent=2, ensure_ascii=False) + "\n"


if __name__ == "__main__":
    for published in PUBLISHED:
        published.write_text(text_of(published))
