"""The action apt-install-kubeadm with a real apt and dpkg."""

import subprocess

import pytest

from tests.support.node.machine import KEEP, Machine, Result
from tests.support.node.waiting import wait_for
from tests.support.output import lines_with

LIST = "/etc/apt/sources.list.d/kubernetes.list"


def install(machine: Machine, version: str = "1.35.4", line: str = "v1.35") -> Result:
    return machine.act("apt-install-kubeadm", version, line)


def test_installs_the_newest_revision_of_the_version_and_keeps_holds(machine: Machine) -> None:
    done = install(machine)
    assert done.code == 0, done.text
    assert machine.version("kubeadm") == "installed 1.35.4-1.2"
    assert machine.version("kubelet") == "installed 1.34.4-1.1"
    assert machine.held() == {"kubeadm", "kubelet"}
    assert done.text.splitlines()[-1] == "kubeadm is v1.35.4"
    assert "v1.35/deb" in machine.file(LIST).read_text()
    assert "v1.34/deb" in machine.file(f"{KEEP}/source").read_text()
    assert not machine.file(f"{KEEP}/holds").exists()


def test_a_second_run_changes_nothing(machine: Machine) -> None:
    install(machine)
    again = install(machine)
    assert again.code == 0
    assert "fetching" not in again.text
    assert "kubeadm 1.35.4-1.2 is already installed" in again.text


def test_packages_that_were_not_on_hold_stay_so(machine: Machine) -> None:
    machine.must("apt-mark unhold kubeadm")
    assert install(machine).code == 0
    assert machine.held() == {"kubelet"}


def test_a_missing_version_changes_no_package(machine: Machine) -> None:
    done = install(machine, "1.35.9")
    assert done.code == 1
    assert "no repository of this node offers kubeadm 1.35.9" in done.text
    assert done.text.splitlines()[-1].startswith("What to do: ")
    assert machine.version("kubeadm") == "installed 1.34.4-1.1"
    assert machine.held() == {"kubeadm", "kubelet"}


def test_refuses_when_apt_would_install_something_else(machine: Machine) -> None:
    done = install(machine, "1.36.0", "v1.36")
    assert done.code == 1
    assert "also change other packages: surprise" in done.text
    assert machine.version("kubeadm") == "installed 1.34.4-1.1"


def test_allows_a_missing_dependency_of_kubernetes(machine: Machine) -> None:
    assert install(machine, "1.37.0", "v1.37").code == 0
    assert machine.version("cri-tools") == "installed 1.37.0-1.1"


def test_upgrades_a_dependency_of_kubernetes_and_keeps_its_hold(machine: Machine) -> None:
    machine.must("apt-get -qq install -y cri-tools && apt-mark hold cri-tools")
    done = install(machine, "1.37.0", "v1.37")
    assert done.code == 0, done.text
    assert machine.version("cri-tools") == "installed 1.37.0-1.1"
    assert machine.held() == {"cri-tools", "kubeadm", "kubelet"}


def test_repairs_a_dependency_whose_installation_was_interrupted(machine: Machine) -> None:
    machine.must("apt-get -qq install -y cri-tools && touch /slow")
    first = machine.start(f"env UPGRADE_CP_KEEP={KEEP} /bin/sh /srv/actions/apt-install-kubeadm.sh 1.37.0 v1.37")
    wait_for(lambda: machine.run("pgrep -x sleep -s $(cat /session)").code == 0)
    machine.power_off(first)
    machine.must("rm /slow")
    assert machine.version("cri-tools").startswith("half-configured")
    done = install(machine, "1.37.0", "v1.37")
    assert done.code == 0, done.text
    assert machine.version("cri-tools") == "installed 1.37.0-1.1"


