"""What the users of kubespray are told before an upgrade, and what its report lists as not upgraded."""

import asyncio
import json
from dataclasses import replace

from kubectl_upgrade.report.run_report import run_report_of
from kubectl_upgrade.report.run_summary import record_lines
from kubectl_upgrade.simulation.controllers.rollouts import deployment_changed
from kubectl_upgrade.simulation.resources.api_paths import DEPLOYMENTS
from kubectl_upgrade.simulation.sample import sample
from tests.support import golden
from tests.support.checks import findings_of, with_add_ons
from tests.support.external_etcd import with_external_etcd
from tests.support.operator import Operator
from tests.support.sample_facts import sample_facts


def kubespray(**configuration):
    facts = with_add_ons(sample_facts(), dns_creators=("kubespray",))
    return replace(facts, kubeadm_config=replace(facts.kubeadm_config, **configuration))


def test_the_choice_of_a_patch_and_what_stays_are_explained():
    patch, stays = findings_of(kubespray(etcd="external", dns_disabled=True), "installer")
    golden.check([patch, stays], "1.35.4", "--to", "etcd, CoreDNS")


def test_a_coredns_that_kubeadm_manages_too_gets_a_warning():
    _, dns = findings_of(kubespray(), "installer")
    golden.check(dns, "disabled: true")


def test_other_clusters_and_plans_for_the_remaining_workers_get_no_advice():
    assert findings_of(sample_facts(), "installer") == []
    assert findings_of(kubespray(), "installer", control_planes_done=True) == []


async def test_the_plan_and_the_report_name_what_is_left_to_kubespray():
    model = sample(1, 2, "v1.34.4")
    model.configuration.dns_disabled = True
    model.publish_configuration()
    dns = model.store.find(DEPLOYMENTS, "coredns", "kube-system")
    dns["spec"]["template"].setdefault("metadata", {})["annotations"] = {"createdby": "kubespray"}
    model.store.touch(dns)
    deployment_changed(model, dns)
    await asyncio.sleep(120)
    operator = Operator(model)
    plan = await operator.plan("v1.35.3")
    assert {one.check for one in plan.preflight if "kubespray" in one.fix} == {"installer", "packages-offered"}
    await operator.apply(plan)
    ((stored,),) = model.folder.runs.values()
    report = run_report_of(stored.run, [*map(json.loads, stored.entries)])
    lines = record_lines(replace(report, plan=with_external_etcd(plan)))
    assert [text.partition(":")[0] for title, text in lines if title == "Not upgraded"][:2] == ["etcd", "CoreDNS"]
