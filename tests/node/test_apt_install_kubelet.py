"""The action apt-install-kubelet with a real apt and dpkg. Its kubelets are scripts that know the real flags."""

import pytest

from tests.support.node.kubelet_unit import DROP_IN, EXTRA, FILES, FLAGS, KUBELET, SYSTEMCTL, UNIT
from tests.support.node.machine import KEEP, Machine, Result, action_line
from tests.support.output import lines_with


@pytest.fixture
def ready(machine: Machine) -> Machine:
    """A node whose repository already serves v1.35, as after apt-install-kubeadm."""
    for path, text in FILES.items():
        file = machine.file(path)
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
    machine.program("systemctl", SYSTEMCTL)
    machine.must("sed -i s/v1.34/v1.35/ /etc/apt/sources.list.d/kubernetes.list")
    return machine


def install(machine: Machine) -> Result:
    return machine.act("apt-install-kubelet", "1.35.4")


def test_the_modes_of_the_unit_files_are_kept(ready: Machine) -> None:
    """The real package overwrites them; here a hook of apt does that."""
    ready.must(f"chmod 600 {UNIT} {DROP_IN}")
    ready.write("/etc/apt/apt.conf.d/99reset", f'DPkg::Post-Invoke {{ "chmod 644 {UNIT} && touch /reset"; }};\n', 0o644)
    done = install(ready)
    assert (done.code, ready.file("/reset").exists()) == (0, True), done.text
    assert ready.must(f"stat -c %a {UNIT} {DROP_IN}").split() == ["600", "600"]


def test_installs_kubelet_and_kubectl_and_keeps_holds(ready: Machine) -> None:
    done = install(ready)
    assert done.code == 0, done.text
    assert ready.version("kubelet") == ready.version("kubectl") == "installed 1.35.4-1.1"
    assert ready.version("kubeadm") == "installed 1.34.4-1.1"
    assert ready.held() == {"kubeadm", "kubelet"}
    assert not ready.file(f"{KEEP}/kubelet-new").exists()
    again = install(ready)
    assert again.code == 0
    assert "kubelet 1.35.4-1.1 is already installed" in again.text


def test_a_newer_kubelet_that_never_ran_becomes_older(ready: Machine) -> None:
    """A run has installed it, and was given up before the restart."""
    assert install(ready).code == 0
    ready.write("/runs/kubelet.c", KUBELET)
    ready.must("cc -o /runs/kubelet /runs/kubelet.c")
    ready.must("sed -i s/v1.35/v1.34/ /etc/apt/sources.list.d/kubernetes.list")
    refused = ready.act("apt-install-kubelet", "1.34.4")
    assert refused.code == 1
    assert lines_with(refused.text, "kubelet 1.35.4-1.1", "downgrade", "1.34.4"), refused.text
    ready.program("systemctl", SYSTEMCTL.replace("*) exit", "*MainPID*) cat /pid ;; *) exit"))
    done = ready.run(
        f"/runs/kubelet & echo $! >/pid; {action_line('apt-install-kubelet', '1.34.4')}; code=$?; kill $!; exit $code"
    )
    assert done.code == 0, done.text
    assert ready.version("kubelet") == "installed 1.34.4-1.1"
    assert ready.held() == {"kubeadm", "kubelet"}


def test_kubectl_follows_when_only_kubelet_is_done(ready: Machine) -> None:
    ready.must("apt-get -qq update && apt-get -qq install -y --allow-change-held-packages kubelet")
    assert install(ready).code == 0
    assert ready.version("kubectl") == "installed 1.35.4-1.1"


def test_a_newer_kubectl_stays(ready: Machine) -> None:
    ready.must("apt-get -qq update && sed -i 's/^Version: 1.34.4-1.1$/Version: 1:500.0-0/' /var/lib/dpkg/status")
    ready.must("sed -i '/^Package: kubelet$/,/^$/s/^Version: .*/Version: 1.34.4-1.1/' /var/lib/dpkg/status")
    assert install(ready).code == 0
    assert ready.version("kubelet") == "installed 1.35.4-1.1"
    assert ready.version("kubectl") == "installed 1:500.0-0"


