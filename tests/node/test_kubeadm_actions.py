"""The actions kubeadm-apply and kubeadm-node: how they call kubeadm, and how they end."""

import json

import pytest

from tests.node.manifests import manifest
from tests.support.node.etcd_member import MANIFEST as ETCD_MANIFEST
from tests.support.node.etcd_member import URL, running
from tests.support.node.machine import CLOCK, Machine

KUBEADM = """\
#!/bin/sh
[ "$*" = "version -o short" ] && echo v1.35.4 && exit
printf '<%s>' "$@" ; echo
echo "KUBECONFIG=${KUBECONFIG-unset} HOME=$HOME"
read -r answer || echo "nobody answers"
[ ! -e /fails ] || exit 3
"""


@pytest.fixture
def node(bare: Machine) -> Machine:
    bare.program("kubeadm", KUBEADM)
    bare.must("mkdir -p /etc/kubernetes/patches && touch /etc/kubernetes/admin.conf")
    return bare


def test_kubeadm_apply_gets_the_version(node: Machine) -> None:
    done = node.act("kubeadm-apply", "v1.35.4", "none", "none")
    assert done.code == 0
    assert "<upgrade><apply><v1.35.4><--yes>\n" in done.text
    assert "KUBECONFIG=unset HOME=/root\nnobody answers\n" in done.text
    assert done.text.splitlines()[-1] == "kubeadm upgrade apply v1.35.4 succeeded"


def test_kubeadm_apply_gets_patches_and_ignored_errors(node: Machine) -> None:
    done = node.act("kubeadm-apply", "v1.35.4", "standard", "SystemVerification,Port-6443")
    assert done.code == 0
    assert "<--patches></etc/kubernetes/patches><--ignore-preflight-errors=SystemVerification,Port-6443>" in done.text


def test_kubeadm_node_gets_patches_and_ignored_errors(node: Machine) -> None:
    done = node.act("kubeadm-node", "standard", "Swap")
    assert done.code == 0
    assert "<upgrade><node><--patches></etc/kubernetes/patches><--ignore-preflight-errors=Swap>\n" in done.text


@pytest.mark.parametrize("action", [("kubeadm-apply", "v1.35.4", "none", "none"), ("kubeadm-node", "none", "none")])
def test_the_exit_code_is_kubeadms(node: Machine, action: tuple[str, ...]) -> None:
    node.must("touch /fails")
    done = node.act(*action)
    assert done.code == 3
    assert "Failed: kubeadm upgrade exited with code 3\nWhat to do: " in done.text
    assert "succeeded" not in done.text


# as kubeadm v1.31.4 printed it
SLOW_JOB = '[ERROR CreateJob]: Job "upgrade-health-check-72ssv" in the namespace "kube-system" did not complete in 15s'


@pytest.mark.parametrize(
    "action", [("kubeadm-apply", "v1.35.4", "none", "none"), ("kubeadm-preflight", "v1.35.4", "none")]
)
@pytest.mark.parametrize(
    ("error", "failures", "attempts", "code"),
    [
        (SLOW_JOB, 6, 7, 0),
        (SLOW_JOB, 20, 9, 1),
        (SLOW_JOB.replace("15s", "1m0s"), 9, 3, 1),
        ("[ERROR Swap]: on", 1, 1, 1),
    ],
)
def test_kubeadm_is_repeated_only_after_a_slow_health_check(node, action, error, failures, attempts, code):  # noqa: PLR0913, PLR0917 - the columns of the table
    failing = f"echo >>/attempts; [ $(wc -l </attempts) -gt {failures} ] || {{ echo '{error}' >&2; exit 1; }}\n"
    node.program("kubeadm", KUBEADM + failing)
    done = node.act(*action)
    assert (done.code, done.text.count("<upgrade><apply>")) == (code, attempts)
    assert error in done.text


def test_kubeadm_survives_a_tee_that_exits_after_its_first_read(node):
    """That of uutils 0.8.0 does so."""
    node.program("tee", "#!/bin/sh\nexec dd bs=64k count=1 status=none\n")
    node.program("kubeadm", KUBEADM + "for n in 1 2 3; do sleep 0.1; echo phase $n; done; printf 'no \\\\n newline'\n")
    done = node.act("kubeadm-node", "none", "none")
    assert done.code == 0
    assert "phase 3\nno \\n newline\n" in done.text