def test_apts_configuration_does_not_affect_other_packages(machine: Machine) -> None:
    """That configuration may make apt remove unneeded packages and install suggested ones."""
    machine.must("apt-get -qq install -y cri-tools && apt-mark auto cri-tools")
    settings = machine.file("/etc/apt/apt.conf.d/99-ours")
    settings.write_text('APT::Get::AutomaticRemove "true";\nAPT::Install-Suggests "true";\n')
    done = install(machine)
    assert done.code == 0, done.text
    assert machine.version("cri-tools") == "installed 1.34.4-1.1"
    done = install(machine, "1.37.0", "v1.37")
    assert done.code == 0, done.text
    assert machine.version("cri-tools") == "installed 1.37.0-1.1"


def test_what_a_run_has_left_that_was_given_up_becomes_older_again(machine: Machine) -> None:
    install(machine)
    done = install(machine, "1.34.4", "v1.34")
    assert done.code == 0, done.text
    assert machine.version("kubeadm") == "installed 1.34.4-1.1"
    assert machine.version("kubelet") == "installed 1.34.4-1.1"
    assert machine.held() == {"kubeadm", "kubelet"}


def test_a_repository_that_is_not_there_is_an_error(machine: Machine) -> None:
    done = install(machine, "1.38.0", "v1.38")
    assert done.code == 1
    assert "Failed: apt-get update of " in done.text


@pytest.mark.parametrize(
    ("version", "line"), [("1.35.4;id", "v1.35"), ("1.35", "v1.35"), ("1.35.4", "../v1.35"), ("", "")]
)
def test_refuses_other_arguments(bare: Machine, version: str, line: str) -> None:
    done = install(bare, f"'{version}'", f"'{line}'")
    assert done.code == 2
    assert done.text.startswith("Refused: ")


HOLDER = """
import fcntl, subprocess, time
f = open("/var/lib/dpkg/lock-frontend", "w")
fcntl.lockf(f, fcntl.LOCK_EX)
print(flush=True)
while subprocess.run(["pgrep", "-f", "^apt-get .*install"], stdout=subprocess.DEVNULL).returncode:
    time.sleep(0.1)
time.sleep(6)  # it has to find the lock taken, on a slow machine too
"""


def test_waits_for_a_lock_and_names_its_holder(machine: Machine) -> None:
    program = machine.command("python3", "-c", HOLDER)
    holder = subprocess.Popen(program, stdout=subprocess.PIPE)
    assert holder.stdout is not None
    holder.stdout.readline()
    done = install(machine)
    holder.wait()
    holder.stdout.close()
    assert done.code == 0
    assert "waiting for another package manager: Could not get lock" in done.text
    assert "(python3)" in done.text


@pytest.mark.parametrize(
    ("flag", "status", "held"), [("/slow", "half-configured", False), ("/slow-unpack", "half-installed", True)]
)
def test_resumes_its_own_interrupted_transaction(machine: Machine, flag: str, status: str, *, held: bool) -> None:
    machine.must(f"touch {flag}")
    first = machine.start(f"env UPGRADE_CP_KEEP={KEEP} /bin/sh /srv/actions/apt-install-kubeadm.sh 1.35.4 v1.35")
    wait_for(lambda: machine.run("pgrep -x sleep -s $(cat /session)").code == 0)
    machine.power_off(first)
    machine.must(f"rm {flag}")
    assert machine.version("kubeadm").startswith(status)
    assert ("kubeadm" in machine.held()) == held
    done = install(machine)
    assert done.code == 0, done.text
    assert machine.version("kubeadm") == "installed 1.35.4-1.2"
    assert machine.held() == {"kubeadm", "kubelet"}


def test_stops_at_a_package_that_was_broken_before(machine: Machine) -> None:
    machine.must("touch /slow")
    other = machine.start("dpkg --install /repo/core:/stable:/v1.34/deb/kubectl_*.deb")
    wait_for(lambda: machine.run("pgrep -x sleep -s $(cat /session)").code == 0)
    machine.power_off(other)
    machine.must("rm /slow")
    done = install(machine)
    assert done.code == 1
    assert lines_with(done.text, "dpkg was interrupted", "before"), done.text
    assert machine.version("kubectl").startswith("half-configured")
    assert "v1.34/deb" in machine.file(LIST).read_text()
