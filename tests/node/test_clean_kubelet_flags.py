"""The action that cleans kubeadm-flags.env, as the kubeadm of a skipped minor would have done."""

import pytest

from tests.support.node.machine import KEEP, Machine, Result

FILE = "/var/lib/kubelet/kubeadm-flags.env"
KEPT = f"{KEEP}/kubeadm-flags.env"
CRIO = "unix:///var/run/crio/crio.sock"
NAME = "pod-infra-container-image"
FLAG = f"--{NAME}=registry.k8s.io/pause:3.10.1"
FULL = f'KUBELET_KUBEADM_ARGS="--container-runtime-endpoint=unix:///run/containerd/containerd.sock {FLAG}"\n'
CLEAN = 'KUBELET_KUBEADM_ARGS="--container-runtime-endpoint=unix:///run/containerd/containerd.sock"\n'


@pytest.fixture
def worker(bare: Machine) -> Machine:
    """A node whose kubeadm-flags.env has the removed flag."""
    bare.must("mkdir -p /var/lib/kubelet")
    _write(bare, FULL)
    return bare


def _write(machine: Machine, text: str) -> None:
    machine.file(FILE).write_text(text)


def _act(machine: Machine) -> Result:
    return machine.act("clean-kubelet-flags", NAME)


@pytest.mark.parametrize(
    ("settings", "told"), [('containerRuntimeEndpoint: ""', 1), (f"containerRuntimeEndpoint: {CRIO}", 0)]
)
@pytest.mark.parametrize("flags", ['KUBELET_KUBEADM_ARGS=""', 'KUBELET_KUBEADM_ARGS="--v=2"'])
def test_an_earlier_kubeadm_leaves_the_kubelet_its_runtime(
    worker: Machine, settings: str, told: int, flags: str
) -> None:
    """kubeadm 1.34 has moved the socket from the flags to a file that an earlier one does not read."""
    _write(worker, f"{flags}\n")
    worker.write(
        "/var/lib/kubelet/instance-config.yaml", f"containerRuntimeEndpoint: {CRIO}\nkind: KubeletConfiguration\n"
    )
    worker.write("/var/lib/kubelet/config.yaml", f"{settings}\nkind: KubeletConfiguration\n")
    for _ in range(2):
        worker.must(
            f"UPGRADE_CP_KEEP={KEEP} lib=/srv/lib; . $lib/action.sh; . $lib/kubeadm-flags.sh; restore_runtime_flag"
        )
    found = worker.file(FILE).read_text()
    assert found.count(f"--container-runtime-endpoint={CRIO}") == told
    assert ("--v=2" in found) == ("--v=2" in flags)


def test_removes_the_flag_and_keeps_the_old_file(worker: Machine) -> None:
    done = _act(worker)
    assert done.code == 0, done.text
    assert worker.file(FILE).read_text() == CLEAN
    assert worker.file(KEPT).read_text() == FULL
    assert done.text.splitlines()[-1] == f"removed --{NAME} from {FILE}; the original is {KEPT}"


def test_a_second_run_changes_nothing(worker: Machine) -> None:
    _act(worker)
    done = _act(worker)
    assert done.code == 0
    assert done.text == f"{FILE} has no --{NAME}\n"
    assert worker.file(KEPT).read_text() == FULL


def test_an_interrupted_attempt_is_finished(worker: Machine) -> None:
    """The interrupted attempt had kept the old file and written half of the new one."""
    worker.must(f"mkdir -p {KEEP} && cp {FILE} {KEPT} && echo KUBELET >{FILE}.upgrade-cp")
    _write(worker, FULL.replace("3.10.1", "3.9"))
    assert _act(worker).code == 0
    assert worker.file(FILE).read_text() == CLEAN
    assert worker.file(KEPT).read_text() == FULL
    assert worker.must("ls /var/lib/kubelet/*.upgrade-cp || true").endswith("No such file or directory\n")


