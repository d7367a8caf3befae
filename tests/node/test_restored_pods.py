"""The reason why a static pod has failed outlives the pod, which is deleted when kubeadm restores the old manifest."""

import pytest

from kubectl_upgrade.causes import first_cause
from kubectl_upgrade.facts.hosts import FACTS
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.world import FactOutput
from tests.node.manifests import manifest

MANIFEST = "/etc/kubernetes/manifests/kube-scheduler.yaml"
POD = f"/var/log/pods/kube-system_kube-scheduler-cp1_{'a' * 32}"
# upgradeComponent and rollbackOldManifests in staticpods.go, and what the kubelet does with the pod's log meanwhile
KUBEADM = f"""\
#!/bin/sh
[ "$*" = "version -o short" ] && echo v1.35.4 && exit
[ "$1" = upgrade ] || exit 0
mv {MANIFEST} /backup.yaml && mv /new.yaml {MANIFEST}
mkdir -p {POD}/kube-scheduler && cp /log {POD}/kube-scheduler/0.log
touch /waiting
until [ -e /timed-out ]; do /bin/sleep 0.01; done
mv /backup.yaml {MANIFEST}
rm -r {POD}
echo "couldn't upgrade control plane. kubeadm has tried to recover everything into the earlier state" >&2
exit 1
"""
# kubeadm times out after as many of our pauses as /timeout says
SLEEP = """\
#!/bin/sh
until [ -e /waiting ]; do /bin/sleep 0.01; done
echo >>/pauses
[ "$(wc -l </pauses)" -le "$(cat /timeout)" ] || { touch /timed-out && exec /bin/sleep 5; }
"""
ERROR = 'E0101 00:00:00.0 1 run.go:72] "command failed" err="open /etc/scheduler.yaml: no such file or directory"'
PULL_ERROR = (
    'E0101 00:00:00.0 8 pod_workers.go:1324] "Error syncing pod, skipping" err="ErrImagePull: not found" '
    'pod="kube-system/kube-scheduler-cp1"'
)


@pytest.fixture
def node(bare):
    for name, text in {"kubeadm": KUBEADM, "journalctl": "#!/bin/sh\ncat /journal\n", "sleep": SLEEP}.items():
        bare.program(name, text)
    bare.write(MANIFEST, manifest("kube-scheduler"))
    bare.write("/new.yaml", manifest("kube-scheduler", "--config=/etc/scheduler.yaml"))
    bare.write("/timeout", "3")
    bare.must("touch /log /journal")
    return bare


def reported(node):
    done = node.act("kubeadm-node", "none", "none")
    assert (done.code, node.file(POD).exists()) == (1, False), done.text
    return "\n".join(Tag.HEALTH.texts(done.text.splitlines()))


def cause(node):
    return first_cause("cp1", FACTS["health"].parse(FactOutput(0, reported(node))))


def test_the_error_of_a_container_that_has_exited(node):
    node.write("/log", f"{node.must('date -Iseconds').strip()} stderr F {ERROR}\n")
    found = cause(node)
    assert (found.link, found.state) == ("kube-scheduler", "exited")
    assert "/etc/scheduler.yaml" in found.message


def test_the_kubelets_error_if_no_container_has_started(node):
    node.write("/journal", f"{node.must('date +%s').strip()}.000000 cp1 kubelet[8]: {PULL_ERROR}\n")
    assert "ErrImagePull" in cause(node).message


def test_a_pod_that_had_no_time_to_start_is_not_blamed(node):
    node.write("/timeout", "2")
    assert not reported(node)
