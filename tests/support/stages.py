"""Select and edit the stages of a hop by name, so that a new stage does not affect unrelated tests."""

from dataclasses import replace

from kubectl_upgrade.planfile.plan import Hop, Stage


def stage_names(hop: Hop) -> list[str]:
    return [stage.stage for stage in hop.stages]


def pool_stage_names(hop: Hop) -> list[str]:
    return [stage.stage for stage in hop.stages if stage.works_on_pool]


def stage_named(hop: Hop, name: str) -> Stage:
    names = stage_names(hop)
    assert name in names, f"the hop to {hop.to} has no stage {name}, only {', '.join(names)}"
    return hop.stages[names.index(name)]


def comes_before(hop: Hop, earlier: str, later: str) -> bool:
    return stage_names(hop).index(earlier) < stage_names(hop).index(later)


def with_edited_stage(hop: Hop, name: str, **fields) -> Hop:
    chosen = stage_named(hop, name)
    return replace(hop, stages=tuple(replace(stage, **fields) if stage is chosen else stage for stage in hop.stages))


def without_stages(hop: Hop, *names: str) -> Hop:
    removed = [stage_named(hop, name) for name in names]
    return replace(hop, stages=tuple(stage for stage in hop.stages if stage not in removed))
