"""Records the certificates and the etcd version of nodes in the journal, for the report of an upgrade or a repair.

A node that cannot be read does not stop the run. The report then says what is missing.
"""

from collections.abc import Sequence

from kubectl_upgrade.engine.run_state.history import History
from kubectl_upgrade.facts.probe_hosts import probe_hosts
from kubectl_upgrade.model.cluster.etcd import etcd_version
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.text.formatting import visible
from kubectl_upgrade.world import Machine, Nodes


async def inspect(
    nodes: Nodes, history: History, machines: Sequence[Machine], *, is_repair: bool = False
) -> list[journal_event.NodeInspected]:
    """Record and return the certificates and the etcd version that the nodes have now.

    A repair includes the kubelet's certificates, which only it renews, and omits etcd's version, which it never
    changes.
    """
    hosts = await probe_hosts(nodes, machines, ["certificates"] if is_repair else ["certificates", "manifests"])
    events = []
    for name, host in hosts.items():
        if isinstance(host, Unknown) or isinstance(host.certificates, Unknown):
            continue
        certificates = [each for each in host.certificates.certificates if each.authority or is_repair]
        image = "" if isinstance(host.manifests, Unknown) else host.manifests.images.get("etcd", "")
        etcd = etcd_version(image.partition("@")[0].rpartition(":")[2])
        events.append(
            journal_event.NodeInspected(
                name,
                certificates={visible(each.name): each.ends for each in certificates},
                names=[visible(alternative) for each in certificates for alternative in each.names],
                etcd=etcd.bare if etcd else "",
            )
        )
        await history.record(events[-1])
    return events
