"""Which risks the edit of a stage has added to a plan.

The warning about a risk also stands for the edit that caused it, so that one --allow accepts both. It does not if the
generated plan had that risk already, or if another stage causes it: whoever allowed it then meant something else.
"""

from collections.abc import Mapping
from dataclasses import replace

from kubectl_upgrade.documents.codec import decoder
from kubectl_upgrade.documents.problem import Problem
from kubectl_upgrade.planfile.choices import Options, stage_from
from kubectl_upgrade.planfile.plan import Plan, Stage
from kubectl_upgrade.report.plan_warnings.risks import risks


def added_risks(plan: Plan, originals: Mapping[str, Options]) -> dict[str, set[str]]:
    """For each edited stage, the names of the warnings that its edits alone add to the generated plan.

    `originals`: those stages as they were generated, by the names of their checksums.
    """
    stages: dict[str, Stage] = {}
    problems: list[Problem] = []
    for part, options in originals.items():
        stages[part] = decoder(Stage)(stage_from(options), (), problems)
    if problems or not stages:
        return {}
    generated = _risks_with(plan, stages)
    return {
        part: _risks_with(plan, {other: stage for other, stage in stages.items() if other != part}) - generated
        for part in stages
    }


def _risks_with(plan: Plan, originals: Mapping[str, Stage]) -> set[str]:
    """The risks with these stages restored. They keep their targets, because their former pools may be gone."""
    hops = []
    for hop in plan.hops:
        stages = (
            replace(originals.get(f"{hop.to}/{stage.stage}", stage), targets=stage.targets) for stage in hop.stages
        )
        hops.append(replace(hop, stages=tuple(stages)))
    return {warning.name for warning in risks(replace(plan, hops=tuple(hops)))}
