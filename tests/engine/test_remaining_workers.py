"""A plan for the remaining workers is neither blocked by the control planes, nor promises to change them."""

from dataclasses import replace

import pytest

from kubectl_upgrade.planner.options import Options, Selection
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.scripts.kept_settings import give_dns_resources
from tests.support.operator import Operator, assert_upgraded

pytestmark = pytest.mark.slow

TO, LATER = "v1.35.3", "v1.35.4"
PLAIN = Options(availability_probe=False)
DAY = 24 * 3600


async def with_one_worker_left():
    operator = Operator(sample(1, 1))
    await operator.apply(await operator.plan(TO, replace(PLAIN, selection=Selection(exclude=("w1",)))))
    return operator


def findings(plan, *checks):
    return [entry for entry in plan.preflight if entry.check in checks]


async def test_edits_that_only_kubeadm_would_overwrite_are_not_reported():
    operator = await with_one_worker_left()
    checks = {"manifests-as-rendered", "settings-kept", "stored-data-readable"}
    model, edits = operator.model, ["--encryption-provider-config=/etc/kubernetes/pki/encryption.yaml"]
    model.nodes["cp1"].static_pods["kube-apiserver"].by_hand = list(edits)
    give_dns_resources(model, {"limits": {"memory": "1Gi"}})
    assert {entry.check for entry in findings(await operator.plan(LATER), *checks)} == checks

    plan = await operator.plan(TO)
    assert findings(plan, *checks) == []
    await operator.apply(plan)
    assert_upgraded(model, TO)
    assert model.nodes["cp1"].static_pods["kube-apiserver"].by_hand == edits


async def test_it_does_not_claim_to_renew_certificates():
    operator = await with_one_worker_left()
    operator.model.nodes["cp1"].certificates_made = -355 * DAY
    (renewed,) = findings(await operator.plan(LATER), "certificates")
    assert "--renew-certificates" not in renewed.message
    (left,) = findings(await operator.plan(TO), "certificates")
    assert "--renew-certificates" in left.message
