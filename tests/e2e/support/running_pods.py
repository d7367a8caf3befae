"""Upgrades with `plan --no-drain`, and checks on the nodes that the pods keep their containers and their volumes."""

import json

from tests.e2e.support.deployments import await_available, create_deployment
from tests.e2e.support.disturbed_upgrade import assert_clean
from tests.e2e.support.figures import show
from tests.e2e.support.hops import upgrade
from tests.e2e.support.operator import Operator
from tests.lab import volumes
from tests.lab.add_ons.images import push_busybox
from tests.lab.until import until

PODS = "/api/v1/namespaces/default/pods"
CONTROL_PLANE = {"key": "node-role.kubernetes.io/control-plane", "operator": "Exists"}
START_LIMIT = 600
# A kubelet syncs each pod again after 60 to 90 s, and may only then unmount a volume or restart a container.
KUBELET_AGE = 100
SERVE = "trap exit TERM; echo ok >/tmp/index.html; httpd -p {port} -h /tmp; sleep 1d & wait"
# Each log gets the number that was read back from its volume, so a failed read or write leaves a gap or a duplicate.
WRITE = """
trap exit TERM; echo ok >/tmp/index.html; httpd -p 80 -h /tmp
number=0
while :; do
    number=$((number + 1))
    for volume in /local /csi; do
        echo $number >$volume/last && read -r last <$volume/last && echo $last >>$volume/log
    done
    sleep 1
done
"""
CONTAINERS = """
ctr -n k8s.io containers ls -q 'labels."io.kubernetes.pod.namespace"==default{but}'
echo ---
ctr -n k8s.io tasks ls
"""
# The kubelet of a single control plane starts before its API server, so it cannot register a CSI driver at first. The
# driver's registrar then exits, as node-driver-registrar does. It serves no volume, and must not restart on a worker.
NOT_REGISTRAR = ',labels."io.kubernetes.container.name"!=registrar'
UNMOUNTS = "/run/lab-unmounts"
WATCH_UNMOUNTS = (
    f"systemd-run --unit lab-unmounts --property StandardOutput=file:{UNMOUNTS} "
    "findmnt --poll=umount --raw --noheadings --output TARGET"
)


def upgrade_under_running_pods(lab, directory, *, with_volumes=2, without_volumes=0, flags=("--no-trial",)):
    """Each node gets this many pods with volumes and a sidecar, and this many others. All have probes.

    By default there is no trial, which saves time. Each hop has one in its scenario with drains.
    """
    writers = deploy(lab, with_volumes, without_volumes)
    nodes = [node.name for node in lab.nodes]
    pods = lab.api.get(PODS)["items"]
    before = {node: (containers(lab, node), mounts(lab, node, pods)) for node in nodes}
    for node in nodes:
        lab.run(node, WATCH_UNMOUNTS)
    written = records(lab, writers)

    operator = Operator(lab, directory / "state")
    upgrade(operator, "--no-drain", *flags)
    until("the age of the kubelets", 2 * KUBELET_AGE, lambda: _young_kubelets(lab), every=2)

    changes = []
    for node, (old_containers, old_mounts) in before.items():
        running = sum(bool(pid) for pid in old_containers.values())
        assert running >= 3 * with_volumes + 2 * without_volumes
        changed = {identifier for identifier, _ in containers(lab, node).items() ^ old_containers.items()}
        lost = (old_mounts & unmounted(lab, node)) | (old_mounts - mounts(lab, node, pods))
        show(f"{node} ran {running} containers and sandboxes, and {len(changed)} changed")
        show(f"{node} had {len(old_mounts)} mounts, and {len(lost)} were unmounted")
        changes += [f"{node}: the container {identifier} exited or started" for identifier in sorted(changed)]
        changes += [f"{node}: {target} was unmounted" for target in sorted(lost)]
        # whether the unmount follows is a race, so the failed read counts too
        changes += lab.run(node, "journalctl -u kubelet -o cat | grep 'failed to fetch PVC' || true").out.splitlines()
    assert not changes, "\n".join(changes)
    after = records(lab, writers)
    until("further writes", 60, lambda: _not_longer(records(lab, writers), after), every=1)
    gained = min(after[volume] - written[volume] for volume in written)
    assert gained >= KUBELET_AGE / 2
    show(f"each of {len(after)} volumes has all of its records, at least {gained} of them new")
    show(f"restarts of the CSI driver's registrar: {_registrar_restarts(lab)}")
    undrained = json.loads(operator.run("report", "-o", "json").stdout)["undrained"]
    assert undrained["nodes"] == nodes
    assert all(pod["name"].startswith("default/csi-driver-") for pod in undrained["pods"]), undrained
    assert_clean(lab)
    for node, (old_containers, _) in before.items():
        _assert_a_replaced_pod_is_noticed(lab, f"writer-{node}-0", old_containers)


