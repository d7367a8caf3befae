"""What the fact scripts print on the nodes of the simulated cluster."""

import json

from kubectl_upgrade.simulation.identity import certificate
from tests.repair.model import BACKUP, CA, NOW, YEAR


def fact(cluster, node, now, name, *arguments):
    """What the script prints."""
    scripts = {
        "identity": lambda: [f"kubelet {certificate(0, 1, f'system:node:{node.name}')}", f"authority {node.ca}"],
        "certificates": lambda: _certificates(node, now),
        "repair-node": lambda: _services(cluster, node),
        "repair-etcd": lambda: _etcd(cluster, node) if node.control_plane else [],
        "repair-snapshot": lambda: [*_data(cluster, node.backup, 86400), f"fingerprint {CA}"] if node.backup else [],
        "backups": lambda: [f"backup {BACKUP} {NOW - 86400} 9 yes api:v1.36.1 -"] if node.backup else [],
        "repair-peers": lambda: _peers(cluster, node, arguments),
        "repair-data": lambda: _opened_copy(cluster, node.data),
        "repair-hash": lambda: [_hash(node.data)],
        "health": lambda: _health(cluster, node, now),
        "run": node.records,
        "last-output": list,
        "repair-limits": lambda: node.limits,
        "repair-ports": lambda: _ports(cluster, node, arguments),
        "evidence": lambda: [unit.output.decode() for unit in node.units.values()],
    }
    text = "\n".join(scripts[name]())
    for old, new in node.edits.items():
        text = text.replace(old, new)
    return text


def _ports(cluster, node, addresses):
    yield from (f"peer-url https://{node.address}:2380", f"client-url https://{node.address}:2379")
    for address in addresses:
        peer = next(one for one in cluster.nodes.values() if address.startswith(f"{one.address}:"))
        listens = peer.runs_etcd or (peer.running_unit and peer.running_unit.action == "listen-on-etcd-ports")
        if not listens or address in node.blocked or (peer is not node and (node.isolated or peer.isolated)):
            yield f"closed {address} Couldn't connect to server"


def _certificates(node, now):
    leaf = certificate(NOW - YEAR, NOW - 86400 if node.expired else NOW + YEAR)
    yield from (f"now {now}", f"certificate kubelet - {leaf}")
    if node.control_plane:
        yield from (f"authority ca yes {certificate(0, NOW + 9 * YEAR)}", f"certificate admin.conf ca {leaf}")


def _health(cluster, node, now):
    yield from node.health
    if node.kubelet != "active":
        yield f"down kubelet {'stopped' if node.kubelet == 'inactive' else 'crashed'}"
    if node.control_plane and not node.runs_etcd:
        yield "down etcd exited"
        yield from [] if node.data else ["no-etcd-data yes"]
        yield from [f"log etcd {now - 12} {node.crash}"] if node.crash else []
        if node.data and node.data.damage:
            yield f"log etcd {now - 12} panic: freepages: failed to get all reachable pages"
    elif node.control_plane and not cluster.has_quorum(node):
        yield 'down etcd unhealthy {"health":"false","reason":"RAFT NO LEADER"}'
    yield f"now {now}"


def _services(cluster, node):
    yield f"kubelet {node.kubelet}"
    yield from ["held yes"] if node.held else []
    if node.control_plane:
        yield from ("service-account-key 5a", f"manifests sha256:{'d' * 64}", f"address {node.address}")
        yield from ("image kube-apiserver:v1.36.3", "free work 9000000 /var/lib", "free data 8000000 /var/lib/etcd")
        yield f"readyz {'ok' if cluster.has_quorum(node) else '[-]etcd failed'}"
        for one in map(cluster.nodes.get, sorted(cluster.listed) if cluster.has_quorum(node) else ()):
            yield f"node {one.name} {'control-plane' if one.control_plane else 'worker'} {one.address}"
            yield from [] if one.up and one.kubelet == "active" else [f"not-ready {one.name}"]


def _data(cluster, data, age):
    yield from (f"revision {data.revision}", "bytes 4194304", f"written {NOW - age}")
    for member, name, learner in data.members:
        yield f"member {member} {str(learner).lower()} https://{cluster.nodes[name].address}:2380 {name}"


def _etcd(cluster, node):
    yield from (f"peer-url https://{node.address}:2380", f"client-url https://{node.address}:2379", "tag 3.6.5-0")
    data = node.data or (node.old_data[-1] if node.held and node.old_data else None)
    yield "directory /var/lib/etcd/member"
    if data and data.damage == "header":
        yield f"unreadable 4194304 {NOW}"
    elif data:
        yield from _data(cluster, data, 600)
    yield from (f"member-id {data.member}", f"cluster-id {data.cluster:x}") if data else ()
    yield from ["empty yes"] if data and not data.objects else []
    yield from [f"backup-revision {node.backup.revision} {BACKUP}"] if node.backup else []
    if not node.runs_etcd:
        return
    status = {"header": {"cluster_id": data.cluster, "member_id": int(data.member, 16), "revision": data.revision}}
    if cluster.has_quorum(node):
        status["leader"] = int(cluster.connected(node)[0].data.member, 16)
        alarms = [{"memberID": int(member, 16), "alarm": alarm} for alarm, member in data.alarms]
        yield f"alarms {json.dumps({'alarms': alarms})}"
    else:
        yield _member_list(cluster, data)
    yield from ("running yes", f"status {json.dumps([{'Status': status}])}")


def _member_list(cluster, data):
    members = [
        {
            "id": int(member, 16),
            "peerURLs": [f"https://{cluster.nodes[name].address}:2380"],
            "isLearner": learner,
            "name": name,
        }
        for member, name, learner in data.members
    ]
    return f"peers {json.dumps(members)}"


def _hash(data):
    return f"hash {json.dumps({'header': {'revision': data.revision}, 'hash': data.hash, 'compact_revision': 100})}"


def _opened_copy(cluster, data):
    if data.damage == "header":
        return ["damaged failed to open database: invalid database"]
    if data.damage:
        return ["damaged panic: freepages: failed to get all reachable pages"]
    return ["intact yes", _member_list(cluster, data), _hash(data)]


def _peers(cluster, node, hosts):
    for peer in cluster.nodes.values():
        if peer.address in hosts:
            silent = node.isolated or peer.isolated or not peer.up
            yield f"{'silent' if silent else 'listening' if peer.runs_etcd else 'refused'} {peer.address}"
