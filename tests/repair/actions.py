"""The actions of a repair on the simulated cluster. `durable` marks each point at which the power can fail."""

import asyncio
from dataclasses import replace

from tests.repair.model import NOW


class ActionFailedError(Exception):
    pass


def require(condition, message):
    if not condition:
        raise ActionFailedError(message)


class Actions:
    def __init__(self, cluster, node, unit, durable):
        self.cluster, self.node, self.unit, self.durable = cluster, node, unit, durable
        self.message, self.reply = None, b""

    def log(self, line):
        self.unit.output += f"{line}\n".encode()

    async def _quorum(self, node=None):
        for _ in range(30):
            if self.cluster.has_quorum(node or self.node):
                self.cluster.settle()
                return
            await asyncio.sleep(10)
        raise ActionFailedError("etcd has no quorum")

    wait_api_server = compact_etcd = remove_restored_locks = _quorum

    async def backup_etcd(self, _version, _id):
        await self._quorum()

    async def renew_expired_certificates(self, name, kubelet):
        require((name, kubelet) == (self.node.name, "kubelet"), "the kubelet does not start")
        self.node.expired = self.node.stopped = False

    async def _message(self):
        self.message = asyncio.get_running_loop().create_future()
        try:
            return await asyncio.wait_for(self.message, 120)
        except TimeoutError:
            raise ActionFailedError("the client has sent nothing") from None

    async def issue_kubelet_certificates(self):
        self.reply = b"".join(b"%s key-of-%s\n" % (name, name) for name in (await self._message()).split()[::2])

    async def renew_kubelet_certificate(self, name):
        require(await self._message() == f"key-of-{name}\n".encode(), "another node's certificate")
        self.node.expired = False

    async def prepare_etcd_repair(self, purpose):
        self.node.keep["tools"] = purpose

    async def listen_on_etcd_ports(self):
        while await self._message() != b"stop\n":
            pass

    async def copy_etcd_data(self, source, _fingerprint=""):
        require(self.node.keep["tools"] == "restore", "no etcdutl")
        self.node.keep.pop("snapshot", None)
        await self.durable()
        data = (self.node.data or self.node.old_data[-1]) if source == "member" else self.node.backup
        if data.damage == "log":
            self.log("Attention: etcd cannot replay its write-ahead log")
        if data.damage in {"", "log"}:
            self.node.keep["snapshot"] = data
            self.log(f"etcd-revision {data.revision}")

    async def try_restore(self, _age):
        require(self.node.keep["snapshot"].objects and not self.cluster.undecryptable, "cannot decrypt")

    async def stop_control_plane(self, when):
        node = self.node
        healthy = self.cluster.has_quorum(node) and node.data.objects and 2 not in dict(node.data.alarms)
        require(when == "always" or not healthy, "the member has recovered")
        node.held = True
        await self.durable()
        revision = node.data.revision if node.data and node.data.damage != "header" else 0
        self.log(f"etcd-revision {revision}\netcd-revision {node.recorded_revision}")

    async def _start_with(self, data):
        node = self.node
        if data:
            node.staged, node.recorded_revision = data, data.revision
            await self.durable()
            node.keep["staged"] = True
            await self.durable()
        if node.staged:
            node.old_data += [node.data] if node.data else []
            node.data = None
            await self.durable()
            node.data, node.staged = node.staged, None
            await self.durable()
        node.held = node.stopped = False
        await self.durable()

    async def restore_etcd(self, _age, highest):
        """Without the script's own guards, so that a wrong order of steps violates an invariant."""
        data = None
        if "staged" not in self.node.keep:
            new = next(self.cluster.ids)
            members = ((f"{new:x}", self.node.name, False),)
            revision = max(int(highest) + 10**9, NOW * 1000)
            data = replace(self.node.keep["snapshot"], cluster=new, member=f"{new:x}", members=members)
            data = replace(data, revision=revision)
        await self._start_with(data)
        await self._quorum()

    async def join_etcd(self, host, _port):
        name, data = self.node.name, None
        peer = next(node for node in self.cluster.nodes.values() if node.address == host)
        require("tools" in self.node.keep, "no etcd")
        if "staged" not in self.node.keep:
            await self._quorum(peer)
            members = tuple(one for one in peer.data.members if one[1:] != (name, True))
            require(name not in {one[1] for one in members}, "the old member still votes")
            member = f"{next(self.cluster.ids):x}"
            self.cluster.commit(peer, members=(*members, (member, name, True)))
            data = replace(peer.data, member=member)
            await self.durable()
        await self._start_with(data)
        await self._quorum(peer)
        self.cluster.commit(peer, members=tuple((*one[:2], one[2] and one[1] != name) for one in peer.data.members))

    async def remove_etcd_members(self, *ids):
        for member in ids:
            await self._quorum()
            self.cluster.commit(self.node, members=tuple(one for one in self.node.data.members if one[0] != member))
            await self.durable()

    async def defragment_etcd(self):
        await self._quorum()
        self.node.data = replace(self.node.data, full=False)

    async def disarm_etcd_alarms(self):
        await self._quorum()
        require(not any(node.data.full for node in self.cluster.connected(self.node)), "database space exceeded")
        self.cluster.commit(self.node, alarms=frozenset())

    async def delete_nodes(self, *names):
        await self._quorum()
        nodes = (node for node in self.cluster.nodes.values() if node.control_plane)
        self.cluster.listed -= {node.name for node in nodes if {node.name, node.address}.intersection(names)}

    async def test_write(self, name):
        await self._quorum()
        require(not self.node.data.alarms and name not in self.cluster.rejects_writes, "the write was rejected")
