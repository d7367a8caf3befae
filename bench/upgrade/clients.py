"""Clients on a worker that use the Service `kubernetes` during an upgrade: a probe, client-go and an operator."""

import json
import subprocess
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from bench.upgrade.versions import TO
from tests.lab import host, minors, network
from tests.lab.cache import Cache
from tests.lab.errors import LabError
from tests.lab.in_cluster_probe import CONFIG_MAPS, NAME, Availability, probing_in_cluster
from tests.lab.lab import Lab
from tests.lab.probe import LIGHT, Request
from tests.lab.until import until
from tests.lab.versions import Version

WORKER = "w1"
# without proxy settings from the environment
ON_WORKER = ("nsenter", f"--net={network.NAMESPACES / network.namespace(WORKER)}", "env", "-i")
LINEAR_TIMEOUTS = Path("/proc/sys/net/ipv4/tcp_syn_linear_timeouts")
OPERATOR = "bench-operator"
LEASE = f"/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/{OPERATOR}"
START_LIMIT = 90


@dataclass
class InCluster:
    """What the clients experienced."""

    old_syn_timing: bool
    """the worker repeated a SYN after 1, 3, 7 and 15 s, as Linux does before 6.5"""
    operator_restarts: int = 0
    clients: dict[str, Availability] = field(default_factory=dict)


def build_client(cache: Cache) -> Path:
    """Build client.go in the module of the new version, whose packages Go has compiled already."""
    module = minors.MINORS / Version.parse(TO).minor_name / "kubernetes"
    return minors.tools(cache, "client-go", module, minors.STRIPPED, Path(__file__).with_name("client.go")) / "client"


@contextmanager
def running(lab: Lab, logs: Path, *, old_syn_timing: bool) -> Iterator[InCluster]:
    """Run all clients within this context. The result is complete after it."""
    seen = InCluster(old_syn_timing=_set_syn_timing(old=old_syn_timing))
    with (
        probing_in_cluster(lab, WORKER, every=LIGHT / 2) as probe,
        _operator(lab, probe.kubeconfig, logs, seen),
        _client_go(lab, probe.kubeconfig, logs / "client-go.jsonl", seen),
    ):
        yield seen
    (logs / "probe.json").write_text(json.dumps(probe.requests))
    seen.clients |= {"reads": probe.availability("read"), "writes": probe.availability("write")}


def _set_syn_timing(*, old: bool) -> bool:
    """The setting lasts until the worker reboots. Returns whether the old timing is in effect."""
    if not LINEAR_TIMEOUTS.exists():
        return True
    if old:
        host.run([*ON_WORKER, "tee", LINEAR_TIMEOUTS], stdin="0")
    return int(host.run([*ON_WORKER, "cat", LINEAR_TIMEOUTS]).out) == 0


@contextmanager
def _client_go(lab: Lab, kubeconfig: Path, log: Path, seen: InCluster) -> Iterator[None]:
    binary, api = build_client(lab.cache), lab.api
    names = [f"client-go-{number}" for number in range(40)]  # so that held writes rarely conflict
    for name in names:
        api.must("POST", CONFIG_MAPS, {"metadata": {"name": name}})
    argv = [*ON_WORKER, str(binary), str(kubeconfig), *names]
    with log.open("w") as out, subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=out) as client:
        until("client-go", START_LIMIT, lambda: "" if '"failure":""' in log.read_text() else f"no success in {log}")
        yield
    if client.returncode:
        raise LabError(f"{binary} exited with code {client.returncode}")
    seen.clients["client-go"] = Availability.of([Request(**json.loads(line)) for line in log.read_text().splitlines()])


@contextmanager
def _operator(lab: Lab, kubeconfig: Path, logs: Path, seen: InCluster) -> Iterator[None]:
    """Run a second kube-scheduler that no pod uses. Like most operators, it exits when it loses its Lease."""
    binding = {
        "metadata": {"name": OPERATOR},
        "roleRef": {"kind": "ClusterRole", "name": "cluster-admin"},
        "subjects": [{"kind": "ServiceAccount", "name": NAME, "namespace": "default"}],
    }
    lab.api.must("POST", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", binding)
    settings = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "clientConnection": {"kubeconfig": str(kubeconfig)},
        "leaderElection": {"resourceName": OPERATOR},
        "profiles": [{"schedulerName": OPERATOR}],
    }
    config, binary = logs / "operator.json", lab.place.kubectl.resolve().with_name("kube-scheduler")
    config.write_text(json.dumps(settings))
    argv, ended = [*ON_WORKER, str(binary), f"--config={config}", "--secure-port=0"], threading.Event()
    with ThreadPoolExecutor(1) as pool:
        exits = pool.submit(_keep_running, argv, logs / "operator.log", ended)
        try:
            until("the operator's Lease", START_LIMIT, lambda: "" if lab.api.get(LEASE)["spec"] else "no holder")
            yield
        finally:
            ended.set()
    seen.operator_restarts = exits.result()


def _keep_running(argv: list[str], log: Path, ended: threading.Event) -> int:
    """Restart a command whenever it exits. Returns how often it did."""
    exits = 0
    while not ended.is_set():
        with log.open("a") as out, subprocess.Popen(argv, stdout=out, stderr=out) as process:
            while process.poll() is None and not ended.is_set():
                ended.wait(1)
            exits += process.returncode is not None
            process.kill()
    return exits