@pytest.mark.parametrize("ignored", ["all", "ALL", "Swap,all", "--force", "Swap,", "a=b", "''", "'Swap --force'"])
def test_ignores_named_errors_only(node: Machine, ignored: str) -> None:
    for done in (node.act("kubeadm-apply", "v1.35.4", "none", ignored), node.act("kubeadm-node", "none", ignored)):
        assert done.code == 2
        assert done.text.startswith("Refused: IGNORED may not be ")


def test_apply_needs_the_kubeadm_of_its_version(node: Machine) -> None:
    done = node.act("kubeadm-apply", "v1.35.5", "none", "none")
    assert done.code == 1
    assert "Failed: kubeadm on this node is v1.35.4, not v1.35.5" in done.text


def test_apply_needs_admin_conf(node: Machine) -> None:
    node.must("rm /etc/kubernetes/admin.conf")
    assert "Failed: no /etc/kubernetes/admin.conf" in node.act("kubeadm-apply", "v1.35.4", "none", "none").text


def test_patches_named_in_the_plan_must_exist(node: Machine) -> None:
    node.must("rmdir /etc/kubernetes/patches")
    done = node.act("kubeadm-node", "standard", "none")
    assert done.code == 1
    assert "Failed: no /etc/kubernetes/patches" in done.text


def test_kubeadm_does_not_run_again_when_its_record_cannot_be_written(node: Machine) -> None:
    """The disk is full when kubeadm has finished. An old record would otherwise pass for what kubeadm wrote."""
    kept = "/var/lib/upgrade-cp/keep-0123/manifests"
    node.must(f"mkdir -p /etc/kubernetes/manifests {kept}.new && echo 'etcd sha256:old' >{kept}")
    node.must("touch /etc/kubernetes/manifests/etcd.yaml")
    done = node.act("kubeadm-node", "none", "none")
    assert done.code == 0
    assert f"cannot write {kept}: this run will not notice further changes" in done.text
    assert "Failed" not in done.text
    node.must(f"! [ -e {kept} ]")


# the kubelet runs etcd and has not yet started the new API server; it does so after the second nudge
CURL = """\
#!/bin/sh
for url; do :; done
case $url in
    https://127.0.0.1:10250/pods) cat /pods; printf '\\n200' ;;
    */runtime.v1.*) exit 7 ;;
    *) echo "$@" >>/patched; [ "$(wc -l </patched)" -lt 2 ] || cp /started /pods ;;
esac
"""


def kubelets_pods(*waiting: str) -> str:
    def pod(name: str) -> dict[str, object]:
        metadata = {
            "name": f"{name}-cp1",
            "namespace": "kube-system",
            "uid": "0123456789abcdef" * 2,
            "labels": {"tier": "control-plane"},
            "annotations": {"kubernetes.io/config.source": "file"},
        }
        status = {"phase": "Pending"} if name in waiting else {"phase": "Running", "containerStatuses": [{}]}
        return {"metadata": metadata, "status": status}

    pods = [pod("etcd"), pod("kube-apiserver")]
    return json.dumps({"kind": "PodList", "metadata": {}, "items": pods}, separators=(",", ":"))


def _delay_api_server(node: Machine, kubeadm: str) -> None:
    """Make the new API server wait for the old one to end."""
    conf = "clusters:\n- cluster:\n    server: https://lb.example.com:6443\n"
    node.write("/etc/kubernetes/kubelet.conf", conf)
    node.write("/pods", kubelets_pods("kube-apiserver"))
    node.write("/started", kubelets_pods())
    for name, text in {"curl": CURL, "kubeadm": kubeadm, **CLOCK}.items():
        node.program(name, text)


