"""The documented Job runs in a one-node cluster and upgrades another. Its first pod is deleted halfway."""

import socket
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.e2e.support.archive import current_archive
from tests.e2e.support.clusters import new_cluster
from tests.e2e.support.least_rights import RBAC, USER
from tests.e2e.support.nodes import kubelet_version
from tests.e2e.support.operator import TO, WAIVER, Operator
from tests.effects import recording
from tests.lab import client_image, keys, registry
from tests.lab.lab import Lab
from tests.lab.second_cluster import Cluster, split_off
from tests.lab.spec import API_PORT
from tests.lab.until import until
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": (
        "The documented Job and CronJob work. They run in one single-node cluster and upgrade another, although the "
        "first pod is deleted."
    ),
    "nodes": ["1+1"],
    "versions": "v1.36 to v1.37",
}

ROOT = Path(__file__).parents[2]
# the lab's nodes pull images of this registry from the lab's own
IMAGE = f"registry.k8s.io/{client_image.NAME}:{client_image.TAG}"
NAMESPACE = "upgrades"
SSH_CONFIG = "User ops\nIdentityFile /access/id_ed25519\nUserKnownHostsFile /access/known_hosts\n"
LIMIT = 1200


@dataclass(frozen=True)
class Runner:
    """A cluster with the Secret and the ConfigMap of docs/guides/fleets.md, in a namespace for restricted pods."""

    cluster: Cluster
    digest: str

    def kubectl(self, *words: str | Path, stdin: str = "") -> str:
        return self.cluster.kubectl("--namespace", NAMESPACE, *words, stdin=stdin).out

    def create(self, manifest: str, name: str, edit: Callable[[Any], object] = lambda _: None) -> None:
        text = (ROOT / "docs/samples" / manifest).read_text().replace("IMAGE", IMAGE).replace("DIGEST", self.digest)
        document = yaml.safe_load(text)
        document["metadata"]["name"] = name
        edit(document)
        self.kubectl("create", "--validate=strict", "-f", "-", stdin=yaml.safe_dump(document))

    def pods(self, job: str) -> list[Any]:
        found = self.cluster.api.get(f"/api/v1/namespaces/{NAMESPACE}/pods?labelSelector=job-name%3D{job}")
        return sorted(found["items"], key=lambda pod: pod["metadata"]["creationTimestamp"])

    def finish(self, job: str) -> tuple[int, str]:
        """Wait until the Job has completed or failed. Returns the exit code and the log of its last pod."""

        def running() -> str:
            status = self.cluster.api.get(f"/apis/batch/v1/namespaces/{NAMESPACE}/jobs/{job}")["status"]
            return "" if {c["type"] for c in status.get("conditions", ())} & {"Complete", "Failed"} else str(status)

        until(f"the end of Job {job}", LIMIT, running, every=2)
        pod = self.pods(job)[-1]
        code, log = _exit_code(pod), self.kubectl("logs", pod["metadata"]["name"])
        sys.stdout.write(f"--- pod {pod['metadata']['name']} exited {code}\n{log}")
        sys.stdout.flush()
        return code, log


def _exit_code(pod: Any) -> int:
    return int(pod["status"]["containerStatuses"][0]["state"]["terminated"]["exitCode"])


@pytest.fixture(scope="module")
def archive() -> Path:
    return current_archive()


