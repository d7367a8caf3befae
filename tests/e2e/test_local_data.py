"""Applications keep their data on a worker without being tied to it. The operator follows the plan's advice."""

import os
import re
import subprocess
import sys

import pytest

from tests.e2e.support.clusters import DOWNLOADED_HOP, new_cluster
from tests.e2e.support.nodes import kubelet_versions
from tests.e2e.support.operator import WAIVER, Operator
from tests.lab import conda_forge
from tests.lab.add_ons.images import push_busybox
from tests.lab.until import until
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": (
        "Data in a hostPath, a hostPath PersistentVolume and an emptyDir blocks a plan, and its advice keeps the first "
        "two."
    ),
    "nodes": ["1+1"],
    "versions": "v1.33 to v1.34",
}

DIRECTORY = {"type": "DirectoryOrCreate"}
VOLUMES = {
    "wiki": {"hostPath": {"path": "/srv/wiki", **DIRECTORY}},
    "mysql": {"persistentVolumeClaim": {"claimName": "mysql"}},
    "metrics": {"emptyDir": {}},
}


def as_administrator(lab, command):
    """Type a command into a shell on the operator's machine."""
    path = f"{conda_forge.download(lab.cache, lab.spec.version)}:{os.defpath}"
    environment = os.environ | {"PATH": path, "KUBECONFIG": lab.kubeconfig}
    subprocess.run(["sh", "-c", command], env=environment, check=True, timeout=300)


def deploy(lab):
    """The taint of the control plane node puts them on w1."""
    image, size = push_busybox(lab.cache), {"storage": "1Gi"}
    manual = {"accessModes": ["ReadWriteOnce"], "storageClassName": "manual"}
    volume = manual | {"capacity": size, "hostPath": {"path": "/mnt/mysql", **DIRECTORY}}
    lab.api.must("POST", "/api/v1/persistentvolumes", {"metadata": {"name": "mysql"}, "spec": volume})
    claim = {"metadata": {"name": "mysql"}, "spec": manual | {"resources": {"requests": size}}}
    lab.api.must("POST", "/api/v1/namespaces/default/persistentvolumeclaims", claim)
    for name, source in VOLUMES.items():
        container = {
            "name": "app",
            "image": image,
            "args": ["sh", "-c", "httpd -h /data; trap exit TERM; sleep 1d & wait"],
            "volumeMounts": [{"name": "data", "mountPath": "/data"}],
        }
        pod = {"containers": [container], "volumes": [{"name": "data", **source}]}
        spec = {
            "selector": {"matchLabels": {"app": name}},
            "template": {"metadata": {"labels": {"app": name}}, "spec": pod},
        }
        lab.api.must(
            "POST", "/apis/apps/v1/namespaces/default/statefulsets", {"metadata": {"name": name}, "spec": spec}
        )
    await_rollouts(lab)


def await_rollouts(lab):
    for name in VOLUMES:
        as_administrator(lab, f"kubectl rollout status statefulset {name} --timeout=240s")


def have_their_record(lab):
    """The applications that serve it."""
    answers = {}

    def ask():
        for name in VOLUMES:
            address = lab.api.get(f"/api/v1/namespaces/default/pods/{name}-0")["status"].get("podIP")
            answers[name] = lab.run("cp1", f"curl -s -m 5 http://{address}/record", check=False).out
        return "" if all(answers.values()) else f"not all have answered: {answers}"

    until("the applications", 120, ask)
    kept = {name for name, answer in answers.items() if "saved" in answer}
    sys.stdout.write(f"records read back: {sorted(kept)}\n")
    return kept


def test_the_advice_of_a_blocked_plan_keeps_the_data(tmp_path):
    with new_cluster("applications with local data", 1, 1, **DOWNLOADED_HOP) as lab:
        deploy(lab)
        empty_dir = "/var/lib/kubelet/pods/*/volumes/kubernetes.io~empty-dir/data"
        lab.run("w1", f"for directory in /srv/wiki /mnt/mysql {empty_dir}; do echo saved >$directory/record; done")
        as_administrator(lab, "kubectl taint nodes cp1 node-role.kubernetes.io/control-plane:NoSchedule-")
        assert have_their_record(lab) == set(VOLUMES)
        operator, target = Operator(lab, tmp_path / "state"), str(max(lab.spec.versions))

        blocked = operator.run("plan", "--to", target, *WAIVER, code=4).stderr
        assert [len(lines_with(blocked, "BLOCKS", f"default/{name} ")) for name in VOLUMES] == [1, 1, 1]
        commands = re.findall(r"`(kubectl [^`]* patch [^`]+)`", blocked)
        assert len(commands) == 2
        for command in commands:
            as_administrator(lab, command)
        await_rollouts(lab)
        (consent,) = re.findall(r"`(--may-lose default/metrics)`", blocked)
        plan = operator.plan(tmp_path / "p.yaml", *consent.split(), *WAIVER)
        sys.stdout.write("".join(re.findall(r"(?m)^#   (?:Data|Applications) .*\n", plan.read_text())))
        result = operator.run("apply", str(plan), "--yes").stderr

        assert set(kubelet_versions(lab).values()) == {target}
        assert have_their_record(lab) == {"wiki", "mysql"}
        assert "Lost local data: default/metrics." in result.splitlines()[-1]
