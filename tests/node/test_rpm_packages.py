"""The actions for dnf and zypper with the real package managers."""

import subprocess

import pytest

from kubectl_upgrade.model.host.packages import Offers, Packages
from kubectl_upgrade.model.host.system import System
from tests.node.rpm_roots import DNF, REPO_FILES, REVISION
from tests.support.node.apt_fetch import UNIT
from tests.support.node.kubelet_unit import EXTRA
from tests.support.node.machine import CLOCK, KEEP, action_line
from tests.support.node.restart_kubelet import STUBS, healthz
from tests.support.node.rpm import NEW, OLD, SYSTEM, Node, node, rpm_overlays
from tests.support.node.waiting import wait_for
from tests.support.output import lines_with

__all__ = ["node", "rpm_overlays"]  # fixtures

NEWEST = "1.35.4-150500.2.1"
CONFIGURATION = "/etc/sysconfig/kubelet"
LOCKS = {
    "dnf": "open('/var/cache/dnf/metadata_lock.pid', 'w').write(str(os.getpid()))",
    "zypper": "open('/run/zypp.pid', 'w').write(f'{os.getpid()}\\n')",
}
DNF5_LOCK = "os.makedirs('/run/dnf', exist_ok=True); f = open('/run/dnf/rpmtransaction.lock', 'w'); fcntl.lockf(f, 2)"
RPM_LOCK = "f = open('/var/lib/rpm/.rpm.lock', 'w'); fcntl.lockf(f, 2)"


def test_installed_held_and_available_packages(node: Node) -> None:
    node.program("cut", CLOCK["cut"])
    before = node.must(SYSTEM)
    found = node.fact("packages")
    assert isinstance(found, Packages)
    assert (found.family, found.repository) == (node.family, "v1.34")
    assert found.installed == dict.fromkeys(("kubeadm", "kubectl", "kubelet"), OLD)
    excluded = ("cri-tools", "kubeadm", "kubectl", "kubelet", "kubernetes-cni")
    assert found.held == (excluded if node.family == "dnf" else ("kubeadm", "kubelet"))
    offers = node.fact("offers", "v1.36")
    assert isinstance(offers, Offers)
    assert [str(version) for version in offers.versions] == ["v1.34.4", "v1.35.4"]
    assert {str(version): package for version, package in offers.partly.items()} == {"v1.36.0": "kubeadm"}
    assert offers.served == ("v1.35", "v1.36")
    assert node.must(SYSTEM) == before
    assert "upgrade-cp" not in node.must("ls -A /run")
    node.must("umount /repo")
    offers = node.fact("offers", "v1.36")
    assert isinstance(offers, Offers)
    assert list(offers.refused) == ["v1.35", "v1.36"]
    assert [str(version) for version in offers.versions] == ["v1.34.4"], (
        "versions come from the package manager's cache"
    )


def test_the_holder_of_a_lock_is_reported(node: Node) -> None:
    program = f"import fcntl, os, time; {RPM_LOCK}; {LOCKS[node.family]}; print(flush=True); time.sleep(60)"
    holder = subprocess.Popen(node.command("python3", "-u", "-c", program), stdout=subprocess.PIPE)
    assert holder.stdout is not None
    holder.stdout.readline()
    found = node.fact("system")
    node.must("pkill -f '[i]mport fcntl, os, time'")
    holder.communicate()
    assert isinstance(found, System)
    assert {lock.program for lock in found.locks} == {"python3"}
    assert len(found.locks) == 2


def test_installs_the_newest_revision_of_the_version_in_spite_of_holds(node: Node) -> None:
    holds, source = node.holds, node.source
    done = node.install("kubeadm")
    assert done.code == 0, done.text
    assert node.revisions("kubeadm") == [NEWEST]
    assert node.revisions("kubelet") == [OLD]
    assert node.source == source.replace("v1.34", "v1.35"), "only the address and the key's address changed"
    assert node.file(f"{KEEP}/source").read_text() == source
    assert node.holds == holds
    assert not node.file(f"{KEEP}/holds").exists()
    again = node.install("kubeadm")
    assert again.code == 0
    assert f"kubeadm {NEWEST} is already installed" in again.text
    assert "fetching" not in again.text


@pytest.mark.before_release
def test_users_are_not_asked_for_the_key_of_the_switched_repository(node: Node) -> None:
    assert node.install("kubeadm").code == 0
    ask = {"dnf": f"{DNF} repoquery kubelet", "zypper": "zypper -n search -s --match-exact kubelet"}
    assert "1.35.4" in node.must(ask[node.family])


def test_installs_fetched_packages_without_a_repository(node: Node) -> None:
    before = node.must(SYSTEM)
    done = node.fetch()
    assert done.code == 0, done.text
    assert node.must(SYSTEM) == before
    assert node.must(f"{KEEP}/kubeadm version -o short") == "v1.35.4\n"
    assert node.fetch().text == "the packages of 1.35.4 are already downloaded\n"
    node.must("umount /repo")
    for package in ("kubeadm", "kubelet"):
        done = node.install(package)
        assert done.code == 0, done.text
    assert [node.revisions(name) for name in ("kubeadm", "kubelet", "kubectl")] == [[NEWEST], [NEW], [NEW]]