@pytest.fixture(scope="module")
def lab(archive: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    with new_cluster("the Job's tests", 1, 1) as lab:
        registry.push(client_image.assemble(tmp_path_factory.mktemp("image"), archive, lab.place.kubectl))
        yield lab


@pytest.fixture(scope="module")
def management(lab: Lab) -> Cluster:
    return split_off(lab, "w1")


@pytest.fixture(scope="module")
def files(lab: Lab, management: Cluster, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The plan, and a kubeconfig whose user has only the permissions of docs/samples/rbac.yaml."""
    assert management.kubeconfig.exists()
    folder = tmp_path_factory.mktemp("files")
    Cluster(lab, lab.kubeconfig).kubectl("apply", "-f", RBAC)
    (folder / "kubeconfig").write_text(lab.run("cp1", f"kubeadm kubeconfig user --client-name {USER}").out)
    (folder / "ssh_config").write_text(SSH_CONFIG)
    plan = Operator(lab, folder / "state").plan(folder / "prod.upgrade.yaml", *WAIVER)
    recording.applying(lab, plan.read_bytes())
    return folder


def _runner(cluster: Cluster, files: Path) -> Runner:
    lab, plan = cluster.lab, files / "prod.upgrade.yaml"
    validated = Operator(lab, files / "state").run("validate", str(plan))
    digest = next(word for word in (validated.stdout + validated.stderr).split() if word.startswith("sha256:"))
    runner = Runner(cluster, digest)
    cluster.kubectl("create", "namespace", NAMESPACE)
    cluster.kubectl("label", "namespace", NAMESPACE, "pod-security.kubernetes.io/enforce=restricted")
    access = (files / "kubeconfig", files / "ssh_config", keys.identity(lab.place), lab.place.known_hosts)
    runner.kubectl("create", "secret", "generic", "upgrade-access", *(f"--from-file={file}" for file in access))
    runner.kubectl("create", "configmap", "upgrade-plans", f"--from-file={plan}")
    return runner


@pytest.fixture(scope="module")
def runner(management: Cluster, files: Path) -> Runner:
    return _runner(management, files)


def _leases(lab: Lab) -> list[str]:
    found = lab.api.get("/apis/coordination.k8s.io/v1/namespaces/kube-system/leases")["items"]
    return [name for lease in found if (name := lease["metadata"]["name"]).startswith("upgrade-cp")]


def test_a_job_inside_the_cluster_that_it_would_drain_is_blocked(lab: Lab, files: Path) -> None:
    inside = _runner(Cluster(lab, lab.kubeconfig), files)
    tolerations = [{"key": "node-role.kubernetes.io/control-plane", "operator": "Exists"}]
    inside.create("job.yaml", "inside", lambda job: job["spec"]["template"]["spec"].update(tolerations=tolerations))
    code, log = inside.finish("inside")
    assert (code, len(inside.pods("inside"))) == (4, 1)
    assert lines_with(log, "inside the cluster", "drain"), log
    assert _leases(lab) == []
    inside.kubectl("delete", "job", "inside")


def test_the_next_pod_finishes_what_a_deleted_one_started(lab: Lab, runner: Runner) -> None:
    runner.create("job.yaml", "upgrade")

    def not_replacing() -> str:
        phases = [pod["status"]["phase"] for pod in runner.pods("upgrade")]
        assert "Failed" not in phases, runner.finish("upgrade")
        try:
            socket.create_connection((lab.spec.node("cp1").address, API_PORT), timeout=2).close()
        except ConnectionRefusedError, TimeoutError:  # a held connection times out
            return ""
        return f"the old API server still listens; pods: {phases}"

    until("the replacement of the control plane", LIMIT, not_replacing, every=0.5)
    (pod,) = runner.pods("upgrade")
    first = pod["metadata"]["name"]
    # the finalizer keeps the pod's status readable after its deletion
    runner.kubectl("patch", "pod", first, "--patch", '{"metadata": {"finalizers": ["upgrade-cp/test"]}}')
    before = runner.kubectl("logs", first)
    runner.kubectl("delete", "pod", first, "--wait=false")
    runner.kubectl("wait", f"pod/{first}", "--for=jsonpath={.status.phase}=Failed", "--timeout=120s")
    deleted = _exit_code(runner.pods("upgrade")[0])
    sys.stdout.write(f"--- pod {first} was deleted and exited {deleted}\n{before}")
    assert deleted == 143
    _, stage, since = before.partition("/first-control-plane: ")
    assert stage
    assert not lines_with(since, "cp1", "done after")

    code, log = runner.finish("upgrade")
    assert (code, len(runner.pods("upgrade"))) == (0, 2)
    assert "taking over run" in log
    (node,) = lab.api.get("/api/v1/nodes")["items"]
    assert (kubelet_version(node), node["spec"].get("unschedulable")) == (TO, None)
    assert lab.api.get("/version")["gitVersion"] == TO
    assert _leases(lab) == ["upgrade-cp-last"]


def test_the_cronjob_finds_the_campaign_done_under_any_uid(runner: Runner) -> None:
    def edit(cronjob: Any) -> None:
        cronjob["spec"]["schedule"] = "* * * * *"
        cronjob["spec"]["jobTemplate"]["spec"]["template"]["spec"]["securityContext"].update(runAsUser=1000650000)

    runner.create("cronjob.yaml", "nightly", edit)
    runner.kubectl("wait", "cronjob/nightly", "--for=jsonpath={.status.lastScheduleTime}", "--timeout=120s")
    runner.kubectl("patch", "cronjob", "nightly", "--patch", '{"spec": {"suspend": true}}')
    job = next(name for name in runner.kubectl("get", "jobs", "-o", "name").split() if "nightly" in name)
    code, log = runner.finish(job.rpartition("/")[2])
    assert code == 0
    assert lines_with(log, "already done", "2027-01"), log
