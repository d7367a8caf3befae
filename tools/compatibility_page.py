"""Generates docs/reference/compatibility.md from the renamed fields and the retired steps."""

import dataclasses
from collections.abc import Iterator
from pathlib import Path

from kubectl_upgrade.documents.codec import camel
from kubectl_upgrade.planfile.plan import Stage
from kubectl_upgrade.steps import RETIRED_STEPS, STEPS
from tools.steps_page import sections

PUBLISHED = Path(__file__).parents[1] / "docs/reference/compatibility.md"
_FIELDS = """\
# Compatibility with earlier releases

`make docs` generates this page from the code.

Plans, policies, settings, unfinished runs and backups of earlier releases keep working. An earlier release may not be
able to read new plans, so update every machine that validates or applies them. The [changelog](../../CHANGELOG.md)
lists what to do when you update.

No version has been tagged yet, so an *earlier release* is an earlier commit that was installed from a checkout.

## Renamed fields

Older plans may use another name for these fields, which gives the same digest. [Warnings](warnings.md) use it too,
as in `edited/atOnce`.

| Field | Of | Other name |
|---|---|---|
"""
_STEPS = """
## Retired steps

`plan` no longer writes these steps. Plans of earlier releases that contain them still run as they were reviewed.
"""


def page() -> str:
    """The text of the page."""
    return _FIELDS + "".join(_renamed_fields()) + _STEPS + sections(RETIRED_STEPS, "###")


def _renamed_fields() -> Iterator[str]:
    owners: dict[str, type] = {"a stage": Stage, **{f"`{name}`": step for name, step in STEPS.items()}}
    for owner, declared in owners.items():
        for field in dataclasses.fields(declared):
            if name := field.metadata.get("spelling"):
                yield f"| `{name}` | {owner} | `{camel(field.name)}` |\n"


if __name__ == "__main__":
    PUBLISHED.write_text(page())
