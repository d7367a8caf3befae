"""The actions prepare-kubelet and replace-kubelet, with stand-ins for kubeadm, kubelets and systemd."""

import json
from collections.abc import Iterator

import pytest

from tests.support.node.kubeconfigs import kubeconfig
from tests.support.node.kubelet_unit import KUBELET
from tests.support.node.machine import CLOCK, KEEP, KUBERNETES, Machine, Result, action_line
from tests.support.node.replace_kubelet import FLAGS, JOURNAL, LEFT, NEW, OLD, PROGRAM, SETTINGS, SYSTEMCTL, UNIT
from tests.support.node.restart_kubelet import healthz

REMOVED = "--removed"
KUBEADM = f"""\
#!/bin/sh
case "$*" in
    "version -o short") echo v{NEW} ;;
    "upgrade node"*)
        echo "$*" >>/kubeadm-calls
        [ ! -e /preflight-fails ] || {{ echo '[ERROR SystemVerification]: cgroups v1'; exit 1; }}
        grep -q {NEW} {SETTINGS} || echo '# by {NEW}' >>{SETTINGS}
        flags=$(sed 's/ {REMOVED}[^ "]*//' {FLAGS}) && echo "$flags" >{FLAGS} ;;
    *) exit 9 ;;
esac
"""


@pytest.fixture
def worker(bare: Machine) -> Iterator[Machine]:
    """A worker at v1.35.4 with the packages of v1.36.3 fetched."""
    for name, text in {"systemctl": SYSTEMCTL, "journalctl": JOURNAL, **CLOCK}.items():
        bare.program(name, text)
    bare.write(PROGRAM, KUBERNETES.format(version=OLD, removed="--nothing"))
    bare.write("/unit", UNIT, 0o644)
    bare.write("/etc/kubernetes/pki/ca.crt", "CA", 0o644)
    bare.write("/var/lib/kubelet/pki/kubelet-client-current.pem", "KEY", 0o600)
    bare.write(FLAGS, f'KUBELET_KUBEADM_ARGS="--node-ip=10.0.0.1 {REMOVED}"\n', 0o644)
    bare.write(f"{KEEP}/kubeadm", KUBEADM)
    boot = bare.must("cat /proc/sys/kernel/random/boot_id").strip()
    bare.write(f"{KEEP}/kubelet-{NEW}-1.1-{boot}", KUBERNETES.format(version=NEW, removed=REMOVED))
    with healthz(bare, "ok"):
        yield bare


def _prepare(worker: Machine, ignored: str = "none") -> Result:
    return worker.act("prepare-kubelet", f"v{NEW}", "none", "apt", ignored)


def _replace(worker: Machine) -> Result:
    return worker.act("replace-kubelet", f"v{NEW}")


def _state(worker: Machine) -> tuple[str, bool, bool]:
    """The version of the kubelet, and whether its settings and its flags are the new kubeadm's."""
    version = worker.must(f"{PROGRAM} --version").split()[-1]
    return version, NEW in worker.file(SETTINGS).read_text(), REMOVED not in worker.file(FLAGS).read_text()


BEFORE, AFTER = (f"v{OLD}", False, False), (f"v{NEW}", True, True)


def test_a_prepared_worker_is_as_before_until_its_kubelet_is_replaced(worker: Machine) -> None:
    worker.program("curl", CURL_OF_MAP)
    worker.write("/map", json.dumps({"data": {"kubelet": worker.file(SETTINGS).read_text()}}))
    done = _prepare(worker, "SystemVerification")
    assert done.code == 0, done.text
    assert worker.must("cat /kubeadm-calls") == "upgrade node --ignore-preflight-errors=SystemVerification\n"
    assert _state(worker) == BEFORE
    assert not worker.file("/calls").exists(), "nothing was restarted"
    previous = worker.file(SETTINGS).read_text()
    done = _replace(worker)
    assert done.code == 0, done.text
    assert _state(worker) == AFTER
    assert worker.file(f"{SETTINGS}.upgrade-cp-backup").read_text() == previous
    assert worker.must("grep -c 'start kubelet' /calls") == "1\n"
    assert worker.must(LEFT) == ""
    assert _replace(worker).code == 0, "a second time changes nothing"
    assert worker.must("grep -c 'start kubelet' /calls") == "1\n"


