"""The differences that `prepare` prints, and that the report of a run keeps."""

import asyncio
import json
from base64 import b64encode
from dataclasses import replace

import pytest

from kubectl_upgrade.differences.compare import compare
from kubectl_upgrade.differences.kubelet import CONFIG, FLAGS
from kubectl_upgrade.differences.summary import MAX_VARIANTS, differences_of
from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.model.errors import StepError, StoppedError
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.report.differences import diff_lines, notes
from kubectl_upgrade.report.formats.as_html import html_of
from kubectl_upgrade.report.formats.as_json import json_of
from kubectl_upgrade.report.formats.as_markdown import markdown_of
from kubectl_upgrade.report.run_report import run_report_of
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.world import Machine
from tests.support import golden
from tests.support.operator import Operator, assert_upgraded
from tests.support.preparation import preparation_of
from tests.support.rollback import rollback_plan

PLAIN = Options(availability_probe=False)
ETCD = "/etc/kubernetes/manifests/etcd.yaml"


@pytest.fixture
def operator():
    return Operator(sample(1, 2, pods_per_worker=1))


async def shown_by_prepare(operator, plan):
    return differences_of(plan, (await preparation_of(operator, plan)).comparisons, before_run=True)


def last_run(operator):
    (runs,) = operator.model.folder.runs.values()
    return runs[-1]


def report(operator):
    return run_report_of("0" * 32, [json.loads(entry) for entry in last_run(operator).entries])


async def until_the_trial_has_passed(operator, plan):
    operator.limits = Limits(pause_after="trial")
    with pytest.raises(StoppedError):
        await operator.apply(plan)


async def test_prepare_shows_each_difference_once():
    operator = Operator(sample(3, 2, "v1.33.4", pods_per_worker=1))
    operator.model.nodes["cp2"].static_pods["kube-apiserver"].by_hand = ["--audit-log-maxage=7"]
    operator.model.nodes["w2"].kubelet.gates = ["OnlyHere"]
    found = await shown_by_prepare(operator, await operator.plan("v1.34.4"))
    golden.check("\n".join([*diff_lines(found), *notes(found)]), "cp1, cp2, cp3", "--audit-log-maxage", "OnlyHere")


@pytest.mark.slow
@pytest.mark.parametrize("preparations", [0, 2])
async def test_the_report_has_what_prepare_shows(operator, preparations):
    plan = await operator.plan()
    expected = await shown_by_prepare(Operator(sample(1, 2, pods_per_worker=1)), plan)
    for _ in range(preparations):
        assert await shown_by_prepare(operator, plan) == expected
    await until_the_trial_has_passed(operator, plan)
    operator.limits = Limits()
    await operator.apply(plan)
    assert len(expected.changed) == 6
    assert report(operator).differences == expected
    assert json.loads(json_of(report(operator)))["differences"]["changed"][0]["lines"] == list(
        expected.changed[0].lines
    )


@pytest.mark.repeated
@pytest.mark.parametrize("action", ["try-kubelet", "try-control-plane"])
async def test_the_report_has_a_trial_that_passed_without_its_client(operator, action):
    plan = await operator.plan()
    expected = await shown_by_prepare(Operator(sample(1, 2, pods_per_worker=1)), plan)
    await operator.plan_and_crash(Fault(kind="client-kill", node="cp1", action=action, phase="try"), plan)
    await asyncio.sleep(60)
    await until_the_trial_has_passed(operator, plan)
    assert [record.node for record in operator.model.trace if record.action == action].count("cp1") == 1
    assert report(operator).differences == expected


@pytest.mark.slow
async def test_a_later_hop_is_only_in_the_report():
    operator = Operator(sample(1, 1, "v1.33.4", pods_per_worker=1))
    plan = await operator.plan()
    found = await shown_by_prepare(operator, plan)
    first = str(plan.hops[0].to)
    # the worker skips the first hop
    assert {(one.version, one.nodes) for one in found.changed} == {(first, ("cp1",)), (first, ())}
    golden.check_lines("\n".join(notes(found)), "v1.35.4")
    await operator.apply(plan)
    assert {one.version for one in report(operator).differences.changed} == {first, "v1.35.4"}
    assert f"{FLAGS} on w1 (v1.35.4)" in markdown_of(report(operator))


async def test_a_two_step_upgrade_shows_its_final_state(operator):
    plain, two_steps = [await operator.plan(options=replace(PLAIN, two_step=two)) for two in (False, True)]
    assert await shown_by_prepare(operator, two_steps) == await shown_by_prepare(operator, plain)


async def test_a_skipped_or_failed_trial_is_named(operator):
    plan = await operator.plan()
    operator.model.nodes["cp1"].why_no_trial = "too little memory"
    operator.model.nodes["w2"].kubelet.extra_flags = ["--pod-infra-container-image=pause"]
    golden.check((await shown_by_prepare(operator, plan)).omitted, "too little memory", "w2")


