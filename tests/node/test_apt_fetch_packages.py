"""The action apt-fetch-packages with a real apt, installation without a repository, and the rollback."""

import pytest

from tests.support import golden
from tests.support.node.apt_fetch import SYSTEM, UNIT
from tests.support.node.kubelet_unit import EXTRA, FILES, FLAGS, SYSTEMCTL
from tests.support.node.machine import CLOCK, KEEP, Machine, Result
from tests.support.node.restart_kubelet import STUBS, healthz
from tests.support.output import lines_with

LIST = "/etc/apt/sources.list.d/kubernetes.list"
ARCHIVES = f"{KEEP}/apt/archives"


@pytest.fixture
def node(machine: Machine) -> Machine:
    """A node whose apt copies packages from the repository, as it does over HTTP."""
    for path, text in FILES.items():
        file = machine.file(path)
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
    machine.program("systemctl", SYSTEMCTL)
    machine.must(f"sed -i s/file:/copy:/ {LIST} && apt-get -qq update")
    return machine


def kept_kubelets(machine: Machine) -> list[str]:
    """Kubelets that are unpacked until they are installed or the machine goes down."""
    return [path.name for path in machine.file(KEEP).glob("kubelet-1.35.4-*")]


def fetch(machine: Machine, version: str = "1.35.4", line: str = "v1.35") -> Result:
    return machine.act("apt-fetch-packages", version, line)


def archives(machine: Machine) -> set[str]:
    return {path.name.removesuffix("_amd64.deb") for path in machine.file(ARCHIVES).glob("*.deb")}


def test_fetches_new_and_current_packages_and_changes_nothing(node: Machine) -> None:
    before = node.must(SYSTEM)
    done = fetch(node)
    assert done.code == 0, done.text
    assert node.must(SYSTEM) == before
    assert archives(node) == {"kubeadm_1.35.4-1.2", "kubelet_1.35.4-1.1", "kubectl_1.35.4-1.1", "kubelet_1.34.4-1.1"}
    assert node.must(f"{KEEP}/kubeadm version -o short") == "v1.35.4\n"
    assert len(kept_kubelets(node)) == 1
    assert done.text.splitlines()[-1] == "the packages of 1.35.4 are downloaded"


def test_a_second_run_needs_no_repository(node: Machine) -> None:
    fetch(node)
    node.must("umount /repo")
    again = fetch(node)
    assert again.code == 0
    assert again.text == "the packages of 1.35.4 are already downloaded\n"


def test_a_lost_package_is_fetched_again(node: Machine) -> None:
    fetch(node)
    node.must(f"rm {ARCHIVES}/kubectl_*")
    assert fetch(node).code == 0
    assert "kubectl_1.35.4-1.1" in archives(node)


def test_the_unpacked_kubelet_is_used_until_it_is_installed(node: Machine) -> None:
    fetch(node)
    (kept,) = kept_kubelets(node)
    node.must(f"echo touch /asked >>{KEEP}/{kept}")
    assert node.act("apt-install-kubeadm", "1.35.4", "v1.35").code == 0
    done = node.act("apt-install-kubelet", "1.35.4")
    assert done.code == 0, done.text
    assert node.file("/asked").exists()
    assert not kept_kubelets(node)


def test_a_kubelet_unpacked_before_a_reboot_is_not_used(node: Machine) -> None:
    """Nobody waited until it was written to disk."""
    fetch(node)
    (kept,) = kept_kubelets(node)
    node.must(f"cd {KEEP} && echo 'exit 1' >kubelet-1.35.4-1.1-another-boot && rm {kept}")
    assert node.act("apt-install-kubeadm", "1.35.4", "v1.35").code == 0
    assert node.act("apt-install-kubelet", "1.35.4").code == 0
    assert not kept_kubelets(node)


def test_a_rollback_finds_the_fetched_kubelet_after_a_reboot(node: Machine) -> None:
    """The unpacked one is not used any more, and the system's source serves the newer minor."""
    assert node.act("apt-install-kubeadm", "1.35.4", "v1.35").code == 0
    assert node.act("apt-install-kubelet", "1.35.4").code == 0
    assert node.act("apt-fetch-packages", "1.34.4", "v1.34", "back").code == 0
    node.must(f"rm {KEEP}/kubelet-1.34.4-*")
    sourced = f"UPGRADE_CP_KEEP={KEEP} lib=/srv/lib && . $lib/action.sh && . $lib/new-kubelet.sh"
    done = node.run(f'{sourced} && find_new_kubelet v1.34.4 apt && "$kubelet" --version')
    assert done.text.splitlines()[-1] == "Kubernetes v1.34.4", done.text


