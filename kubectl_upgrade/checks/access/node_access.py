"""Checks that every node is reachable, and is the machine that its Node object describes."""

from collections.abc import Iterator
from shlex import quote

from kubectl_upgrade.advice.lost_nodes import DELETE_NODE
from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, answering_nodes
from kubectl_upgrade.decisions.failed_logins import FailedLogin, login_problems
from kubectl_upgrade.model.cluster.endpoint import host_and_port, may_be_a_node
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.facts import Facts, HostFacts, Kubeadm
from kubectl_upgrade.model.host.certificates import Identity
from kubectl_upgrade.model.host.system import Host
from kubectl_upgrade.model.names import PLAN_REPAIR
from kubectl_upgrade.model.unknown import NOT_ASKED, Unknown
from kubectl_upgrade.model.versions import Version


@Check(levels=(Level.BLOCKER,), reads=("nodes",), on_nodes=("host",), mandatory=True, blocks_only_before_start=False)
def nodes_reachable(facts: Facts, _: CheckContext) -> Iterator[Finding]:
    """Every node is reachable over ssh, with root privileges.

    If a login fails halfway through an upgrade, the cluster is left with mixed versions.
    """
    nodes = {node.name: node for node in facts.nodes}
    for problem in login_problems(facts.hosts):
        for name in problem.nodes:
            yield Finding(Level.BLOCKER, f"could not log in: {problem.message}", name, problem.fix)
    for name, host in facts.hosts.items():
        answer = host if isinstance(host, Unknown) else host.host
        if answer == NOT_ASKED:
            continue  # only the run's record was read from this node
        if not isinstance(answer, Host | FailedLogin):
            known = nodes.get(name)
            address = known.internal_ip if known else ""
            fix = f"make sure that the machine is running and that `ssh {quote(address or name)} true` works"
            if any(worker.name == name for worker in facts.workers):
                fix += f", or plan without it: --exclude {name}"
            message = f"not reachable over ssh: {answer.reason}"
            if known and is_down(facts, known):
                message, fix = f"is not Ready, and {message}", fix + last_resort(facts, known)
            yield Finding(Level.BLOCKER, message, name, fix)
    for node in facts.control_planes:
        if node.name not in facts.hosts:
            yield Finding(Level.BLOCKER, "was not probed over ssh", node=node.name, fix="give the Node an InternalIP")


def is_down(facts: Facts, node: NodeObject) -> bool:
    """Whether the node is NotReady and does not answer over ssh either. Only nodes-reachable reports such a node."""
    host = facts.hosts.get(node.name)
    return not node.ready and isinstance(host, Unknown) and not isinstance(host, FailedLogin) and host != NOT_ASKED


def last_resort(facts: Facts, node: NodeObject) -> str:
    """The advice to remove a NotReady node, for the end of a fix. Empty if its machine still answers over ssh."""
    if isinstance(facts.hosts.get(node.name), HostFacts):
        return ""
    if node.control_plane:  # deleting the Node would leave its etcd member behind
        return f"; if its machine is gone for good, `{PLAN_REPAIR}` says how to remove it"
    return f"; {DELETE_NODE}"


def lacks_control_plane(facts: Facts) -> bool:
    """Whether a control plane could not be reached.

    nodes-reachable blocks then, so other checks do not report what the planner leaves out for that reason.
    """
    return any(isinstance(facts.hosts.get(node.name), Unknown) for node in facts.control_planes)


_NODE_IP = (
    "set the machine's own address with --node-ip=ADDRESS in KUBELET_EXTRA_ARGS (/etc/default/kubelet or "
    "/etc/sysconfig/kubelet), then run `systemctl restart kubelet`"
)


@Check(
    levels=(Level.BLOCKER, Level.WARN),
    reads=("kubeadm_config", "nodes", "static_pods"),
    mandatory=True,
    blocks_only_before_start=False,
)
def node_addresses(facts: Facts, _: CheckContext) -> Iterator[Finding]:
    """Every node has its own InternalIP.

    Nodes are reached at their InternalIP, so with a wrong address another machine would be upgraded. A kubelet without
    --node-ip may report the virtual IP of the control plane, if its machine held that address when the kubelet started.
    The virtual IP then moves to another machine during the upgrade.
    """
    owners: dict[str, NodeObject] = {}
    for node in facts.linux:
        if not node.internal_ip:
            yield Finding(
                Level.BLOCKER,
                "the Node has no InternalIP",
                node=node.name,
                fix="set the kubelet's --node-ip, or let the cloud controller manager set the address",
            )
            continue
        if not may_be_a_node(node.internal_ip):
            yield Finding(
                Level.BLOCKER,
                f"the InternalIP {node.internal_ip} is not a valid address for a remote node",
                node=node.name,
                fix="set the kubelet's --node-ip, and find out what set the current address",
            )
        other = owners.setdefault(node.internal_ip, node)
        if other is not node:
            message = f"has the same InternalIP {node.internal_ip} as {other.name}"
            yield Finding(Level.BLOCKER, message, node=node.name, fix=_duplicate_address_fix(other, node))
    for name, address in _at_the_endpoint(facts):
        yield Finding(
            Level.WARN,
            f"the InternalIP {address} is the cluster's endpoint, but the node's API server advertises a different "
            "address; if this is a virtual IP and it moves, ssh connects to the wrong machine",
            node=name,
            fix=_NODE_IP,
        )
    if not facts.control_planes:
        yield Finding(
            Level.BLOCKER,
            "no Node has the label node-role.kubernetes.io/control-plane",
            fix="label the control-plane nodes as kubeadm does",
        )