def test_does_not_install_a_missing_kubectl(ready: Machine) -> None:
    ready.must("dpkg --purge kubectl")
    assert install(ready).code == 0
    assert ready.version("kubelet") == "installed 1.35.4-1.1"
    # dpkg-query knows a purged package only while another one mentions it
    assert "package 'kubectl' is not installed" in ready.run("dpkg --status kubectl").text


@pytest.mark.parametrize(
    ("path", "text"),
    [
        (FLAGS, 'KUBELET_KUBEADM_ARGS="--v=2 --pod-infra-container-image=registry.k8s.io/pause:3.10"\n'),
        (EXTRA, "KUBELET_EXTRA_ARGS=--pod-infra-container-image=x\n"),
        (EXTRA, "KUBELET_EXTRA_ARGS=--v=2 \\\n  '--pod-infra-container-image' x\n"),
        (DROP_IN, FILES[DROP_IN].replace("--config=/c", "--pod-infra-container-image=x")),
        (DROP_IN, FILES[DROP_IN].replace("$NEVER_SET", "--pod-infra-container-image=x")),
    ],
    ids=["kubeadm-flags.env", "default", "continued and quoted", "Environment", "ExecStart"],
)
def test_a_flag_that_the_new_kubelet_does_not_know_stops_it(ready: Machine, path: str, text: str) -> None:
    ready.file(path).write_text(text)
    done = install(ready)
    assert done.code == 1
    assert f"{path}: unknown flag: --pod-infra-container-image" in done.text
    assert done.text.splitlines()[-1].startswith("What to do: ")
    assert ready.version("kubelet") == "installed 1.34.4-1.1"
    assert ready.held() == {"kubeadm", "kubelet"}


@pytest.mark.parametrize(
    ("path", "text"),
    [
        (EXTRA, "# KUBELET_EXTRA_ARGS=--pod-infra-container-image=x\n"),
        (EXTRA, "KUBELET_EXTRA_ARGS=--pod-infra-container-image=x\nKUBELET_EXTRA_ARGS=--v=2\n"),
        (EXTRA, "SOMETHING_ELSE=--pod-infra-container-image=x\n"),
        (DROP_IN, FILES[DROP_IN].replace("ExecStart=\n", "ExecStart=/old --pod-infra-container-image=x\nExecStart=\n")),
    ],
    ids=["comment", "the last one wins", "not used", "taken back"],
)
def test_a_removed_flag_that_does_not_reach_the_kubelet_is_ignored(ready: Machine, path: str, text: str) -> None:
    ready.file(path).write_text(text)
    assert install(ready).code == 0


def test_an_empty_setting_resets_earlier_ones(ready: Machine) -> None:
    ready.file("/old").write_text("KUBELET_EXTRA_ARGS=--old\n")
    ready.file("/unit").write_text(
        "[Service]\nEnvironment=A=--old\nEnvironment=\nEnvironmentFile = /old\nEnvironmentFile=\n"
        "ExecStart = /usr/bin/kubelet $A $KUBELET_EXTRA_ARGS --new\n"
    )
    assert ready.must("lib=/srv/lib; . $lib/include.sh; include kubelet-args; parse_unit /unit") == "/unit\t--new\n"


def test_flags_are_split_as_systemd_does(ready: Machine) -> None:
    ready.file(EXTRA).write_text(r'''KUBELET_EXTRA_ARGS="--a=\"one two\" --b='$(touch /pwned)' --c=`x` ;"''' + "\n")
    words = ready.must(
        f"lib=/srv/lib; . $lib/include.sh; include kubelet-args; parse_unit {UNIT} {DROP_IN}"
    ).splitlines()
    assert [word.split("\t") for word in words] == [
        [DROP_IN, "--bootstrap-kubeconfig=/b"],
        [DROP_IN, "--kubeconfig=/k"],
        [DROP_IN, "--config=/c"],
        [FLAGS, "--container-runtime-endpoint=unix:///run/c.sock"],
        [EXTRA, "--a=one two"],
        [EXTRA, "--b=$(touch /pwned)"],
        [EXTRA, "--c=`x`"],
        [EXTRA, ";"],
    ]
    assert not ready.file("/pwned").exists()
