"""Checks that the control plane responds, at the cluster's endpoint and on each of its nodes."""

from collections.abc import Iterator

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, answering_nodes
from kubectl_upgrade.decisions.quorum import external_etcd_problem
from kubectl_upgrade.model.cluster.apiserver import Apiserver
from kubectl_upgrade.model.cluster.endpoint import EndpointSeen, host_and_port, join_host_port
from kubectl_upgrade.model.cluster.kubeadm_config import AddOns
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.unknown import NOT_ASKED, Unknown


@Check(
    levels=(Level.BLOCKER,),
    reads=("add_ons", "kube_proxy", "kubeadm_config", "nodes"),
    on_nodes=("configured_paths", "endpoint"),
    only_upgrades=True,
    reconfigures=True,
)
def cluster_endpoint(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """The controlPlaneEndpoint in kubeadm-config still points to the API servers.

    A load balancer may have been renamed everywhere except in kubeadm-config. An upgrade configures every kube-proxy to
    use the endpoint from there (cmd/kubeadm/app/phases/addons/proxy). kube-proxy then connects to a machine that no
    longer exists, and nodes stop receiving updates of Services (https://github.com/berops/claudie/issues/1226).
    """
    if not context.writes_add_ons:
        return
    parts = host_and_port(facts.kubeadm_config.control_plane_endpoint)
    if parts is None or facts.kubeadm_config.proxy_disabled or isinstance(facts.kube_proxy, Unknown):
        return
    endpoint = join_host_port(*parts)
    hosts = facts.control_plane_hosts.values()
    answers = [_answer(host, endpoint) for host in hosts if host.configured_paths != NOT_ASKED]
    others = dict.fromkeys(host.endpoint.endpoint for host in hosts if isinstance(host.endpoint, EndpointSeen))
    used = {f"admin.conf uses {other}": other for other in others}
    if isinstance(facts.add_ons, AddOns) and facts.add_ons.kube_proxy_server:
        used[f"kube-proxy uses {facts.add_ons.kube_proxy_server}"] = facts.add_ons.kube_proxy_server
    differs = [where for where, server in used.items() if server != endpoint]
    if answers and differs and "ok" not in answers:
        yield Finding(
            Level.BLOCKER,
            f"kubeadm-config has controlPlaneEndpoint {endpoint}, but {' and '.join(differs)}. The plan switches "
            f"kube-proxy to {endpoint}, where no control plane can reach an API server: {answers[0]}",
            fix="correct controlPlaneEndpoint: kubectl -n kube-system edit cm kubeadm-config",
        )


def _answer(host: HostFacts, endpoint: str) -> str:
    """`ok` if an API server responded at this endpoint, otherwise the error."""
    seen, paths = host.endpoint, host.configured_paths
    if isinstance(seen, EndpointSeen) and seen.endpoint == endpoint:
        return "ok" if seen.ready else seen.said
    return paths.reason if isinstance(paths, Unknown) else paths.endpoint or "not probed"


_APISERVER = "check the logs in /var/log/pods/kube-system_kube-apiserver-*/, repair the API server, then plan again"
_ETCD = (
    "the logs in /var/log/pods/kube-system_etcd-*/ show what is wrong with kubeadm's etcd. If etcd runs as a service "
    "instead, kubeadm-config must have etcd.external with its endpoints and certificates, in place of etcd.local"
)


@Check(
    levels=(Level.BLOCKER, Level.WARN),
    reads=("kubeadm_config", "nodes"),
    on_nodes=("host", "etcd", "apiserver", "kubelet", "run", "external_etcd", "kubelet_config_access", "system"),
    mandatory=True,
    blocks_only_before_start=False,
)
def node_answers(facts: Facts, _: CheckContext) -> Iterator[Finding]:
    """On every control plane node, the components that the upgrade waits for answer local queries.

    Without this check, a node without curl, or an API server that is down behind its load balancer, would only be
    noticed at the first wait after kubeadm has started.
    """
    stacked = facts.kubeadm_config.etcd == "stacked"
    for name, host in facts.control_plane_hosts.items():
        for message, fix in _failed_queries(host, stacked=stacked):
            yield Finding(Level.BLOCKER, message, name, f"on {name}: {fix}")
    for node, host in answering_nodes(facts):
        if isinstance(host.system, Unknown):
            message = f"could not check the node's disks, swap, clock and packages: {host.system.reason}"
            yield Finding(Level.WARN, message, node.name, "fix that, then plan again")


def _failed_queries(host: HostFacts, *, stacked: bool) -> Iterator[tuple[str, str]]:
    """Yield a message and a fix for each query that failed on this node."""
    asked: dict[str, tuple[object, str]] = {
        "the API server": (host.apiserver, _APISERVER),
        "the kubelet": (host.kubelet, "check `systemctl status kubelet`; the kubelet must run as a systemd service"),
        "access to kubelet-config": (
            host.kubelet_config_access,
            "check the server and the certificate in /etc/kubernetes/kubelet.conf, which kubeadm uses for this request",
        ),
        "the state of earlier runs": (host.run, "check /var/lib/upgrade-cp"),
    }
    if stacked:
        asked["etcd"] = (host.etcd, _ETCD)
    else:
        problem = external_etcd_problem({"external etcd": host})
        if problem:
            yield problem, "check --etcd-servers in /etc/kubernetes/manifests/kube-apiserver.yaml, and repair that etcd"
    for name, (answer, fix) in asked.items():
        if isinstance(answer, Unknown):
            yield f"could not query {name}: {answer.reason}", fix
    if isinstance(host.apiserver, Apiserver) and not host.apiserver.ready:
        yield f"the API server is not ready: {host.apiserver.said}", _APISERVER