def _duplicate_address_fix(*nodes: NodeObject) -> str:
    """How to fix two Nodes with the same address."""
    gone = [node.name for node in nodes if not node.ready]
    if gone:
        return f"find out which machine has that address (not Ready: {', '.join(gone)}); {DELETE_NODE}"
    return f"both are Ready, so one reports an address that is not its own, such as a virtual IP: {_NODE_IP}"


def _at_the_endpoint(facts: Facts) -> Iterator[tuple[str, str]]:
    """Control planes whose InternalIP is the endpoint's address although their API server advertises another one. A
    single control plane is exempt, because the endpoint may be a second address of its machine.
    """
    if len(facts.control_planes) <= 1:
        return
    endpoint = host_and_port(facts.kubeadm_config.control_plane_endpoint)
    advertised = {pod.node: host_and_port(pod.advertised) for pod in facts.static_pods if pod.advertised}
    for node in facts.control_planes:
        own = advertised.get(node.name)
        if endpoint and own and node.internal_ip == endpoint[0] != own[0]:
            yield node.name, node.internal_ip


# the first kubeadm that asks the API server for the node's name (GetNodeName in cmd/kubeadm/app/util/config/cluster.go)
_NAME_FROM_API_SINCE = Version(1, 32, 0)


@Check(
    levels=(Level.BLOCKER,),
    reads=("ca_hash", "nodes"),
    on_nodes=("host", "identity"),
    mandatory=True,
    blocks_only_before_start=False,
)
def node_identity(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """The machine at each node's address is verified to be that node.

    A kubelet reports its own address, and host names depend on DNS. ssh may therefore reach a known machine that is a
    different node, or a node with the same name in another cluster. A run checks this again before it copies anything
    to a node. In addition, kubeadm before 1.32 cannot determine the name of a node whose kubelet authenticates without
    a client certificate.
    """
    needs_certificate = [version for version in context.versions if version < _NAME_FROM_API_SINCE]
    for node, host in answering_nodes(facts):
        if host.identity == NOT_ASKED:
            continue
        if isinstance(host.identity, Identity) and not host.identity.certificate and needs_certificate:
            yield Finding(
                Level.BLOCKER,
                f"kubelet.conf has no client certificate, which kubeadm {needs_certificate[0]} needs to determine the "
                "node's name",
                node.name,
                "configure the kubelet to authenticate with a client certificate until it is upgraded to v1.32",
            )
        if isinstance(host.identity, Unknown):
            why = f"its identity could not be read: {host.identity.reason}"
        else:
            why = host.identity.mismatch(node.name, facts.ca_hash)
        if why:
            yield Finding(
                Level.BLOCKER,
                f"could not verify that the machine at {node.internal_ip} is this node: {why}",
                node.name,
                "correct the Node's InternalIP (the kubelet's --node-ip), or the configuration that routes ssh to "
                "another machine",
            )


@Check(levels=(Level.BLOCKER,), reads=("nodes",), on_nodes=("kubeadm",), mandatory=True, blocks_only_before_start=False)
def nodes_initialised(facts: Facts, _: CheckContext) -> Iterator[Finding]:
    """Every node was set up by kubeadm, and its role matches the label of its Node.

    kubeadm can only upgrade nodes that it has set up, and would break any other node.
    """
    roles = {node.name: node.control_plane for node in facts.nodes}
    for name, host in facts.known_hosts.items():
        yield from _kubeadm_problems(name, host, control_plane=roles[name])


def _kubeadm_problems(name: str, host: HostFacts, *, control_plane: bool) -> Iterator[Finding]:
    kubeadm = host.kubeadm
    if kubeadm == NOT_ASKED:
        return  # only this run's record was read from the node
    if not isinstance(kubeadm, Kubeadm):
        yield Finding(
            Level.BLOCKER,
            f"kubeadm's files could not be read: {kubeadm.reason}",
            node=name,
            fix=f"on {name}, check that `kubeadm version` works and that /etc/kubernetes is readable, then plan again",
        )
        return
    if not kubeadm.initialised:
        without = "" if control_plane else f", and plan without it: --exclude {name}"
        yield Finding(
            Level.BLOCKER,
            "was not joined by kubeadm: /etc/kubernetes/kubelet.conf is missing",
            node=name,
            fix=f"upgrade this node with the tool that created it{without}",
        )
    if kubeadm.control_plane != control_plane:
        runs, label = ("a", "lacks") if kubeadm.control_plane else ("no", "has")
        yield Finding(
            Level.BLOCKER,
            f"the node runs {runs} control plane, but its Node object {label} the control plane label",
            node=name,
            fix="correct the label node-role.kubernetes.io/control-plane, or finish `kubeadm join --control-plane`",
        )