@pytest.mark.parametrize(
    ("before", "after"),
    [
        (f'KUBELET_KUBEADM_ARGS="{FLAG}"', 'KUBELET_KUBEADM_ARGS=""'),
        (f'KUBELET_KUBEADM_ARGS="{FLAG} --b=c"', 'KUBELET_KUBEADM_ARGS="--b=c"'),
        (f'KUBELET_KUBEADM_ARGS="--b=c {FLAG} --d=e"', 'KUBELET_KUBEADM_ARGS="--b=c --d=e"'),
        (f'KUBELET_KUBEADM_ARGS="--b=c {FLAG}"', 'KUBELET_KUBEADM_ARGS="--b=c"'),
        (f"KUBELET_KUBEADM_ARGS='{FLAG} --b=c'", 'KUBELET_KUBEADM_ARGS="--b=c"'),
        (f"KUBELET_KUBEADM_ARGS={FLAG}", 'KUBELET_KUBEADM_ARGS=""'),
        (
            f'KUBELET_KUBEADM_ARGS="--b=c --{NAME} registry.k8s.io/pause:3.10.1 --d=e"',
            'KUBELET_KUBEADM_ARGS="--b=c --d=e"',
        ),
        (f'KUBELET_KUBEADM_ARGS="--b=c --{NAME} --d=e"', 'KUBELET_KUBEADM_ARGS="--b=c --d=e"'),
        (f'KUBELET_KUBEADM_ARGS="{FLAG} --b=c {FLAG}"', 'KUBELET_KUBEADM_ARGS="--b=c"'),
        (f'# {FLAG}\nKUBELET_KUBEADM_ARGS="{FLAG} --b=c"', f'# {FLAG}\nKUBELET_KUBEADM_ARGS="--b=c"'),
    ],
)
def test_nothing_else_changes(worker: Machine, before: str, after: str) -> None:
    _write(worker, f"{before}\n")
    done = _act(worker)
    assert done.code == 0, done.text
    assert worker.file(FILE).read_text() == f"{after}\n"


@pytest.mark.parametrize(
    "text",
    [
        CLEAN,
        f'KUBELET_KUBEADM_ARGS="--x-{NAME}=y"\n',
        f'KUBELET_KUBEADM_ARGS="--{NAME}-too=y"\n',
        f"# {FULL}",
        f"{FLAG}\n",
        "",
    ],
)
def test_a_clean_file_stays_unchanged(worker: Machine, text: str) -> None:
    _write(worker, text)
    done = _act(worker)
    assert done.code == 0
    assert worker.file(FILE).read_text() == text
    assert not worker.file(KEPT).exists()


def test_a_node_without_the_file_has_nothing_to_clean(worker: Machine) -> None:
    worker.file(FILE).unlink()
    assert _act(worker).code == 0
    assert not worker.file(FILE).exists()


def test_mode_and_owner_stay(worker: Machine) -> None:
    worker.must(f"chown 7:8 {FILE} && chmod 640 {FILE}")
    assert _act(worker).code == 0
    assert worker.must(f"stat -c '%u %g %a' {FILE}").strip() == "7 8 640"


@pytest.mark.parametrize("flags", [(), ("node-ip",), (NAME, "x y")])
def test_other_flags_cannot_be_removed(worker: Machine, flags: tuple[str, ...]) -> None:
    assert worker.act("clean-kubelet-flags", *(f"'{flag}'" for flag in flags)).code != 0
    assert worker.file(FILE).read_text() == FULL


def test_a_flag_that_cannot_be_restored_fails_the_action(worker: Machine) -> None:
    _write(worker, 'KUBELET_KUBEADM_ARGS=""\n')
    worker.must("mount --bind /var/lib/kubelet /var/lib/kubelet && mount -o remount,bind,ro /var/lib/kubelet")
    done = worker.run(
        f"UPGRADE_CP_KEEP={KEEP} lib=/srv/lib; . $lib/action.sh; include kubeadm-flags; restore_pause_image_flag pause"
    )
    assert (done.code, f"Failed: cannot rewrite {FILE}" in done.text) == (1, True), done.text