def deploy(lab, with_volumes, without_volumes):
    """Start the pods. Returns the names of the Deployments that write to volumes."""
    image = push_busybox(lab.cache)
    volumes.install_csi_driver(lab)
    writers, others = [], []
    for node in (node.name for node in lab.nodes):
        place = {"nodeSelector": {volumes.HOSTNAME: node}, "tolerations": [CONTROL_PLANE]}
        for number in range(with_volumes):
            writers.append(f"writer-{node}-{number}")
            _create_writer(lab, writers[-1], node, image, place)
        if without_volumes:
            others.append(f"server-{node}")
            create_deployment(lab, others[-1], without_volumes, container=_probed("app", image, SERVE, 80), pod=place)
    for name in (*writers, *others):
        await_available(lab, name, START_LIMIT)
    return writers


def containers(lab, node):
    """The PID of each container and sandbox of the namespace `default`, by its ID. It is empty after an exit."""
    script = CONTAINERS.format(but=NOT_REGISTRAR if node == "cp1" else "")
    identifiers, _, tasks = lab.run(node, script).out.partition("---\n")
    pids = {task: pid for task, pid, status in map(str.split, tasks.splitlines()) if status == "RUNNING"}
    return {identifier: pids.get(identifier, "") for identifier in identifiers.split()}


def mounts(lab, node, pods):
    """The mount points of these pods' volumes, and those at which the CSI driver has staged a volume."""
    owners = [volumes.CSI_DRIVER, *(f"/var/lib/kubelet/pods/{pod['metadata']['uid']}/" for pod in pods)]
    targets = lab.run(node, "findmnt --raw --noheadings --output TARGET").out.split()
    return {target for target in targets if any(owner in target for owner in owners)}


def unmounted(lab, node):
    """The mount points that were unmounted since the watch began, even if they are mounted again."""
    return set(lab.run(node, f"systemctl is-active --quiet lab-unmounts && cat {UNMOUNTS}").out.split())


def records(lab, writers):
    """Read each volume's log at the kubelet's mount point, and check that it has no gap. Returns their lengths."""
    lengths = {}
    for node in lab.nodes:
        script = """for log in /var/lib/kubelet/pods/*/volumes/*~{local-volume/*,csi/*/mount}/log; do
            echo "$log" $(cat "$log")
        done"""
        for log, *numbers in map(str.split, lab.run(node.name, script).out.splitlines()):
            assert numbers, f"{node.name}: {log} is missing or empty"
            assert numbers == [str(number + 1) for number in range(len(numbers))], f"{node.name}: {log}"
            lengths[log] = len(numbers)
    assert len(lengths) == 2 * len(writers), sorted(lengths)
    return lengths


def _assert_a_replaced_pod_is_noticed(lab, writer, old_containers):
    """Shows that these checks can fail, and that the new kubelet can unmount and mount both kinds of volumes."""
    (pod,) = lab.api.get(f"{PODS}?labelSelector=app%3D{writer}")["items"]
    node = pod["spec"]["nodeName"]
    own = {target for target in mounts(lab, node, [pod]) if pod["metadata"]["uid"] in target}
    assert len(own) == 3, "the local volume, the CSI volume and the token"
    lab.api.must("DELETE", f"{PODS}/{pod['metadata']['name']}")
    until("the unmounts", 120, lambda: ", ".join(own - unmounted(lab, node)), every=1)
    assert containers(lab, node) != old_containers
    await_available(lab, writer)


def _create_writer(lab, name, node, image, place):
    claims = {"/local": volumes.local(lab, f"{name}-local", node), "/csi": volumes.csi(lab, f"{name}-csi", node)}
    container = _probed("app", image, WRITE, 80)
    container["volumeMounts"] = [{"name": claim["name"], "mountPath": path} for path, claim in claims.items()]
    first = {"name": "init", "image": image, "args": ["true"]}
    sidecar = {**_probed("sidecar", image, SERVE, 81), "restartPolicy": "Always"}
    pod = {**place, "initContainers": [first, sidecar], "volumes": list(claims.values())}
    create_deployment(lab, name, 1, container=container, pod=pod)


def _probed(name, image, script, port):
    """A container with all three probes. They are patient, so that a busy machine alone restarts nothing."""
    probe = {"httpGet": {"port": port}, "timeoutSeconds": 10}
    return {
        "name": name,
        "image": image,
        "args": ["sh", "-c", script.format(port=port)],
        "startupProbe": {**probe, "periodSeconds": 2, "failureThreshold": 30},
        "readinessProbe": probe,
        "livenessProbe": probe,
    }


def _registrar_restarts(lab):
    return {
        pod["spec"]["nodeName"]: status["restartCount"]
        for pod in lab.api.get(f"{PODS}?labelSelector=app%3Dcsi-driver")["items"]
        for status in pod["status"]["containerStatuses"]
        if status["name"] == "registrar"
    }


def _young_kubelets(lab):
    ages = {node.name: int(lab.run(node.name, "ps -o etimes= -C kubelet").out) for node in lab.nodes}
    return ", ".join(f"{node}: {age} s" for node, age in ages.items() if age < KUBELET_AGE)


def _not_longer(lengths, earlier):
    return ", ".join(log for log in earlier if lengths[log] <= earlier[log])
