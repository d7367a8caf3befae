"""Real etcd members on a test machine, from the lab's builds."""

import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.support.lab_cache import cached_files
from tests.support.node.machine import Machine

PKI = "/etc/kubernetes/pki/etcd"
# Machines share the network, so each test process has a loopback address of its own.
ADDRESS = f"127.{1 + os.getpid() // 65536}.{os.getpid() // 256 % 256}.{os.getpid() % 256}"
CERTIFICATES = f"""
mkdir -p {PKI} && cd {PKI}
new="openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2"
$new -subj /CN=etcd-ca -keyout ca.key -out ca.crt
for name in server healthcheck-client; do
    $new -subj /CN=$name -addext subjectAltName=IP:{ADDRESS},IP:127.0.0.1 -CA ca.crt -CAkey ca.key \
        -keyout $name.key -out $name.crt
done
"""


def built(line: str) -> Path:
    """The directory with etcd, etcdctl and etcdutl of the newest patch of this minor, or of this patch."""
    found = [etcd.parent for etcd in cached_files(f"etcd-v{line}[.-]*/etcd")]
    return max(found, key=lambda directory: int(directory.name.split("-")[1].rpartition(".")[2]))


def install(machine: Machine, line: str) -> None:
    machine.must(f"cp -L --remove-destination {built(line)}/etcd* /usr/local/bin/")


def client_url(number: int = 1) -> str:
    return f"https://{ADDRESS}:2{number}379"


def peer_url(number: int = 1) -> str:
    return f"https://{ADDRESS}:2{number}380"


def etcdctl(number: int = 1) -> str:
    credentials = f"--cacert {PKI}/ca.crt --cert {PKI}/healthcheck-client.crt --key {PKI}/healthcheck-client.key"
    return f"etcdctl --endpoints {client_url(number)} {credentials}"


def options(number: int = 1, members: int = 1) -> dict[str, str]:
    """The flags of one member of a cluster."""
    tls = {"trusted-ca-file": f"{PKI}/ca.crt", "cert-file": f"{PKI}/server.crt", "key-file": f"{PKI}/server.key"}
    tls["client-cert-auth"] = "true"
    return {
        "name": f"m{number}",
        "data-dir": f"/var/lib/etcd{number}",
        "initial-cluster": ",".join(f"m{other}={peer_url(other)}" for other in range(1, members + 1)),
        **dict.fromkeys(("advertise-client-urls", "listen-client-urls"), client_url(number)),
        **dict.fromkeys(("initial-advertise-peer-urls", "listen-peer-urls"), peer_url(number)),
        **tls,
        **{f"peer-{name}": value for name, value in tls.items()},
    }


def flags(number: int = 1, members: int = 1) -> list[str]:
    return [f"--{name}={value}" for name, value in options(number, members).items()]


@contextmanager
def member(machine: Machine, command: str) -> Iterator[None]:
    """Run etcd until the block ends."""
    script = f"echo $$; exec {command} >>/etcd.log 2>&1"
    with subprocess.Popen(machine.command("/bin/sh", "-c", script), stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        pid = int(process.stdout.readline())
        try:
            yield
        finally:
            machine.run(f"kill -KILL {pid}")


def await_health(machine: Machine, number: int = 1) -> None:
    machine.must(f"for try in $(seq 20); do {etcdctl(number)} endpoint health && exit; done; tail /etcd.log; exit 1")