def test_installs_fetched_packages_without_a_repository(node: Machine) -> None:
    assert fetch(node).code == 0
    node.must("umount /repo")
    first = node.act("apt-install-kubeadm", "1.35.4", "v1.35")
    assert first.code == 0, first.text
    assert "v1.35/deb" in node.file(LIST).read_text()
    assert node.version("kubeadm") == "installed 1.35.4-1.2"
    second = node.act("apt-install-kubelet", "1.35.4")
    assert second.code == 0, second.text
    assert node.version("kubelet") == node.version("kubectl") == "installed 1.35.4-1.1"
    assert node.held() == {"kubeadm", "kubelet"}


def test_packages_for_a_patch_are_fetched_too(node: Machine) -> None:
    node.must(f"sed -i s/v1.34/v1.35/ {LIST} && apt-get -qq update")
    node.must("apt-get -qq install -y --allow-change-held-packages kubeadm=1.35.4-1.1")
    before = node.must(SYSTEM)
    assert fetch(node).code == 0
    assert node.must(SYSTEM) == before
    assert "kubelet_1.35.4-1.1" in archives(node)


def test_a_lost_package_is_fetched_again_by_the_installation(node: Machine) -> None:
    fetch(node)
    node.must(f"rm {ARCHIVES}/kubeadm_*")
    done = node.act("apt-install-kubeadm", "1.35.4", "v1.35")
    assert done.code == 0, done.text
    assert "fetching the package index" in done.text


def test_a_repository_on_the_nodes_own_disk_can_be_used(node: Machine) -> None:
    node.must(f"sed -i s/copy:/file:/ {LIST}")
    done = fetch(node)
    assert done.code == 0, done.text
    assert node.act("apt-install-kubeadm", "1.35.4", "v1.35").code == 0
    assert node.act("apt-install-kubelet", "1.35.4").code == 0
    assert node.held() == {"kubeadm", "kubelet"}


def test_a_node_at_the_target_fetches_nothing(node: Machine) -> None:
    fetch(node)
    node.act("apt-install-kubeadm", "1.35.4", "v1.35")
    node.act("apt-install-kubelet", "1.35.4")
    node.must(f"rm -r {KEEP}")
    done = fetch(node)
    assert done.code == 0, done.text
    assert archives(node) == set()


@pytest.mark.parametrize(
    ("version", "line", "message"),
    [
        ("1.35.9", "v1.35", "no repository of this node offers kubeadm 1.35.9: copy:/repo/core:/stable:/ v1.35"),
        ("1.38.0", "v1.38", "apt-get update of "),
        ("1.36.0", "v1.36", "no repository of this node offers kubelet 1.36.0"),
    ],
    ids=["no such version", "no such minor", "only a part of it"],
)
def test_a_missing_version_is_found_before_any_change(node: Machine, version: str, line: str, message: str) -> None:
    before = node.must(SYSTEM)
    done = fetch(node, version, line)
    assert done.code == 1
    assert message in done.text
    assert done.text.splitlines()[-1].startswith("What to do: ")
    assert node.must(SYSTEM) == before


def test_other_packages_would_change(node: Machine) -> None:
    node.must("sed -i 's/^Version: 1.34.4-1.1$/Version: 1.36.0-0/' /var/lib/dpkg/status")
    for name in ("kubelet", "kubectl"):
        node.must(f"sed -i '/^Package: {name}$/,/^$/s/^Version: .*/Version: 1.36.0-1.1/' /var/lib/dpkg/status")
    node.must("sed -i '/^Package: kubeadm$/,/^$/s/^Version: .*/Version: 1.35.4-1.1/' /var/lib/dpkg/status")
    done = fetch(node, "1.36.0", "v1.36")
    assert done.code == 1
    assert "also change other packages: surprise" in done.text


@pytest.mark.parametrize(
    ("size", "version", "message"),
    [("2m", "1.35.4", "17 MiB are needed to download the"), ("64m", "1.39.0", " MiB are needed to download kube")],
)
def test_a_full_disk_is_found_before_the_download(node: Machine, size: str, version: str, message: str) -> None:
    node.must(f"mkdir -p {KEEP} && mount -t tmpfs -o size={size} tmpfs {KEEP}")
    done = fetch(node, version, f"v{version[:4]}")
    assert done.code == 1
    assert f"Failed: {KEEP} has " in done.text
    assert message in done.text
    assert "What to do: free up disk space on this node" in done.text
    assert archives(node) == set()


