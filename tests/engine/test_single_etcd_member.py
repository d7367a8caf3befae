"""A single etcd member gets a patch release first only if it needs one, because each restart pauses the API."""

from datetime import date

import pytest

from kubectl_upgrade.model.cluster.etcd import EtcdMember
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.host.packages import ImageSeen
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.default_plan import default_plan
from kubectl_upgrade.planner.selection.etcd import choose_etcd_tags
from kubectl_upgrade.review.plan_warnings import warnings_of
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.steps.components.control_plane import ReplaceEtcd
from tests.support import golden
from tests.support.checks import findings_of, host_of, levels_of, with_etcd, with_host
from tests.support.operator import Operator, when_stage_begins
from tests.support.sample_facts import sample_facts

FROM, TO = "v1.36.3", "v1.37.3"
PATCH = "3.6.11-0"


def single(version):
    facts = with_etcd(sample_facts(version=FROM, control_planes=1), "cp1", version=version)
    return with_host(facts, "cp1", images={f"registry.k8s.io/etcd:{PATCH}": ImageSeen("offered")})


def decision(facts):
    """The tag that a plan installs first, and the findings."""
    tags = choose_etcd_tags(facts, Version.parse(TO))
    return tags.get("1.37"), findings_of(facts, "etcd-minimum", TO, etcd_tags=tags)


def read_again(plan):
    return load_checked(write(plan).encode(), "p.yaml")


def warnings(plan):
    return [warning.name for warning in warnings_of(plan, write(plan).encode(), date(2027, 1, 1))]


def actions(operator):
    return [record.action for record in operator.model.trace]


def etcd_tag(operator):
    return operator.model.nodes["cp1"].static_pods["etcd"].image.rpartition(":")[2]


@pytest.mark.parametrize(
    ("version", "tag", "levels"),
    [("3.6.4", PATCH, ["warn"]), ("3.6.5", None, ["info"]), ("3.6.10", None, ["info"]), ("3.6.11", None, [])],
)
def test_a_single_member_has_a_lower_minimum(version, tag, levels):
    chosen, findings = decision(single(version))
    assert (chosen, [finding.level.value for finding in findings]) == (tag, levels)
    golden.check([finding.message for finding in findings])


def test_a_single_member_cannot_skip_a_minor():
    _, findings = decision(single("3.5.32"))
    assert [finding.level.value for finding in findings] == ["blocker"]


@pytest.mark.parametrize("learner", [False, True])
def test_a_member_without_a_node_counts(learner):
    facts = single("3.6.8")
    other = EtcdMember(id="abc", name="elsewhere", started=True, learner=learner)
    facts = with_etcd(facts, "cp1", members=(*host_of(facts, "cp1").etcd.members, other))
    assert decision(facts)[0] == PATCH
    # apply checks a plan that was made before the member was added
    assert levels_of(facts, "etcd-minimum", TO) == [("blocker", "cp1")]


@pytest.mark.slow
async def test_the_control_plane_restarts_once():
    operator = Operator(sample(1, 1, FROM))
    operator.model.nodes["cp1"].lacks.add(PATCH)
    plan = read_again(await operator.plan(TO))
    assert warnings(plan) == []
    assert default_plan(plan).plan.hops == plan.hops
    await operator.apply(plan)
    assert [action for action in actions(operator) if action in {"replace-etcd", "replace-control-plane"}] == [
        "replace-control-plane"
    ]
    assert etcd_tag(operator) == "3.7.0-0"


@pytest.mark.parametrize(("start", "to", "tags"), [("v1.33.4", "v1.34.4", ["3.5.32-0"]), ("v1.35.4", "v1.37.1", [])])
async def test_each_hop_has_its_own_minimum(start, to, tags):
    plan = await Operator(sample(1, 0, start)).plan(to)
    assert [step.tag for step in plan.steps_of(ReplaceEtcd)] == tags
    assert warnings(plan) == []


@pytest.mark.slow
async def test_a_member_that_joins_during_the_run_stops_it():
    operator = Operator(sample(1, 0, FROM))
    plan = await operator.plan(TO)
    joined = sample(2, 0, FROM).nodes["cp2"]
    when_stage_begins(operator, "first-control-plane", lambda: operator.model.add_node(joined, "uid-of-cp2"))
    with pytest.raises(StepError) as stopped:
        await operator.apply(plan)
    assert "2 members" in str(stopped.value)
    assert etcd_tag(operator) == "3.6.8-0"
