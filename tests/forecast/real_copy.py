"""What forecast-drains runs on a node, on loopback: a real etcd, kube-apiserver and kube-scheduler from the lab's
cache, behind the node's own relay and helper.sh.
"""

import asyncio
import json
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from kubectl_upgrade.forecast import cluster_copy
from kubectl_upgrade.forecast.drains import Drains, evaluate_drains
from kubectl_upgrade.forecast.result import Forecast
from kubectl_upgrade.world import RealClock
from kubectl_upgrade.world.api.client import KubernetesCluster
from kubectl_upgrade.world.api.kubeconfig import KubernetesOptions
from tests.lab.until import until
from tests.support.node.bundle import write_bundle
from tests.world.real_api import api_server, built, free_ports, running

FENCE = ("0" * 32, "1", "0" * 16)
_SERVE = 'lib=$1/lib; . "$lib/action.sh"; trial_dir=$2 url=$3; include trial-relay; serve_client'
_CERTIFICATE = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /O=system:masters/CN=admin"


@dataclass(frozen=True)
class RealCopy:
    """The API server stands in for both the cluster and its copy."""

    directory: Path
    admin: KubernetesOptions
    url: str

    @contextmanager
    def scheduler(self, *profiles: str) -> Iterator[None]:
        """Run kube-scheduler: with a configuration file if there are profiles, else as forecast-drains does."""
        port = free_ports()[0]
        flags = [f"--secure-port={port}", "--bind-address=127.0.0.1", "--leader-elect=false"]
        flags += ["--kube-api-qps=2000", "--kube-api-burst=2000", f"--kubeconfig={self.admin.kubeconfig}"]
        if profiles:
            config = {
                "apiVersion": "kubescheduler.config.k8s.io/v1",
                "kind": "KubeSchedulerConfiguration",
                "clientConnection": {"kubeconfig": self.admin.kubeconfig},
                "profiles": [{"schedulerName": name} for name in profiles],
            }
            (self.directory / "scheduler.json").write_text(json.dumps(config))
            flags.append(f"--config={self.directory / 'scheduler.json'}")
        (self.directory / "kube-scheduler").mkdir(exist_ok=True)
        (self.directory / "kube-scheduler/pod").write_text("".join(f"word {flag}\n" for flag in flags))
        argv = [built("kubernetes-*/kube-scheduler"), *flags, "--authorization-always-allow-paths=/configz,/readyz"]
        ready = ["curl", "--silent", "--insecure", "--fail", "--noproxy", "*", f"https://127.0.0.1:{port}/readyz"]
        with running(self.directory / "scheduler.log", argv):
            until("the scheduler is ready", 120, lambda: "" if _succeeds(ready) else "it is not")
            yield

    @contextmanager
    def relay(self) -> Iterator[subprocess.Popen[bytes]]:
        """Run the relay for one session."""
        keep = self.directory / f"keep-{FENCE[0]}"
        environment = {"PATH": "/usr/sbin:/usr/bin:/bin", "LC_ALL": "C", "UPGRADE_CP_KEEP": str(keep)}
        argv = ["/bin/sh", "-c", _SERVE, "sh", str(self.directory / "bundle"), str(self.directory), self.url]
        # as in a unit, the lock shows that the action is running
        lock = self.directory / "units/forecast/lock"
        lock.parent.mkdir(parents=True, exist_ok=True)
        with subprocess.Popen(["flock", str(lock), *argv], env=environment) as relay:
            try:
                until("the relay listens", 30, lambda: "" if (keep / "pipes/in").exists() else "it does not")
                yield relay
            finally:
                if relay.poll() is None:
                    self.ask(b"FAIL\n")
                relay.wait(30)
                for pipe in (keep / "pipes").iterdir():
                    pipe.unlink()

    def ask(self, message: bytes) -> bytes | None:
        """Call the helper as Nodes.ask does."""
        argv = ["/bin/sh", str(self.directory / "bundle/helper.sh"), "ask", *FENCE]
        answer, _, reply = subprocess.run(argv, input=message, capture_output=True, check=True).stdout.partition(b"\n")
        return reply if answer == b"upgrade-cp: replies" else None

    async def _ask(self, message: bytes) -> bytes | None:
        return await asyncio.to_thread(self.ask, message)

    def forecast(self, drains: Drains) -> Forecast:
        """One whole session."""

        async def session() -> Forecast:
            cluster = KubernetesCluster(self.admin)
            try:
                names = await cluster_copy.begin(self._ask)
                assert names is not None
                found = await evaluate_drains(
                    drains,
                    cluster=cluster,
                    relay=self._ask,
                    scheduler_names=names,
                    clock=RealClock(),
                    progress=lambda _: None,
                )
                await cluster_copy.end(self._ask, passed=True)
                return found
            finally:
                await cluster.close()

        with self.relay() as relay:
            result = asyncio.run(session())
            assert relay.wait(30) == 0
        return result


@contextmanager
def real_copy(directory: Path, admission: str = "--admission-control=") -> Iterator[RealCopy]:
    """Run etcd and the API server. A second call with the same directory finds the data of the first."""
    certificate, key = directory / "client-certificate", directory / "client-key"
    if not certificate.exists():
        subprocess.run([*_CERTIFICATE.split(), "-out", certificate, "-keyout", key], check=True, capture_output=True)
        (directory / "certificate-authority").symlink_to("certificates/apiserver.crt")
        write_bundle(directory / "bundle")
        (directory / "fence").write_text(" ".join(FENCE) + "\n")
    with api_server(directory, f"--client-ca-file={certificate}", admission=admission) as access:
        admin = access("admin")
        url = json.loads(Path(admin.kubeconfig).read_text())["clusters"][0]["cluster"]["server"]
        yield RealCopy(directory, admin, url)


def _succeeds(argv: list[str]) -> bool:
    return subprocess.run(argv, check=False, capture_output=True).returncode == 0
