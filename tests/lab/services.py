"""The lab's own services, such as registry, package repository and load balancer. Each has its own cgroup."""

import socket
import sys
from pathlib import Path

from tests.lab import authority, binaries, cgroups, guard, hardened, https, registry
from tests.lab.place import Place
from tests.lab.spec import API_PORT, GATEWAY, REPOSITORY_PORT, Spec
from tests.lab.until import until

REGISTRY = "registry"
REPOSITORY = "repository"
LOAD_BALANCER = "load-balancer"
GUARD = "guard"
RELEASES = "releases"
START_LIMIT = 15
# a refused connection goes to another server at once, as in kubeadm's guide to high availability
# (https://github.com/kubernetes/kubeadm/blob/main/docs/ha-considerations.md)
BALANCER_TOP = """\
global
  log stdout format raw local0 notice
defaults
  mode tcp
  log global
  option redispatch
  retries 1
  timeout connect 2s
  timeout client 1h
  timeout server 1h
frontend api
  bind {gateway}:{port}
  default_backend control-planes
backend control-planes
  option httpchk GET /readyz
  http-check expect status 200
  default-server check check-ssl verify none{shown} {checks}
  balance roundrobin
  option allbackups
"""
# The best case for every method of upgrading, which the benchmarks use: while its etcd is replaced, an API server takes
# 2 s to fail `/readyz`, and requests to it hang until then.
QUICK_CHECKS = "inter 500ms fall 2 rise 2 on-marked-down shutdown-sessions"
# The interval and timeout of kubeadm's guide, for clusters that fill two cores. There, quick checks would often
# close all connections to a healthy API server.
PATIENT_CHECKS = "inter 2s fastinter 500ms fall 2 rise 2\n  timeout check 10s"
# If all servers are down, haproxy tries them anyway, as cloud load balancers do. All nodes share this machine's CPUs,
# so all API servers may be slow at the same time.
BALANCER_SERVER = """\
  server {name} {address}:{port}
  server {name}-unchecked {address}:{port} no-check backup
"""


def start_all(place: Place, spec: Spec) -> None:
    """Start all services that the spec needs."""
    start(place, spec, REGISTRY)
    start(place, spec, REPOSITORY)
    if spec.load_balancer:
        start(place, spec, LOAD_BALANCER)
    if spec.hardened:
        start(place, spec, GUARD)
    if spec.packages == "binary":
        start(place, spec, RELEASES)


def start(place: Place, spec: Spec, name: str) -> None:
    """Start one service and wait until it listens."""
    known = {
        REGISTRY: _registry,
        REPOSITORY: _repository,
        LOAD_BALANCER: _load_balancer,
        GUARD: _guard,
        RELEASES: _releases,
    }
    argv, port = known[name](place, spec)
    cgroups.start(cgroups.service(name), log(place, name), argv)
    until(f"{name} on port {port}", START_LIMIT, lambda: _closed(port))


def stop(name: str) -> None:
    """Kill one service."""
    cgroups.remove(cgroups.service(name))


def _registry(place: Place, _: Spec) -> tuple[list[str], int]:
    config = place.run / "registry.yml"
    config.write_text(
        "version: 0.1\nlog: {level: info}\n"
        f"storage: {{filesystem: {{rootdirectory: {place.registry}}}}}\n"
        f'http: {{addr: "{registry.ADDRESS}"}}\n'
    )
    return ["docker-registry", "serve", str(config)], registry.PORT


def _repository(place: Place, _: Spec) -> tuple[list[str], int]:
    place.www.mkdir(exist_ok=True)
    server = [sys.executable, "-u", "-m", "http.server", str(REPOSITORY_PORT)]
    return [*server, "--bind", GATEWAY, "--directory", str(place.www)], REPOSITORY_PORT


def _load_balancer(place: Place, spec: Spec) -> tuple[list[str], int]:
    config = place.run / "haproxy.cfg"
    config.write_text(balancer_config(spec, authority.pair(place, LOAD_BALANCER) if spec.hardened else None))
    return ["haproxy", "-db", "-f", str(config)], API_PORT


def _guard(place: Place, _: Spec) -> tuple[list[str], int]:
    server = [sys.executable, "-u", guard.__file__, GATEWAY]
    return [*server, str(authority.pair(place, f"{hardened.NAME}.{hardened.NAME}.svc"))], guard.PORT


def _releases(place: Place, _: Spec) -> tuple[list[str], int]:
    server = [sys.executable, "-u", https.__file__, GATEWAY]
    return [*server, str(authority.pair(place, binaries.HOST, f"DNS:{binaries.UPSTREAM}")), str(place.www)], https.PORT


def balancer_config(spec: Spec, pair: Path | None = None) -> str:
    """Configuration of haproxy for the control planes. `pair` is the certificate with which it checks them."""
    servers = [
        BALANCER_SERVER.format(name=node.name, address=node.address, port=API_PORT) for node in spec.control_plane_nodes
    ]
    shown = f" crt {pair}" if pair else ""
    checks = PATIENT_CHECKS if spec.layout == "typical" else QUICK_CHECKS
    return BALANCER_TOP.format(gateway=GATEWAY, port=API_PORT, shown=shown, checks=checks) + "".join(servers)


def log(place: Place, name: str) -> Path:
    """The log file of a service."""
    return place.run / f"{name}.log"


def _closed(port: int) -> str:
    with socket.create_connection((GATEWAY, port), timeout=1):
        return ""
