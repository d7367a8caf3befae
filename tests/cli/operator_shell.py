"""Helps tests that type commands on a simulated cluster, and copy those that the program prints."""

import re
import shlex
from contextlib import contextmanager

from kubectl_upgrade.simulation.sample import sample
from tests.cli.program import run_program
from tests.support.simulated_program import connected_to

FROM, TO = "v1.36.3", "v1.37.3"


@contextmanager
def simulated_cluster(directory, monkeypatch, version=FROM):
    """The nodes cp1, w1 and w2. Commands run in this directory."""
    monkeypatch.chdir(directory)
    monkeypatch.setenv("XDG_STATE_HOME", str(directory / "laptop"))
    with connected_to(sample(1, 2, version, pods_per_worker=1), monkeypatch) as model:
        yield model


def run(*words, code=0):
    """Run a command, and return all of its output."""
    done = run_program(*words)
    assert done.returncode == code, done.stderr
    return done.stdout + done.stderr


def plan(*flags, to=TO):
    """Write p.yaml."""
    return run("plan", "--to", to, "--no-trial", "--no-availability-probe", *flags, "-o", "p.yaml")


def copied(output, command="apply"):
    """The words of the last such command in the output."""
    return shlex.split(re.findall(rf"kubectl upgrade-cp ({command}\b[^`\n]*)", output)[-1])


def upgraded(model):
    return {name for name, node in model.nodes.items() if str(node.kubelet.version) != FROM}
