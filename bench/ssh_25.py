"""Run five small steps on 25 machines over ssh, with the tool's own code and with Ansible."""

import statistics
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

from bench.figures import Usage, exit_on_sigterm, print_figure, run_measured
from bench.ssh.machines import Machines, run_machines
from bench.ssh.steps import STEPS
from bench.upgrade.ansible import installed
from tests.lab.cache import Cache
from tests.lab.place import Place
from tests.lab.timings import Timings

COUNT = 25
_ROUNDS = 3


def main() -> None:
    """Time both in turn. Each opens its own ssh connections."""
    place = Place.default()
    ansible = installed(Cache(place.cache, Timings(place.timings)))
    with TemporaryDirectory() as scratch, run_machines(COUNT, Path(scratch)) as machines:
        ours, theirs = [], []
        for number in range(_ROUNDS):
            ours.append(_ours(machines))
            theirs.append(_ansible(ansible, machines, Path(scratch) / f"ansible-{number}"))
    seconds = [statistics.median(ended.seconds for ended in taken) for taken in (ours, theirs)]
    print_figure("ssh-25-ansible-to-ours", seconds[1] / seconds[0], "ratio", ">= 5")
    print_figure("ssh-25-ours", seconds[0], "s", "")
    print_figure("ssh-25-ansible", seconds[1], "s", "")
    print_figure("ssh-25-ours-cpu", statistics.median(ended.cpu_seconds for ended in ours), "s", "")
    print_figure("ssh-25-ansible-cpu", statistics.median(ended.cpu_seconds for ended in theirs), "s", "")


def _ours(machines: Machines) -> Usage:
    argv = [sys.executable, "-m", "bench.ssh.ours", str(machines.config), str(machines.base), *machines.addresses]
    return run_measured(argv)


def _ansible(python: Path, machines: Machines, folder: Path) -> Usage:
    """Run the steps as a playbook, with the settings that Ansible's documentation recommends for speed."""
    folder.mkdir()
    file = machines.base / "file"
    tasks = "".join(f"    - shell: {text.format(file=file)}\n" for text in STEPS.values())
    playbook, inventory = folder / "playbook.yaml", folder / "inventory.ini"
    playbook.write_text(f"- hosts: all\n  gather_facts: false\n  tasks:\n{tasks}")
    inventory.write_text("\n".join([*machines.addresses, "[all:vars]", f"ansible_python_interpreter={sys.executable}"]))
    (folder / "ansible.cfg").touch()
    environment = {
        "ANSIBLE_CONFIG": str(folder / "ansible.cfg"),
        "ANSIBLE_HOME": str(folder / "home"),
        "ANSIBLE_SSH_CONTROL_PATH_DIR": str(folder / "c"),
        "ANSIBLE_FORKS": str(COUNT),
        "ANSIBLE_PIPELINING": "True",
        "ANSIBLE_SSH_ARGS": f"-F {machines.config} -o ControlMaster=auto -o ControlPersist=60s",
        "LC_ALL": "C.UTF-8",
    }
    return run_measured([str(python), "-m", "ansible", "playbook", "--inventory", inventory, playbook], env=environment)


if __name__ == "__main__":
    exit_on_sigterm()
    main()
