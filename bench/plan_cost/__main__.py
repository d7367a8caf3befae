"""Compare `plan` with kubectl and kubeadm on a lab cluster. Run as root: `python -m bench.plan_cost`."""

import argparse
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from bench.figures import Usage, log, print_figure, run_measured
from bench.plan_cost.counting import CountedSsh, counted_api
from bench.plan_cost.figures import Measured, figures
from bench.plan_cost.node_cost import node_cost
from bench.upgrade.versions import FROM, TO
from tests.e2e.support.operator import WAIVER
from tests.lab import machine, minors
from tests.lab.errors import LabError
from tests.lab.lab import Lab
from tests.lab.spec import Spec
from tests.lab.versions import Version

FIRST = "cp1"
PLUGIN = Path(sys.executable).with_name("kubectl-upgrade_cp")
KUBEADM = "/root/kubeadm-of-the-target"
# The tool logs in as `ops`, the lab itself as root.
COUNT_LOGINS = "journalctl --unit ssh --output cat | grep -c 'Accepted publickey for ops ' || true"


@dataclass(frozen=True)
class Programs:
    """The commands that are compared."""

    lab: Lab
    folder: Path

    def check(self) -> Sequence[str | Path]:
        flags = ("--kubeconfig", self.lab.kubeconfig, "--ssh-config", self.lab.ssh_config)
        return (PLUGIN, "check", "--to", TO, *WAIVER, *flags)

    def plan(self, kubeconfig: Path) -> Sequence[str | Path]:
        flags = ("--kubeconfig", kubeconfig, "--ssh-config", self.lab.ssh_config)
        return (PLUGIN, "plan", "--to", TO, *WAIVER, *flags)

    def kubectl(self, kubeconfig: Path) -> Sequence[str | Path]:
        flags = (f"--kubeconfig={kubeconfig}", f"--cache-dir={self.folder / 'discovery'}")
        return (self.lab.place.kubectl, "get", "nodes,pods", "-A", *flags)

    def kubeadm(self) -> Sequence[str | Path]:
        # Without a version, kubeadm looks one up on the internet and hangs, because lab nodes are offline.
        words = f"{KUBEADM} upgrade plan {TO} --ignore-preflight-errors=SystemVerification"
        return (*self.lab.ssh.argv(FIRST, user="root"), words)

    def run(self, argv: Sequence[str | Path], path: Path | None = None) -> Usage:
        """Run a command that must succeed, with the directory `path` prepended to its PATH."""
        output = self.folder / "output"
        environment = {"XDG_STATE_HOME": str(self.folder / "state")}
        if path:
            environment["PATH"] = f"{path}:{os.environ['PATH']}"
        try:
            return run_measured(argv, output, environment, stderr=subprocess.STDOUT)
        except subprocess.CalledProcessError as error:
            raise LabError(f"{argv[0]}: exit {error.returncode}\n{output.read_text()[-3000:]}") from error


def main(words: Sequence[str]) -> int:
    """Create a cluster, measure, and print the figures. Returns 1 if anything failed."""
    args = _parser().parse_args(words)
    lab = Lab(Spec(control_planes=3, workers=args.workers, version=Version.parse(FROM), also=(Version.parse(TO),)))
    try:
        with lab.hold("make bench-plan"):
            try:
                lab.up()
                measured = measure(lab, args.rounds)
            finally:
                if not args.keep:
                    lab.down()
    except LabError as error:
        log(str(error))
        return 1
    for figure in figures(measured):
        print_figure(*figure)
    return 0


def measure(lab: Lab, rounds: int) -> Measured:
    """Time the commands in turn, then run each once more to count its requests and ssh sessions."""
    target = minors.build(lab.cache, Version.parse(TO)).kubernetes / "kubeadm"
    shutil.copy(target, machine.root(lab.place, lab.spec.node(FIRST)) / KUBEADM.lstrip("/"))
    with tempfile.TemporaryDirectory() as name:
        programs = Programs(lab, Path(name))
        programs.run(programs.kubectl(lab.kubeconfig))  # fills kubectl's discovery cache
        plan: list[Usage] = []
        kubectl: list[Usage] = []
        kubeadm: list[Usage] = []
        for _ in range(rounds):
            kubectl.append(programs.run(programs.kubectl(lab.kubeconfig)))
            plan.append(programs.run(programs.plan(lab.kubeconfig)))
            kubeadm.append(programs.run(programs.kubeadm()))
        return Measured(
            nodes=len(lab.nodes),
            plan=[usage.seconds for usage in plan],
            plan_cpu=[usage.cpu_seconds for usage in plan],
            plan_mib=[usage.mib for usage in plan],
            kubectl=[usage.seconds for usage in kubectl],
            kubeadm=[usage.seconds for usage in kubeadm],
            on_node=[node_cost(lab, FIRST, lambda: programs.run(programs.check())) for _ in range(rounds)],
            **_count_calls(programs),
        )


def _count_calls(programs: Programs) -> Mapping[str, int]:
    lab, kubeconfig = programs.lab, programs.folder / "counted"
    folder = programs.folder / "ssh"
    folder.mkdir()
    ssh, before = CountedSsh(folder), _count_logins(lab)
    with counted_api(lab.api, kubeconfig) as requests:
        programs.run(programs.kubectl(kubeconfig))  # the cache is per server, and the proxy is a new one
        requests.take()
        programs.run(programs.kubectl(kubeconfig))
        by_kubectl = requests.take()
        programs.run(programs.plan(kubeconfig), folder)
        by_plan = requests.take()
    for request in sorted(by_plan):
        log(f"plan sent {request}")
    return {
        "connections": _count_logins(lab) - before,
        "sessions": ssh.sessions,
        "requests": len(by_plan),
        "kubectl_requests": len(by_kubectl),
    }


def _count_logins(lab: Lab) -> int:
    return sum(int(lab.run(node.name, COUNT_LOGINS).out) for node in lab.nodes)


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m bench.plan_cost", description=__doc__)
    parser.add_argument("--workers", type=int, default=3, help="number of workers, besides three control planes")
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--keep", action="store_true", help="leave the cluster up")
    return parser


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
