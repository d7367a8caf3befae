"""Which containers are stopped before a kubelet recreates their pods. They are processes with a kubelet's mounts."""

import pytest

from tests.support.node.machine import KEEP

API_SERVER, KMS, SECOND_SCHEDULER, SCHEDULER, NESTED = (digit * 32 for digit in "12345")
FROM_API = "01234567-89ab-cdef-0123-456789abcdef"
PODS = {
    "kube-apiserver-cp1": API_SERVER,
    "kms-cp1": KMS,
    "kube-scheduler-cp1": SCHEDULER,
    "kube-scheduler-batch-cp1": SECOND_SCHEDULER,
    "coredns-x7k2p": FROM_API,
}
# name in the test → the pod's UID and the container's name
CONTAINERS = {
    "apiserver": (API_SERVER, "kube-apiserver"),
    "sidecar": (API_SERVER, "encryption-provider"),
    "kms": (KMS, "plugin"),
    "stubborn": (KMS, "ignores-sigterm"),
    "second-scheduler": (SECOND_SCHEDULER, "kube-scheduler"),
    "nested": (NESTED, "etcd"),
    "coredns": (FROM_API, "coredns"),
}
CONTAINER = """\
log=/var/lib/kubelet/pods/$2/containers/$3/1a2b3c4d
mkdir -p "${log%/*}" && touch "$log" /termination-log && mount --bind "$log" /termination-log
[ "$1" != stubborn ] || trap '' TERM
echo $$ >/pids/$1
exec sleep 60
"""
LOADED = f"UPGRADE_CP_KEEP={KEEP}; lib=/srv/lib; . $lib/action.sh; include other-containers"
RUNNING = (
    "cd /pids && for name in *; do grep -qs 'State:.S' /proc/$(cat $name)/status && echo $name; done 2>/dev/null; true"
)


@pytest.mark.parametrize(
    ("recreated", "stopped"),
    [
        ("all", {"sidecar", "kms", "stubborn", "second-scheduler"}),
        ("kube-apiserver kube-scheduler", {"sidecar"}),
        ("", set()),
    ],
    ids=["a new minor version", "new manifests", "nothing"],
)
def test_only_containers_that_get_a_new_copy_are_stopped(bare, recreated, stopped):
    for component in ("kube-apiserver", "kube-scheduler"):
        bare.write(f"/etc/kubernetes/manifests/{component}.yaml", "")
    bare.must("mkdir -p /pids " + " ".join(f"/var/log/pods/kube-system_{name}_{uid}" for name, uid in PODS.items()))
    bare.write("/container", CONTAINER)
    starts = (
        f"unshare --mount sh /container {name} {uid} {container} &" for name, (uid, container) in CONTAINERS.items()
    )
    runtime = bare.start(" ".join((*starts, "wait")))
    bare.must(f"until [ $( ({RUNNING}) | wc -l) = {len(CONTAINERS)} ]; do sleep 0.05; done")

    bare.must(f"{LOADED}; other_containers {recreated} | stop_containers")

    assert set(CONTAINERS) - set(bare.must(RUNNING).split()) == stopped
    bare.power_off(runtime)


def test_a_termination_log_that_has_propagated_to_the_node_stops_no_service(bare):
    """A service with a mount namespace of its own, as with PrivateTmp, has the node's mounts too."""
    log = f"/var/lib/kubelet/pods/{KMS}/containers/plugin/1a2b3c4d"
    bare.must(f"mkdir -p /pids /var/log/pods/kube-system_kms-cp1_{KMS} $(dirname {log}) && touch {log} /leaked")
    bare.write("/service", "echo $$ >/pids/service; exec sleep 60")
    running = bare.must(
        f"""mount --bind {log} /leaked
        unshare --mount sh /service >/dev/null 2>&1 &
        until [ -n "$({RUNNING})" ]; do sleep 0.05; done
        ({LOADED}; other_containers all | stop_containers) >/dev/null 2>&1
        {RUNNING}
        kill $!; umount /leaked"""
    )
    assert running.split() == ["service"]