@pytest.mark.parametrize(
    "action", [("try-kubelet", "none"), ("kubeadm-preflight", "none"), ("prepare-kubelet", "none", "apt", "none")]
)
@pytest.mark.parametrize(
    ("outage_seconds", "failures", "expected"),
    [(100, 0, (0, 2)), (0, 1, (0, 2)), (9999, 0, (1, 1)), (0, 9, (1, 2))],
    ids=["restart", "just-ended", "stays-down", "other-error"],
)
def test_a_preparation_waits_for_the_api_server(worker, action, outage_seconds, failures, expected):
    is_up = f"[ $(cat /slept) -ge {outage_seconds} ]"
    kubeadm = f"""#!/bin/sh
[ "$1" != version ] || exec echo v{NEW}
echo >>/attempts
{is_up} && [ $(wc -l </attempts) -gt {failures} ] || {{ echo no-kubeadm-config; exit 1; }}
"""
    worker.program("kubeadm", kubeadm)
    worker.write(f"{KEEP}/kubeadm", kubeadm)
    worker.program("curl", f"#!/bin/sh\n{is_up} && printf 'ok\\n200' || printf 'refused\\n000'\n")
    worker.write("/etc/kubernetes/kubelet.conf", kubeconfig())
    worker.must(f"echo 0 >/slept; echo 20 >/pace; touch /etc/kubernetes/admin.conf; sed -i 's/ {REMOVED}//' {FLAGS}")
    worker.must(f"sed -i '1a case $* in *nobody.sock*) echo Error: nobody.sock; exit 1 ;; esac' {KEEP}/kubelet-*")
    done = worker.act(action[0], f"v{NEW}", *action[1:])
    assert (done.code, int(worker.must("wc -l </attempts"))) == expected, done.text
    assert done.code == 0 or "no-kubeadm-config" in done.text


def test_a_kubelet_that_was_installed_and_never_started_is_started(worker: Machine) -> None:
    assert _prepare(worker).code == 0
    assert _replace(worker).code == 0
    worker.write("/runs/kubelet.c", KUBELET.replace("1.34.4", OLD))
    worker.must("cc -o /runs/kubelet /runs/kubelet.c && rm /calls")
    worker.program("systemctl", SYSTEMCTL.replace("| *MainPID*) ;;", ") ;;\n    *MainPID*) cat /pid ;;"))
    assert _prepare(worker).code == 0
    done = worker.run(
        f"/runs/kubelet & echo $! >/pid; {action_line('replace-kubelet', f'v{NEW}')}; code=$?; kill $!; exit $code"
    )
    assert done.code == 0, done.text
    assert worker.must("grep -c 'start kubelet' /calls") == "1\n"
    assert _state(worker) == AFTER


def test_an_earlier_kubelet_is_told_again_which_image_to_keep(worker: Machine) -> None:
    """kubeadm 1.35 takes this flag away, and no earlier one gives it to a node that has joined."""
    images = "config*) echo registry.example.org/kube-proxy:v1.34.9; echo registry.example.org/pause:3.10.1 ;;"
    worker.write(f"{KEEP}/kubeadm", KUBEADM.replace(NEW, "1.34.9").replace("*) exit 9", f"{images}\n    *) exit 9"))
    worker.must(f"sed s/{NEW}/1.34.9/ {KEEP}/kubelet-{NEW}-* >/kubelet && chmod 755 /kubelet")
    worker.must(f"cp /kubelet {KEEP}/kubelet-1.34.9-1.1-$(cat /proc/sys/kernel/random/boot_id)")
    for _ in range(2):
        done = worker.act("prepare-kubelet", "v1.34.9", "none", "apt", "none")
        assert done.code == 0, done.text
        assert worker.act("replace-kubelet", "v1.34.9").code == 0
        flags = worker.file(FLAGS).read_text()
        assert flags == (
            'KUBELET_KUBEADM_ARGS="--node-ip=10.0.0.1 --pod-infra-container-image=registry.example.org/pause:3.10.1"\n'
        )


