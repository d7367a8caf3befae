"""A plan with retired steps is not applied. Its stopped run can be aborted, and a new plan finishes the work."""

import asyncio
import shutil
from contextlib import contextmanager

import pytest

from kubectl_upgrade.facts.kubeadm.cluster_configuration import PATH
from kubectl_upgrade.facts.kubeadm.kubeadm_config_edits import with_etcd_tag
from kubectl_upgrade.older_formats.marks import ETCD_TAG_ANNOTATION
from kubectl_upgrade.simulation import loop
from kubectl_upgrade.simulation.state import Folder
from kubectl_upgrade.simulation.world import simulated_world
from tests.cli.operator_shell import copied, run
from tests.compatibility.samples import SAMPLES, cluster_after, plan_of, sample_name
from tests.support import golden
from tests.support.operator import Operator, assert_upgraded, leftovers
from tests.support.plan_edits import PLANS
from tests.support.simulated_program import connected_to

# it was killed when two of three members had the new etcd
PINNED = SAMPLES / "56b25c7/etcd-pinned"
STOPPED = [PINNED, *(SAMPLES / release / "broken-off" for release in ("5705a85", "56b25c7", "45908930"))]


@contextmanager
def stopped(sample, directory, monkeypatch):
    """The cluster and the state directory of this run. Its plan is p.yaml."""
    monkeypatch.chdir(directory)
    monkeypatch.setenv("XDG_STATE_HOME", str(directory))
    shutil.copytree(sample / "state", directory / "upgrade-cp")
    shutil.copy(sample / "plan.yaml", "p.yaml")
    with connected_to(loop.run(cluster_after(sample)), monkeypatch) as model:
        yield model


@pytest.mark.slow
@pytest.mark.parametrize("sample", STOPPED, ids=sample_name)
def test_the_advice_of_the_refusal_finishes_the_work(sample, tmp_path, monkeypatch):
    with stopped(sample, tmp_path, monkeypatch) as model:
        actions = len(model.trace)
        assert "in process" in run("status")
        assert "no longer runs" in run("prepare", "p.yaml", code=3)
        refusal = run("apply", "p.yaml", "--yes", code=3)
        assert len(model.trace) == actions
        aborted = run(*copied(refusal, "abort"))
        assert asyncio.run(leftovers(model)) == []
        run(*copied(refusal, "(?:plan|rollback)"))
        run("apply", "new.yaml", "--yes")
        assert_upgraded(model, str(plan_of(sample).cluster.to))
        golden.check(refusal + aborted, "no longer runs")


def test_a_review_says_that_apply_refuses_the_plan():
    output = run("validate", "--strict", PINNED / "plan.yaml", code=3)
    assert "[blocker/retired-steps]" in output
    assert "kubectl upgrade-cp plan" in output
    assert "--waive" not in output


def test_a_diff_names_a_field_that_was_added_without_content():
    older = SAMPLES / "eb7128cc/finished/plan.yaml"
    lines = run("diff", older, PLANS / "three-control-planes.yaml", code=1).splitlines()
    assert "applications.data: added: empty" in lines


async def abort_pinned(edit=lambda _: {}):
    """Abort the run from another machine, after this patch of kubeadm-config. Return the tag and the notes about it."""
    model = await cluster_after(PINNED)
    api, operator = simulated_world(model).cluster, Operator(model, Folder(3, "heir"))
    await api.patch(PATH, edit(await api.get(PATH)))
    notes = await operator.abort(run=await operator.run_id(), plan=plan_of(PINNED))
    assert ETCD_TAG_ANNOTATION not in (await api.get(PATH))["metadata"].get("annotations", {})
    assert [node.static_pods["etcd"].image[-8:] for node in model.control_planes] == ["3.6.11-0"] * 2 + [":3.6.8-0"]
    model.read_configuration()
    (note,) = (line for line in notes if "etcd.local.imageTag" in line)
    return model.configuration.etcd_tag, note


async def test_an_abort_restores_the_etcd_tag():
    tag, note = await abort_pinned()
    assert (tag, "is restored" in note) == ("none", True)


async def test_an_abort_leaves_a_tag_that_a_user_has_changed():
    tag, note = await abort_pinned(
        lambda found: {
            "data": {"ClusterConfiguration": with_etcd_tag(found["data"]["ClusterConfiguration"], "3.6.9-0")}
        }
    )
    assert (tag, "3.6.9-0" in note) == ("3.6.9-0", True)


async def test_an_abort_leaves_a_tag_of_unknown_origin_and_says_so():
    tag, note = await abort_pinned(lambda _: {"metadata": {"annotations": {ETCD_TAG_ANNOTATION: None}}})
    assert (tag, "no record" in note) == ("3.6.11-0", True)
