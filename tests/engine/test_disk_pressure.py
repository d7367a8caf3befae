"""A node that gets DiskPressure during a run is named at once, and in the result."""

from tests.support import golden, harm
from tests.support.drains import notes, options, small
from tests.support.operator import when_noted, when_step_ends


async def test_pressure_that_ends_before_any_gate_looks_is_reported():
    operator = small(workers=1)
    model, moments = operator.model, []
    status = model.node_object(model.nodes["w1"]).setdefault("status", {})

    def begin():
        moments.append(model.now)
        harm.pressure(model, ())("w1")
        model.later(15, status.clear)
        when_noted(operator, "w1 has DiskPressure", lambda: moments.append(model.now))

    when_step_ends(operator, "w1", "pull-images", begin)
    history = await operator.apply(await operator.plan(options=options()))
    assert moments[1] - moments[0] < 15
    assert notes(operator).count("DiskPressure") == 1
    golden.check(history.with_downtime(), "DiskPressure", "w1")


async def test_pressure_from_before_the_run_is_not_its_result():
    operator = small(workers=2)
    plan = await operator.plan(options=options())
    harm.pressure(operator.model, ())("w2")
    history = await operator.apply(plan)
    assert "DiskPressure" not in history.with_downtime()
