"""What a report says was changed, compared with the simulated nodes themselves."""

import json
from dataclasses import replace
from datetime import timedelta

import pytest
import yaml

from kubectl_upgrade.cli.terminal.summary import result_lines
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.planner.options import Maintenance, Options
from kubectl_upgrade.report.formats.as_html import html_of
from kubectl_upgrade.report.formats.as_json import json_of, yaml_of
from kubectl_upgrade.report.formats.as_markdown import markdown_of
from kubectl_upgrade.report.run_report import run_report_of
from kubectl_upgrade.report.run_summary import change_sections, impact_sections
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.state import Folder
from kubectl_upgrade.world.state.journal import read_entries
from tests.compatibility.samples import releases_with
from tests.repair.model import Cluster
from tests.repair.world import Site
from tests.support import golden
from tests.support.html import Seen
from tests.support.operator import Operator
from tests.support.outages import report_data, stored_report
from tests.support.renewal import AT, RECONFIGURE, planned, with_new_settings
from tests.support.rollback import rollback_plan, upgraded

QUICK = Options(availability_probe=False)
NAME = "api.example.org"


def reported_versions(operator, what):
    changes = (change for change in report_data(operator)["changes"] if change["what"] == what)
    return {node: change["after"] for change in changes for node in change["nodes"]}


def running_versions(model):
    def tags(component):
        images = {node.name: node.static_pods[component].image for node in model.control_planes}
        return {name: image.rpartition(":")[2].removesuffix("-0") for name, image in images.items()}

    kubelets = {name: str(node.kubelet.version) for name, node in model.nodes.items()}
    return {"Control plane": tags("kube-apiserver"), "etcd": tags("etcd"), "kubelet": kubelets}


def assert_versions_are_true(operator, before):
    for what, versions in running_versions(operator.model).items():
        changed = {node: version for node, version in versions.items() if version != before[what][node]}
        assert reported_versions(operator, what) == changed, what


async def test_a_stopped_upgrade_names_only_what_it_has_changed():
    operator = Operator(sample(3, 1))
    before, plan = running_versions(operator.model), await operator.plan(options=QUICK)
    operator.model.faults.add(Fault(kind="action-fails", node="cp3", action="replace-control-plane", phase="write"))
    with pytest.raises(StepError):
        await operator.apply(plan)
    assert set(reported_versions(operator, "kubelet")) == {"cp1", "cp2"}
    assert_versions_are_true(operator, before)
    golden.check(change_sections(stored_report(operator)))

    await operator.apply(plan)
    assert_versions_are_true(operator, before)
    assert [(node["complete"], len(node["renewed"])) for node in report_data(operator)["certificates"]] == [
        (True, 10)
    ] * 3


async def test_renewed_certificates_and_added_names_are_in_every_format_although_the_client_dies():
    model = sample(3, 1, AT)
    model.configuration.cert_sans = [NAME]
    operator = Operator(with_new_settings(model))
    for node in model.control_planes:
        node.certificates_made = -timedelta(days=100).total_seconds()
    plan = await planned(operator, replace(RECONFIGURE, renew_certificates=True))
    await operator.plan_and_crash(Fault(kind="client-kill", action="renew-files", node="cp2", phase="restart"), plan)
    await operator.apply(plan)

    report, old, new = stored_report(operator), *(str((model.epoch + timedelta(days)).date()) for days in (265, 365))
    text = markdown_of(report)
    golden.check(text.partition("## Applies")[0])
    for beginning in (text.partition("## Outages")[0], " ".join(Seen(html_of(report)).texts).partition("Outages")[0]):
        assert f"valid until {new} instead of {old}" in beginning
        assert f"on cp1, cp2, cp3: {NAME}" in beginning
    data = json.loads(json_of(report))
    assert [(node["added"], node["expires"][:10]) for node in data["certificates"]] == [([NAME], new)] * 3
    assert yaml.safe_load(yaml_of(report)) == data


async def test_a_node_that_cannot_be_read_does_not_stop_the_run():
    operator = Operator(sample(1, 0, AT))
    plan = await planned(operator, replace(QUICK, same_version=True, renew_certificates=True))

    def cut(event):
        if str(getattr(event, "id", "")).endswith("/unmark-node"):
            operator.model.nodes["cp1"].cut_until = operator.model.now + 1

    operator.on_event = cut
    await operator.apply(plan)
    golden.check(change_sections(stored_report(operator)), "not read after")


async def test_after_a_takeover_no_certificate_is_called_unchanged():
    first = Operator(sample(3, 1))
    before = running_versions(first.model)
    fault = Fault(kind="client-kill", node="cp3", action="kubeadm-node")
    plan = await first.plan_and_crash(fault, await first.plan(options=QUICK))
    second = Operator(first.model, Folder(0, "second"), "second")
    await second.apply(plan, stored_report(first).run)
    sections = change_sections(stored_report(second))
    golden.check(sections, "Other clients")
    assert "not renewed" not in str(sections)
    assert_versions_are_true(second, before)


@pytest.mark.slow
async def test_a_rollback_names_the_versions_that_it_has_restored():
    operator, _, _ = await upgraded(1, 1)
    before = running_versions(operator.model)
    await operator.apply(await rollback_plan(operator))
    assert_versions_are_true(operator, before)
    golden.check(change_sections(stored_report(operator)))


async def test_a_repair_names_the_certificates_that_it_has_renewed():
    site = Site(Cluster(workers=1).change("cp1 cp2 cp3 w1", expired=True))
    await site.apply(await site.plan())
    ((run,),) = site.folder.runs.values()
    report = run_report_of(run.run, [*map(json.loads, run.entries)])
    assert [node.node for node in report.certificates if node.renewed and node.complete] == ["cp1", "cp2", "cp3", "w1"]
    golden.check([change_sections(report), impact_sections(report)])


async def test_maintenance_names_packages_kernels_and_reboots():
    operator = Operator(sample(1, 1, AT))
    options = replace(QUICK, maintenance=Maintenance(updates="security"), same_version=True)
    await operator.apply(await operator.plan("", options))
    golden.check(change_sections(stored_report(operator)), "6.1.0-41-amd64")


async def test_apply_and_the_report_count_the_same_nodes():
    operator = Operator(sample(1, 2))
    plan = await operator.plan(options=QUICK)
    (hop,) = plan.hops
    plan = replace(plan, hops=(replace(hop, stages=tuple(stage for stage in hop.stages if stage.stage != "workers")),))
    *_, outcome = result_lines(plan, await operator.apply(plan))
    assert report_data(operator)["nodes"] == {"done": 1, "planned": 1}
    golden.check(outcome, "Upgraded 1 node ", "2 kubelets")


@pytest.mark.parametrize("release", releases_with("broken-off"), ids=lambda release: release.name)
def test_what_an_earlier_release_did_not_record_is_not_called_none(release):
    reports = (run_report_of("run", read_entries(file)) for file in release.glob("*/state/*/*/journal.jsonl"))
    upgrades = [report for report in reports if report and "Drained" in change_sections(report)]
    assert upgrades
    for report in upgrades:
        assert impact_sections(report)["Lost local data"] == ["not recorded"]
        assert "not renewed" not in str(change_sections(report))