def test_a_rollback_installs_the_earlier_version_again(node: Node) -> None:
    source, holds = node.source, node.holds
    for version, direction in (("1.35.4", ()), ("1.34.4", ("back",))):
        line = f"v{version[:4]}"
        for action, arguments in (
            ("fetch-packages", (version, line)),
            ("install-kubeadm", (version, line)),
            ("install-kubelet", (version,)),
        ):
            done = node.act(f"{node.family}-{action}", *arguments, *direction)
            assert done.code == 0, done.text
    assert [node.revisions(name) for name in ("kubeadm", "kubelet", "kubectl")] == [[OLD], [OLD], [OLD]]
    assert (node.source, node.holds) == (source, holds)


@pytest.mark.before_release
def test_a_version_lock_follows_the_kubelet(node: Node) -> None:
    holds = node.holds
    assert node.install("kubelet").code == 0
    assert node.holds == holds.replace(OLD, NEW)
    assert "kubelet" in node.holds


@pytest.mark.parametrize(
    ("version", "message"),
    [
        ("1.35.9", "no repository of this node offers kubeadm 1.35.9"),
        ("1.38.0", "cannot download the index of file:///repo/core:/stable:/v1.38"),
        ("1.36.0", "also change other packages: surprise"),
    ],
)
def test_a_package_that_cannot_be_installed_changes_nothing(node: Node, version: str, message: str) -> None:
    done = node.install("kubeadm", version)
    assert done.code == 1
    assert message in done.text
    assert done.text.splitlines()[-1].startswith("What to do: ")
    assert node.revisions("kubeadm") == [OLD]


@pytest.mark.before_release
def test_the_cni_plugins_are_installed_with_the_kubelet_and_not_before_the_drain(node: Node) -> None:
    assert node.act(f"{node.family}-fetch-packages", "1.37.0", "v1.37").code == 0
    assert node.install("kubeadm", "1.37.0").code == 0
    assert node.run("rpm -q kubernetes-cni").code == 1
    done = node.install("kubelet", "1.37.0")
    assert done.code == 0, done.text
    assert node.revisions("kubernetes-cni") == [f"1.37.0-{REVISION}"]


@pytest.mark.before_release
def test_allows_a_newer_dependency_of_kubernetes(node: Node) -> None:
    done = node.install("kubeadm", "1.37.0")
    assert done.code == 0, done.text
    assert node.revisions("cri-tools") == [f"1.37.0-{REVISION}"]
    # a package that an earlier hop of the run has fetched
    node.must(f"cp /repo/core:/stable:/v1.34/rpm/*/cri-tools-*.rpm {KEEP}/rpm/packages")
    assert node.install("kubelet").code == 0
    assert node.revisions("cri-tools") == [f"1.37.0-{REVISION}"]


def test_a_repository_of_all_minors_is_not_switched(node: Node) -> None:
    node.must("mkdir /all && cp /repo/core:/stable:/v1.3[45]/rpm/*/*.rpm /all && createrepo_c -q /all")
    source = "[all]\nname=all\nbaseurl=file:///all\ngpgcheck=0\n"
    node.file(REPO_FILES[node.family]).write_text(source)
    done = node.install("kubeadm")
    assert done.code == 0, done.text
    assert lines_with(done.text, f"no {node.family} source", "minor version"), done.text
    assert node.revisions("kubeadm") == [NEWEST]
    assert node.source == source


@pytest.mark.before_release
@pytest.mark.parametrize("lock", ["manager", "rpm"])
def test_waits_for_a_lock_and_names_its_holder(node: Node, lock: str) -> None:
    is_dnf5 = node.family == "dnf" and node.must("readlink -f /usr/bin/dnf").strip().endswith("dnf5")
    taken = RPM_LOCK if lock == "rpm" else DNF5_LOCK if is_dnf5 else LOCKS[node.family]
    program = f"import fcntl, os, time; {taken}; print(flush=True)\nwhile not os.path.exists('/free'): time.sleep(.1)"
    holder = subprocess.Popen(node.command("python3", "-u", "-c", program), stdout=subprocess.PIPE)
    assert holder.stdout is not None
    holder.stdout.readline()
    waiting = node.start(f"{action_line(f'{node.family}-install-kubeadm', '1.35.4', 'v1.35')} >/said")
    waiting_line = "waiting for another package manager: "
    wait_for(lambda: node.file("/said").exists() and waiting_line in node.file("/said").read_text())
    node.must("touch /free")
    holder.communicate()
    assert waiting.wait(timeout=100) == 0
    assert "python3" in node.file("/said").read_text().split(waiting_line)[1].split("\n")[0]
    assert node.revisions("kubeadm") == [NEWEST]


