"""Upgrades a cluster with an Ansible playbook that runs the documented commands."""

import json
import sys
import time
from collections.abc import Mapping
from pathlib import Path

from bench.upgrade.program import kubeadm_times, run_logged
from bench.upgrade.results import Measured
from bench.upgrade.run import Run
from tests.lab import host
from tests.lab.cache import Cache

PLAYBOOK = Path(__file__).with_name("playbook.yaml")
REQUIREMENT = "ansible-core==2.19.14"


def installed(cache: Cache) -> Path:
    """Install Ansible into a virtual environment, if the cache has none. Returns its Python."""

    def make(folder: Path) -> None:
        host.run([sys.executable, "-m", "venv", folder])
        host.run([folder / "bin/python", "-m", "pip", "install", "--quiet", REQUIREMENT])

    inputs = {"requirement": REQUIREMENT, "python": sys.version}
    return cache.folder("ansible", inputs, make) / "bin/python"


def ansible(run: Run) -> Measured:
    """Upgrade control planes one at a time, then workers in batches."""
    python = installed(run.lab.cache)
    inventory, variables = run.folder / "inventory.ini", run.folder / "variables.json"
    inventory.write_text(
        "\n".join(["[nodes]", *run.names, "[nodes:vars]", "ansible_python_interpreter=/usr/bin/python3"])
    )
    variables.write_text(
        json.dumps(
            {
                "version": run.to,
                "control_planes": run.control_planes,
                # Ansible repeats the last number until all nodes are done.
                "batches": [1] * len(run.control_planes) + [run.at_once],
            }
        )
    )
    # The cache has moved the environment since it was created, so the scripts in its bin/ do not work.
    argv = (python, "-m", "ansible", "playbook", "--inventory", inventory, "--extra-vars", f"@{variables}", PLAYBOOK)
    began = time.monotonic()
    output = run_logged(argv, run.folder / "ansible.log", {**run.environment, **_settings(run)})
    return Measured(seconds=time.monotonic() - began, kubeadm=kubeadm_times(output, run.names))


def _settings(run: Run) -> Mapping[str, str]:
    """Settings that Ansible's documentation recommends for speed. Settings of this machine and user are ignored."""
    (run.folder / "ansible.cfg").touch()
    connection = "-o ControlMaster=auto -o ControlPersist=60s -o ServerAliveInterval=15"
    return {
        "ANSIBLE_CONFIG": str(run.folder / "ansible.cfg"),
        "ANSIBLE_HOME": str(run.folder / "ansible"),
        "ANSIBLE_FORKS": "10",
        "ANSIBLE_PIPELINING": "True",
        "ANSIBLE_SSH_ARGS": f"-F {run.lab.ssh_config} {connection}",
        "ANSIBLE_NOCOLOR": "True",
        "LC_ALL": "C.UTF-8",
    }