def test_a_kubelet_is_nudged_while_a_static_pod_waits(node: Machine) -> None:
    # kubeadm runs a little longer than the API server takes to start
    upgrade = "until cmp -s /pods /started; do /usr/bin/sleep 0.1; done; /usr/bin/sleep 0.5"
    _delay_api_server(node, f"#!/bin/sh\n[ $1 = version ] || {{ {upgrade}; }}\n")
    assert node.act("kubeadm-node", "none", "none", "nudge-kubelet=yes").code == 0
    patches = node.must("cat /patched").splitlines()
    assert len(patches) == 3
    assert all("--user-agent upgrade-cp" in line for line in patches), "it becomes the field manager"
    assert '"upgrade-cp/nudged":null' in patches[2], "the annotation is removed at the end"
    assert all(
        line.endswith(" https://lb.example.com:6443/api/v1/namespaces/kube-system/pods/kube-apiserver-cp1/status")
        for line in patches
    )
    assert all(
        "--request PATCH" in line and '{"metadata":{"annotations":{"upgrade-cp/nudged":' in line for line in patches
    )


def test_a_kubelet_is_not_nudged_without_need(node: Machine) -> None:
    _delay_api_server(node, "#!/bin/sh\n/usr/bin/sleep 1\n")
    assert node.act("kubeadm-node", "none", "none").code == 0
    assert not node.file("/patched").exists()


ETCDCTL = """\
#!/bin/sh
case "$*" in
    *"endpoint status -w json") echo '[{"Status":{"header":{"member_id":1},"leader":1}}]' ;;
    *"member list -w simple")
        echo "a, started, cp1, https://10.99.0.11:2380, OWN, false"
        echo "c, started, cp2, https://10.99.0.12:2380, https://10.99.0.12:2379, false" ;;
    *"move-leader c") echo moved >>/calls ;;
    *) exit 9 ;;
esac
"""


ACTIVE_KUBELET = "#!/bin/sh\ncase $* in *ActiveState*) echo active ;; esac\n"
HANDING_OVER = """\
#!/bin/sh
case "$*" in
    upgrade*) echo kubeadm >>/calls ;;
    "config images list --kubernetes-version v1.35.4") printf "registry.k8s.io/%s\\n" pause:3 etcd:ETCD ;;
    *) echo v1.35.4 ;;
esac
"""


@pytest.mark.parametrize(
    ("before", "etcd", "calls"),
    [
        ("v1.34.9", "3.6.5-0", "moved\nkubeadm\n"),
        ("v1.35.3", "3.6.5-0", "moved\nkubeadm\n"),
        ("v1.35.4", "3.6.5-0", "kubeadm\n"),
        ("v1.35.4", "3.6.5-1", "moved\nkubeadm\n"),
    ],
    ids=["another minor", "a patch", "nothing to do", "another etcd alone"],
)
@pytest.mark.parametrize("action", [("kubeadm-apply", "v1.35.4"), ("kubeadm-node",)])
def test_an_etcd_leader_steps_down_before_kubeadm_replaces_it(
    node: Machine, action: tuple[str, ...], before: str, etcd: str, calls: str
) -> None:
    node.write("/etc/kubernetes/manifests/etcd.yaml", ETCD_MANIFEST)
    node.write(
        "/etc/kubernetes/manifests/kube-apiserver.yaml",
        manifest("kube-apiserver", image=f"registry.k8s.io/kube-apiserver:{before}"),
    )
    node.program("etcdctl", ETCDCTL.replace("OWN", URL))
    node.program("curl", "#!/bin/sh\necho process_start_time_seconds 1.7e+09\n")
    node.write("/opt/etcd", "#!/bin/sh\necho up\n/usr/bin/sleep 30\n")
    node.program("kubeadm", HANDING_OVER.replace("ETCD", etcd))
    node.program("systemctl", ACTIVE_KUBELET)
    with running(node, URL):
        done = node.act(*action, "none", "none")
    assert done.code == 0, done.text
    assert node.must("cat /calls") == calls


@pytest.mark.parametrize(
    "pin", ["nudge-kubelet=no", "apiserver-grace=4", "apiserver-grace=30", "apiserver-grace=", "grace=10"]
)
def test_invalid_options_are_refused(node: Machine, pin: str) -> None:
    assert node.act("kubeadm-node", "none", "none", pin).code == 2
    assert node.act("kubeadm-apply", "v1.35.4", "none", "none", pin).code == 2
