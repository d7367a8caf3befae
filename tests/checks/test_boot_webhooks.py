"""Which reboots a required webhook would deadlock, in simulated clusters."""

import re
from dataclasses import replace

import pytest

from kubectl_upgrade.model.versions import RequestedVersion
from kubectl_upgrade.operations.plan import check_upgrade
from kubectl_upgrade.planner.options import Maintenance, Options
from kubectl_upgrade.simulation.resources.api_paths import DAEMON_SETS, PODS
from kubectl_upgrade.simulation.sample import sample
from tests.support import golden, harm
from tests.support.health_gate import pods_of
from tests.support.network import add_calico
from tests.support.operator import Operator
from tests.support.webhooks import NAME, add_policy_engine, follow

REBOOT = Options(availability_probe=False, same_version=True, maintenance=Maintenance(reboot="always"))
ONLY_PROXY, ONLY_CALICO = {"spares": ["monitoring"]}, {"spares": ["kube-system"]}


def cluster(control_planes=1, workers=2, resource="serviceaccounts/token", balanced=(), **fields):
    model = sample(control_planes, workers, pods_per_worker=0)
    add_calico(model, "monitoring")
    rules = [{"apiGroups": ["*"], "operations": ["*"], "resources": [resource]}]
    add_policy_engine(model, "", "w1", rules=rules, **fields)
    for name in balanced:
        model.nodes[name].kubelet.conf_via_endpoint = True
    return model


async def findings(model, to="", options=REBOOT):
    checked = await check_upgrade(Operator(model).world(), RequestedVersion.parse(to), options)
    return [one for one in checked.check_results if one.check == "webhooks-at-boot" and one.finding]


async def verdict(model, *plan):
    """The result, and the nodes that it names."""
    found = await findings(model, *plan)
    return "; ".join(f"{one.result} {re.split(' would | may ', one.finding.message)[0]}" for one in found)


async def test_the_advice_removes_the_blocker():
    model = cluster()
    (found,) = await findings(model)
    golden.check([str(found)], NAME, "kube-proxy")
    follow(model, found.finding.fix, "Ignore")
    assert await findings(model) == []


@pytest.mark.repeated
@pytest.mark.parametrize(
    ("how", "expected"),
    [
        ({"resource": "*/*"}, "blocker cp1"),
        ({"resource": "*"}, ""),
        ({"resource": "nodes/status"}, "warn cp1"),
        (ONLY_CALICO, "blocker cp1"),
        ({"spares": ["kube-system", "monitoring"]}, ""),
        ({"objectSelector": {"matchLabels": {"guarded": "yes"}}}, ""),
        ({"matchConditions": [{"name": "some", "expression": "false"}]}, "warn cp1"),
        ({"clientConfig": {"url": "https://policy.example.org"}}, ""),
        ({"clientConfig": {"service": {"namespace": "policy", "name": "external-name"}}}, ""),
        ({"balanced": ["cp1"]}, "blocker cp1"),
        ({"control_planes": 3}, "blocker cp1, cp2, cp3"),
        ({"control_planes": 3, "balanced": ["cp1"]}, "blocker cp2, cp3"),
        ({"control_planes": 3, "balanced": ["cp1", "cp2", "cp3"]}, ""),
        ({"control_planes": 3, "balanced": ["cp1", "cp2", "cp3"], "workers": 1}, "blocker w1"),
    ],
)
async def test_only_a_certain_deadlock_blocks(how, expected):
    assert await verdict(cluster(**how)) == expected


@pytest.mark.repeated
@pytest.mark.parametrize(
    ("how", "flag", "host_network", "expected"),
    [
        (ONLY_CALICO, "", True, ""),
        (ONLY_PROXY, "--enable-aggregator-routing=False", True, "blocker cp1"),
        (ONLY_PROXY, "--enable-aggregator-routing", True, ""),
        (ONLY_PROXY, "--enable-aggregator-routing=true", False, "warn cp1"),
        (ONLY_CALICO, "--enable-aggregator-routing=true", False, "blocker cp1"),
        ({}, "--egress-selector-config-file=/etc/egress.yaml", False, "warn cp1"),
    ],
)
async def test_the_path_to_the_webhook_decides(how, flag, host_network, expected):
    model = cluster(**how)
    pods_of(model, "engine")[0]["spec"]["hostNetwork"] = host_network
    model.store.find(PODS, "kube-apiserver-cp1", "kube-system")["spec"]["containers"][0]["args"] = [flag]
    assert await verdict(model) == expected


async def test_without_kube_proxy_services_need_the_cni_plugin():
    model = cluster(**ONLY_CALICO)
    pods_of(model, "engine")[0]["spec"]["hostNetwork"] = True
    harm.delete(model, DAEMON_SETS, model.store.find(DAEMON_SETS, "kube-proxy", "kube-system"))
    assert await verdict(model) == "blocker cp1"


async def test_an_endpoint_on_one_node_deadlocks_that_node_unless_it_is_a_virtual_ip():
    model = cluster(3, balanced=["cp1", "cp2", "cp3"])
    model.nodes["cp2"].virtual_ip_manager = "keepalived.service"
    model.configuration = replace(model.configuration, endpoint=f"{model.nodes['cp1'].address}:6443")
    assert await verdict(model) == "blocker cp1"


async def test_an_upgrade_moves_kubelets_to_their_own_api_servers():
    model = cluster(3, balanced=["cp1", "cp2", "cp3"])
    assert await verdict(model, "v1.35.4", replace(REBOOT, same_version=False)) == "blocker cp1, cp2, cp3"
    assert await verdict(model, "v1.35.4", Options()) == ""