async def test_a_plan_without_trials_says_so(operator):
    found = await shown_by_prepare(operator, await operator.plan(options=replace(PLAIN, trial=False)))
    golden.check([*diff_lines(found), *notes(found)], "--no-trial")


async def test_a_trial_that_prepare_cannot_reach_is_named():
    model = sample(1, 1, "v1.36.3")
    model.configuration.extra_args["etcd"] = {"experimental-corrupt-check-time": "240m"}
    model.publish_configuration()
    operator = Operator(model)
    golden.check((await shown_by_prepare(operator, await operator.plan("v1.37.3"))).omitted, "replace-flags")


async def test_a_dropped_feature_gate_is_shown():
    operator = Operator(sample(1, 1, "v1.36.3", pods_per_worker=1))
    operator.model.nodes["w1"].kubelet.kubeadm_flags = ["--feature-gates=SidecarContainers=true"]
    found = await shown_by_prepare(operator, await operator.plan("v1.37.3"))
    assert [one.nodes for one in found.changed if "- --feature-gates=SidecarContainers=true" in one.lines] == [("w1",)]


@pytest.mark.slow
async def test_a_rollback_says_why_it_has_none(operator):
    await operator.apply(await operator.plan())
    golden.check([*notes(await shown_by_prepare(operator, await rollback_plan(operator)))], "rollback")


@pytest.mark.slow
async def test_a_file_that_cannot_be_compared_stops_no_run(operator):
    plan = await operator.plan()
    operator.model.nodes["w1"].kubelet.gates = ["[unclosed"]
    await operator.apply(plan)
    assert_upgraded(operator.model)
    golden.check(report(operator).differences.omitted, "w1")


async def test_documents_reach_no_event_journal_or_saved_output(operator):
    plan = await operator.plan()
    operator.model.faults.add(Fault(kind="action-fails", node="w1", action="try-kubelet", moment="after"))
    with pytest.raises(StepError) as raised:
        await operator.apply(plan)
    assert any(Tag.DOCUMENT.value.encode() in unit.output for unit in operator.model.nodes["w1"].units.values())
    run = last_run(operator)
    assert run.kept
    assert Tag.DOCUMENT.value not in f"{raised.value} {operator.events} {run.entries} {run.kept}"


async def test_markup_from_a_node_stays_text(operator):
    plan = await operator.plan()
    operator.model.nodes["w1"].kubelet.gates = ["'</pre><script>```'"]
    await until_the_trial_has_passed(operator, plan)
    assert "&lt;/pre&gt;&lt;script&gt;" in html_of(report(operator))
    assert "<script>" not in html_of(report(operator))
    assert "````diff\n" in markdown_of(report(operator))


def comparisons(plan, step, documents):
    """The results of this step, given (name, side) → text for each node."""
    found = {}
    for node, texts in documents.items():
        lines = [Tag.DOCUMENT.line(f"{name} {b64encode(text.encode()).decode()}") for name, text in texts.items()]
        found[f"v1.35.4/{step.replace('/', f'/{node}/')}"] = compare(
            step, "\n".join(lines), plan.cluster.to, Machine(node, "ssh")
        )
    return found


async def test_names_and_addresses_do_not_split_a_group():
    plan = await Operator(sample(3, 0)).plan()

    def etcd(number, members, listen):
        cluster = ",".join(f"cp{one}=https://10.0.0.{one}:2380" for one in members)
        flags = [f"--initial-advertise-peer-urls=https://10.0.0.{number}:2380", f"--initial-cluster={cluster}"]
        return json.dumps({"command": ["etcd", *flags, f"--name=cp{number}", f"--listen={listen}"]})

    documents = {
        f"cp{n}": {f"{ETCD} old": etcd(n, range(1, n + 1), "a"), f"{ETCD} new": etcd(n, [n], "b")} for n in (1, 2, 3)
    }
    found = differences_of(plan, comparisons(plan, "trial/try-control-plane", documents), before_run=True)
    assert [one.nodes for one in found.changed] == [("cp2", "cp3"), ("cp1",)]
    golden.check("\n".join(diff_lines(found)), "<members>", "<address>", "<node>", "--name=cp1")


async def test_only_the_most_common_variants_are_shown():
    plan = await Operator(sample(1, MAX_VARIANTS + 3, pods_per_worker=1)).plan()
    empty = {
        f"{FLAGS} old": "",
        f"{FLAGS} new": "",
        "/var/lib/kubelet/instance-config.yaml old": "",
        f"{CONFIG} new": "maxPods: 0",
    }
    documents = {
        f"w{n}": {**empty, f"{CONFIG} old": f"maxPods: {min(n, MAX_VARIANTS + 2)}"} for n in range(1, MAX_VARIANTS + 4)
    }
    found = differences_of(plan, comparisons(plan, "prepare/try-kubelet", documents), before_run=True)
    assert (len(found.changed), found.changed[0].nodes) == (MAX_VARIANTS, ("w12", "w13"))
    assert [one.nodes for one in found.omitted if one.what == CONFIG] == [("w10", "w11")]
