"""Creates a cluster from booted machines as Kubernetes' documentation says: packages, kubeadm init, kubeadm join."""

from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from tests.lab import authority, hardened, kubeadm, minors, virtual_machine
from tests.lab.layouts.base import Layout
from tests.lab.spec import Node, Role, Spec
from tests.lab.ssh import Ssh
from tests.lab.timings import Timings

CONFIG = "/root/kubeadm.yaml"
LOG = "/var/log/kubeadm.log"
LIMIT = 600


def make(layout: Layout, timings: Timings) -> None:
    """Create a cluster and join every machine. Control planes join one at a time, workers in parallel."""
    place, spec = layout.place, layout.spec
    ssh = Ssh(place)
    known = kubeadm.Secrets.new()
    first, *others = spec.control_plane_nodes
    with ThreadPoolExecutor(max_workers=len(spec.nodes)) as pool:
        with timings.part("install packages"):
            layout.prepare()
            # virtual machines got their packages before they booted
            containers = [node for node in spec.nodes if not node.virtual]
            list(pool.map(lambda node: ssh.run(node.name, layout.install_script(node), limit=LIMIT), containers))
        prefetched = {node: pool.submit(_pull, ssh, spec, node) for node in others}
        init = "init --upload-certs"
        if spec.version.minor_name == minors.OLDEST:
            # this check puts IPv4 addresses in brackets, which the Go version that compiles it no longer accepts
            init += " --ignore-preflight-errors=HTTPProxyCIDR"
        with timings.part(f"kubeadm init {first.name}"):
            output = _kubeadm(ssh, first, init, kubeadm.init_config(spec, known, layout.overrides(first)))
        ca_hash = kubeadm.ca_hash(output)
        admin = ssh.run(first.name, "cat /etc/kubernetes/admin.conf").out
        place.kubeconfig.touch(0o600)
        place.kubeconfig.write_text(admin.replace(spec.endpoint, spec.reachable_endpoint))
        if spec.hardened:
            found = kubeadm.discovery(spec, known, authority.bundle(place))
            list(pool.map(lambda node: _write(ssh, node, hardened.DISCOVERY, found), (*others, *spec.worker_nodes)))
        join = _joiner(ssh, layout, known, ca_hash, timings)
        workers = [pool.submit(join, node) for node in spec.worker_nodes]
        for node in others:
            prefetched[node].result()
            join(node)
        for worker in workers:
            worker.result()


def _joiner(ssh: Ssh, layout: Layout, known: kubeadm.Secrets, ca_hash: str, timings: Timings) -> Callable[[Node], None]:
    def join(node: Node) -> None:
        with timings.part(f"kubeadm join {node.name}"):
            _kubeadm(ssh, node, "join", kubeadm.join_config(layout.spec, node, known, ca_hash, layout.overrides(node)))

    return join


def _pull(ssh: Ssh, spec: Spec, node: Node) -> None:
    if node.role is Role.CONTROL_PLANE:
        own = f" --image-repository {hardened.CLUSTER['imageRepository']}" if spec.hardened else ""
        ssh.run(node.name, f"kubeadm config images pull --kubernetes-version {spec.version}{own}", limit=LIMIT)


def _kubeadm(ssh: Ssh, node: Node, verb: str, config: str) -> str:
    _write(ssh, node, CONFIG, config)
    command = f"kubeadm {verb} --config {CONFIG} -v1"
    limit = LIMIT + virtual_machine.LIMIT if node.virtual else LIMIT
    return ssh.run(node.name, f"{command} 2>&1 | tee {LOG}; exit $PIPESTATUS", limit=limit).out


def _write(ssh: Ssh, node: Node, path: str, text: str) -> None:
    ssh.run(node.name, f"umask 077; cat > {path} <<'END'\n{text}END\n")