# the API server, which says whose credentials these are, and changes the Node
CURL = """\
#!/bin/sh
for url; do :; done
case $url in
    https://lb:6443/readyz) printf 'ok\\n200' ;;
    */readyz | */healthz) /usr/bin/curl "$@" ;;
    https://lb:6443/apis/authentication.k8s.io/v1/selfsubjectreviews) printf '{"username":"system:node:w1"}\\n201' ;;
    https://lb:6443/api/v1/nodes/w1)
        [ ! -e /refused ] || { printf 'Forbidden\\n403' && exit; }
        echo "$*" | grep -o '{".*}' >/patched; printf '{}\\n200' ;;
    *) exit 9 ;;
esac
"""
SOCKET = "unix:///var/run/crio/crio.sock"
ANNOTATION = "kubeadm.alpha.kubernetes.io/cri-socket"


def _prepare_earlier(worker: Machine) -> Result:
    """Prepare v1.33.9 after a kubeadm of 1.34 or later has moved the runtime's socket from the Node into a file."""
    stops = f"[ -e /patched ] || {{ echo 'error: node w1 has no annotation {ANNOTATION}'; exit 1; }}"
    kubeadm = KUBEADM.replace(NEW, "1.33.9").replace("        echo", f"        {stops}\n        echo")
    worker.write(f"{KEEP}/kubeadm", kubeadm)
    worker.must(f"sed s/{NEW}/1.33.9/ {KEEP}/kubelet-{NEW}-* >/kubelet && chmod 755 /kubelet")
    worker.must(f"cp /kubelet {KEEP}/kubelet-1.33.9-1.1-$(cat /proc/sys/kernel/random/boot_id)")
    worker.write("/var/lib/kubelet/instance-config.yaml", f"containerRuntimeEndpoint: {SOCKET}\n")
    worker.write("/etc/kubernetes/kubelet.conf", "clusters:\n- cluster:\n    server: https://lb:6443\n")
    worker.program("curl", CURL)
    return worker.act("prepare-kubelet", "v1.33.9", "none", "apt", "none")


def test_an_earlier_kubeadm_and_its_kubelet_find_the_runtimes_socket(worker: Machine) -> None:
    """That kubeadm looks for it on the Node and stops without it, and its kubelet needs it as a flag."""
    done = _prepare_earlier(worker)
    assert done.code == 0, done.text
    assert json.loads(worker.must("cat /patched")) == {"metadata": {"annotations": {ANNOTATION: SOCKET}}}
    assert worker.act("replace-kubelet", "v1.33.9").code == 0
    assert f"--container-runtime-endpoint={SOCKET}" in worker.file(FLAGS).read_text()


def test_a_node_that_may_not_name_its_runtime_says_what_to_type(worker: Machine) -> None:
    worker.must("touch /refused")
    done = _prepare_earlier(worker)
    assert done.code == 1
    assert f"403 Forbidden\nkubeadm v1.33.9 needs that: kubectl annotate node w1 {ANNOTATION}={SOCKET}\n" in done.text
    assert _state(worker) == BEFORE


def test_a_kubelet_that_does_not_stay_up_gives_way_to_the_former_one(worker: Machine) -> None:
    assert _prepare(worker).code == 0
    worker.must("touch /refuses")
    done = _replace(worker)
    assert done.code == 1
    assert 'Failed: kubelet does not stay up: "failed to run Kubelet: nonsense". This node runs v1.35.4' in done.text
    assert _state(worker) == BEFORE
    assert worker.must(LEFT) == ""
    worker.must("rm /refuses")
    done = _replace(worker)
    assert done.code == 0, done.text
    assert _state(worker) == AFTER
    assert worker.must("wc -l </kubeadm-calls") == "2\n", "the settings may be others by now"


# the API server, whose kubelet-config is in /map
CURL_OF_MAP = """\
#!/bin/sh
case "$*" in */configmaps/kubelet-config) cat /map ;; *) exec /usr/bin/curl "$@" ;; esac
"""
PATCH = "/etc/kubernetes/patches/kubeletconfiguration.yaml"


