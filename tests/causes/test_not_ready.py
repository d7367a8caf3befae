"""`check` says why a Node is not Ready, and asks no other node for that."""

from kubectl_upgrade.causes import first_cause
from kubectl_upgrade.facts.gather import gather
from kubectl_upgrade.facts.hosts.health import health
from kubectl_upgrade.model.unknown import NOT_ASKED
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.world import FactOutput
from tests.support import golden
from tests.support.checks import findings_of


def diagnosed(facts):
    return [name for name, host in facts.hosts.items() if host.health != NOT_ASKED]


async def test_no_node_of_a_healthy_cluster_is_diagnosed():
    assert diagnosed(await gather(simulated_world(sample()))) == []


async def test_a_worker_is_diagnosed_even_if_it_is_not_in_the_sample():
    model = sample(1, 12)
    name = min(model.nodes.keys() - (await gather(simulated_world(model), probe_workers="sample")).hosts.keys())
    node = model.nodes[name]
    node.heartbeat_lost, node.kubelet.active = float("-inf"), False
    node.kubelet.extra_flags = ["--network-plugin=cni"]
    node.kubelet.log = ('E0101 run.go:72] "command failed" err="unknown flag: --network-plugin"',)
    facts = await gather(simulated_world(model), probe_workers="sample")
    assert diagnosed(facts) == [name]
    golden.check(findings_of(facts, "nodes-ready"), "--network-plugin", "/etc/default/kubelet", f"--exclude {name}")


def test_a_kubelet_that_hangs_says_what_it_is_blocked_on():
    blocked = "it is blocked in the kernel, in rpc_wait_bit_killable; the mount /mnt/data (nfs4) does not respond"
    lines = f"down kubelet unhealthy curl: (7) Failed to connect\nblocked kubelet {blocked}\nnow 1000\n"
    cause = first_cause("w1", health(FactOutput(0, lines)))
    golden.check([cause.message, cause.fix], "/mnt/data", "umount")