@pytest.mark.parametrize("flag", ["/slow", "/slow-unpack"])
def test_resumes_its_own_interrupted_transaction(node: Node, flag: str) -> None:
    node.must(f"touch {flag}")
    first = node.start(action_line(f"{node.family}-install-kubeadm", "1.35.4", "v1.35"))
    wait_for(lambda: node.run("pgrep -x sleep -s $(cat /session)").code == 0)
    node.power_off(first)
    # nobody reaps dead processes here, so package managers think that they still run
    node.must(f"rm -f {flag} /run/zypp.pid /var/lib/dnf/*.pid /var/cache/dnf/*.pid")
    assert node.revisions("kubeadm") == ([OLD, NEWEST] if flag == "/slow" else [OLD])
    done = node.install("kubeadm")
    assert done.code == 0, done.text
    assert node.revisions("kubeadm") == [NEWEST]


def test_stops_at_a_half_installed_package_of_others(node: Node) -> None:
    node.must("touch /slow")
    other = node.start("rpm -U /repo/core:/stable:/v1.35/rpm/*/kubectl-*.rpm")
    wait_for(lambda: node.run("pgrep -x sleep -s $(cat /session)").code == 0)
    node.power_off(other)
    node.must("rm /slow")
    done = node.install("kubeadm")
    assert done.code == 1
    assert lines_with(done.text, "kubectl", "interrupted", "before"), done.text
    system = node.fact("system")
    assert isinstance(system, System)
    assert system.broken == ("kubectl installed-twice",)
    assert "v1.34" in node.source


@pytest.mark.before_release
def test_changed_configuration_files_are_kept(node: Node) -> None:
    node.file(CONFIGURATION).write_text("mine\n")
    assert node.install("kubelet").code == 0
    assert node.file(CONFIGURATION).read_text() == "mine\n"
    assert node.file(f"{CONFIGURATION}.rpmnew").read_text() == "1.35.4\n"


def test_a_flag_that_the_new_kubelet_does_not_know_stops_it(node: Node) -> None:
    node.file(EXTRA).write_text("KUBELET_EXTRA_ARGS=--pod-infra-container-image=x\n")
    done = node.install("kubelet")
    assert done.code == 1
    assert f"{EXTRA}: unknown flag: --pod-infra-container-image" in done.text
    assert node.revisions("kubelet") == [OLD]


@pytest.mark.before_release
def test_a_kubelet_that_does_not_stay_up_is_rolled_back(node: Node) -> None:
    holds = node.holds
    assert node.fetch().code == 0
    assert node.install("kubelet").code == 0
    for name, text in {"systemctl": UNIT, "journalctl": STUBS["journalctl"], **CLOCK}.items():
        node.program(name, text)
    node.must("umount /repo; touch /broken; echo 10 >/pace")
    with healthz(node, "ok"):
        done = node.act("restart-kubelet", "v1.35.4", node.family)
    assert done.code == 1
    assert lines_with(done.text, f"kubelet {OLD}", "reinstalled", "is healthy"), done.text
    assert node.revisions("kubelet") == [OLD]
    assert node.holds == holds


def test_the_current_kubelet_is_kept_when_the_source_serves_the_next_minor(node: Node) -> None:
    node.must(f"sed -i s/v1.34/v1.35/ {REPO_FILES[node.family]}")
    done = node.fetch()
    assert done.code == 0, done.text
    assert node.file(f"{KEEP}/kubelet-before").read_text() == f"{OLD}\n"


def test_an_unsigned_package_is_neither_run_nor_installed(node: Node) -> None:
    """The index is unsigned too: zypper accepts an unsigned package that a signed index lists."""
    folder = "/signed-not/core:/stable:/v1.35/rpm"
    node.must(f"mkdir -p {folder} && cp -r /repo/core:/stable:/v1.35/rpm/* {folder} && rpm --delsign {folder}/*/*.rpm")
    node.must(f"createrepo_c -q {folder} && rm -f {folder}/repodata/*.asc")
    node.must(f"sed -i 's#=file:///repo/#=file:///signed-not/#; /^repo_gpgcheck/d' {REPO_FILES[node.family]}")
    for done in (node.fetch(), node.install("kubeadm")):
        assert done.code == 1, done.text
        assert "sign" in done.text.replace("signed-not", "")
    assert not node.file(f"{KEEP}/kubeadm").exists()
    assert node.revisions("kubeadm") == [OLD]


@pytest.mark.parametrize("node", ["dnf"], indirect=True)
def test_the_key_that_the_repository_names_is_imported_for_the_download(node: Node) -> None:
    node.must("rpm -e --allmatches gpg-pubkey || rpmkeys --delete $(rpmkeys --list | cut -d ' ' -f 1)")
    done = node.fetch()
    assert done.code == 0, done.text
    assert node.revisions("kubeadm") == [OLD]
    assert node.run("rpm -q gpg-pubkey").code == 0