@pytest.mark.parametrize(
    ("change", "calls"),
    [
        ("true", 1),
        ("rm /map", 1),
        ("sed -i s/7/8/ /map", 2),
        (f"echo 'maxPods: 9' >{PATCH}", 2),
        (f"rm {PATCH}", 2),
        (f"sed -i s/10.0.0.1/10.0.0.2/ {FLAGS}", 2),
        (f"echo 'maxPods: 9' >>{SETTINGS}", 2),
    ],
    ids=["nothing", "no answer of the API", "kubelet-config", "a patch", "a deleted patch", "flags", "config.yaml"],
)
def test_a_worker_is_prepared_anew_if_its_settings_have_changed_since(worker: Machine, change: str, calls: int) -> None:
    worker.program("curl", CURL_OF_MAP)
    worker.write("/map", '{"metadata": {"resourceVersion": "7"}}\n')
    worker.write(PATCH, "maxPods: 8\n")
    assert _prepare(worker).code == 0
    worker.must(change)
    flags = worker.file(FLAGS).read_text()
    done = _replace(worker)
    assert done.code == 0, done.text
    assert int(worker.must("wc -l </kubeadm-calls")) == calls
    assert worker.file(FLAGS).read_text() == flags.replace(f" {REMOVED}", "")
    assert (_state(worker), worker.must(LEFT)) == (AFTER, "")


def test_an_abort_removes_what_was_prepared(worker: Machine) -> None:
    """helper.sh runs this before it gives a node free."""
    assert _prepare(worker).code == 0
    assert worker.must(LEFT) != ""
    worker.must(f"sh {KEEP}/exchange/put-back.sh settle")
    assert worker.must(LEFT) == ""
    assert _state(worker) == BEFORE


def test_settings_that_were_changed_while_the_worker_was_drained_come_back(worker: Machine) -> None:
    assert _prepare(worker).code == 0
    worker.must(f"sed -i 's/$/ # by hand/' {SETTINGS} && touch /refuses")
    assert _replace(worker).code == 1
    assert "# by hand" in worker.file(SETTINGS).read_text()


@pytest.mark.parametrize(
    ("preparation", "message"),
    [
        ("touch /preflight-fails", "[ERROR SystemVerification]: cgroups v1"),
        (
            f"echo 'KUBELET_EXTRA_ARGS={REMOVED}' >/etc/default/kubelet",
            f"/etc/default/kubelet: unknown flag: {REMOVED}",
        ),
        (f"rm {KEEP}/kubeadm", "there is no kubeadm v1.36.3 on this node"),
    ],
    ids=["preflight", "flag", "kubeadm"],
)
def test_what_stops_a_kubelet_is_known_before_the_drain(worker: Machine, preparation: str, message: str) -> None:
    worker.must(preparation)
    done = _prepare(worker)
    assert done.code == 1
    assert message in done.text
    assert _state(worker) == BEFORE
    assert worker.must(LEFT) == ""


def test_nothing_is_replaced_that_was_not_prepared(worker: Machine) -> None:
    done = _replace(worker)
    assert done.code == 1
    assert "Failed: kubelet v1.36.3 was not prepared on this node" in done.text


def test_a_control_plane_is_refused(worker: Machine) -> None:
    worker.write("/etc/kubernetes/manifests/etcd.yaml", "")
    assert "this node is a control plane" in _prepare(worker).text


def test_the_runtimes_socket_stays_on_the_node_once_kubeadm_has_moved_it(worker: Machine) -> None:
    """kubeadm 1.34 takes it off the Node, and reads it from this file from then on."""
    socket = "/var/lib/kubelet/instance-config.yaml"
    worker.write(f"{KEEP}/kubeadm", KUBEADM.replace("        flags=", f"        echo socket >{socket}\n        flags="))
    assert _prepare(worker).code == 0
    worker.must("touch /refuses")
    assert _replace(worker).code == 1
    assert worker.file(socket).read_text() == "socket\n"