@pytest.mark.parametrize(
    "change",
    ["rm -r /var/lib/apt/lists/*", f"sed -i s/v1.34/v1.35/ {LIST} && apt-get -qq update"],
    ids=["nobody has fetched the index since the last upgrade", "the source serves the next minor already"],
)
def test_the_current_kubelet_is_kept_without_an_index_that_names_it(node: Machine, change: str) -> None:
    node.must(change)
    before = node.must(SYSTEM)
    done = fetch(node)
    assert done.code == 0, done.text
    assert "kubelet_1.34.4-1.1" in archives(node)
    assert "E: " not in done.text
    assert node.must(SYSTEM) == before


def test_a_current_kubelet_without_a_repository_cannot_be_kept(node: Machine) -> None:
    node.must("sed -i '/^Package: kubelet$/,/^$/s/^Version: .*/Version: 1.34.0-1.1/' /var/lib/dpkg/status")
    done = fetch(node)
    assert done.code == 0, done.text
    golden.check_lines(done.text, "kubelet 1.34.0-1.1")


def test_a_removed_kubelet_flag_is_found_before_any_change(node: Machine) -> None:
    node.file(EXTRA).write_text("KUBELET_EXTRA_ARGS=--pod-infra-container-image=x\n")
    done = fetch(node)
    assert done.code == 1
    assert f"{EXTRA}: unknown flag: --pod-infra-container-image" in done.text
    node.file(EXTRA).write_text("KUBELET_EXTRA_ARGS=--v=2\n")
    node.file(FLAGS).write_text('KUBELET_KUBEADM_ARGS="--pod-infra-container-image=x"\n')
    assert fetch(node).code == 0, "kubeadm removes flags from its own file"


@pytest.fixture
def broken(node: Machine) -> Machine:
    """A node on which the new kubelet is installed and does not start."""
    assert fetch(node).code == 0
    assert node.act("apt-install-kubelet", "1.35.4").code == 0
    node.program("systemctl", UNIT)
    for name in ("journalctl", *CLOCK):
        node.program(name, STUBS[name])
    node.must("umount /repo; touch /broken; echo 50 >/pace")
    return node


def test_a_kubelet_that_does_not_stay_up_is_rolled_back(broken: Machine) -> None:
    with healthz(broken, "ok"):
        done = broken.act("restart-kubelet", "v1.35.4", "apt")
        assert done.code == 1
        assert "unknown flag: --nope" in done.text
        assert lines_with(
            done.text,
            "Failed: kubelet v1.35.4",
            "activating, 0 restarts, healthz: ok",
            "1.34.4-1.1",
            "reinstalled",
            "is healthy",
        ), done.text
        assert done.text.splitlines()[-1].endswith("then apply again to reinstall v1.35.4")
        assert broken.version("kubelet") == "installed 1.34.4-1.1"
        assert broken.version("kubectl") == "installed 1.35.4-1.1"
        assert broken.held() == {"kubeadm", "kubelet"}
        assert broken.file(f"{KEEP}/stepped-back").read_text() == "kubelet\n"
        broken.must("rm /broken")
        broken.program("systemctl", SYSTEMCTL)
        again = broken.act("apt-install-kubelet", "1.35.4")
        assert again.code == 0, again.text
        assert not broken.file(f"{KEEP}/stepped-back").exists()
        broken.program("systemctl", UNIT)
        assert broken.act("restart-kubelet", "v1.35.4", "apt").code == 0


def test_without_a_kept_package_there_is_no_rollback(broken: Machine) -> None:
    broken.must(f"rm {ARCHIVES}/kubelet_1.34.4-1.1_*")
    with healthz(broken, "ok"):
        done = broken.act("restart-kubelet", "v1.35.4", "apt")
    assert done.code == 1
    assert "reverting to" not in done.text
    assert broken.version("kubelet") == "installed 1.35.4-1.1"


@pytest.mark.before_release
def test_a_rollback_to_a_kubelet_that_does_not_stay_up_is_reported(broken: Machine) -> None:
    with healthz(broken, "syncloop is late"):
        done = broken.act("restart-kubelet", "v1.35.4", "apt")
    assert done.code == 1
    assert lines_with(done.text, "nor", "1.34.4-1.1", "reinstalled", "active, 0 restarts"), done.text
    assert broken.version("kubelet") == "installed 1.34.4-1.1"
