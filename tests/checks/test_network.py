"""Unready pods of the CNI plugin, kube-proxy and CoreDNS, in simulated clusters."""

from kubectl_upgrade.simulation.resources.api_paths import DAEMON_SETS, PODS
from tests.support import golden, harm
from tests.support.drains import small
from tests.support.health_gate import pods_of
from tests.support.network import add_calico, make_unready
from tests.support.workloads import findings_in

CHECK = "network-pods"


async def test_only_network_pods_are_reported():
    operator = small(2)
    add_calico(operator.model)
    make_unready(operator.model, app="log-agent")
    assert findings_in(await operator.plan(), CHECK) == []
    make_unready(operator.model, "w1", "w2")
    make_unready(operator.model, app="kube-dns")
    harm.delete(operator.model, PODS, pods_of(operator.model, "kube-proxy")[0])
    golden.check(findings_in(await operator.plan(), CHECK), "calico-agent", "kube-proxy is missing", "CoreDNS")


async def test_a_daemon_set_for_windows_says_nothing_about_linux_nodes():
    operator = small(1)
    add_calico(operator.model)
    make_unready(operator.model)
    calico = operator.model.store.find(DAEMON_SETS, "calico-agent", "kube-system")
    calico["spec"]["template"]["spec"]["nodeSelector"] = {"kubernetes.io/os": "windows"}
    assert findings_in(await operator.plan(), CHECK) == []


async def test_it_does_not_pass_without_the_permission():
    operator = small(1)
    operator.model.denied.add("list daemonsets")
    assert [line.partition(":")[0] for line in findings_in(await operator.plan(), CHECK)] == ["unknown"]
