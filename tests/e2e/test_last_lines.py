"""The last lines of a run for three faults that leave pods Ready. `pytest -s` prints them.

One upgrade meets an API server that no longer reaches its kubelets, a canary without applications, and a slow crash
loop. Its second worker gets an application from the hook in the manual.
"""

import json
import re
import shlex
import sys
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.e2e.support import plain_comparison
from tests.e2e.support.clusters import new_cluster
from tests.e2e.support.deployments import create_deployment, pause_image
from tests.e2e.support.nodes import kubelet_versions
from tests.e2e.support.operator import FROM, TO, WAIVER, Operator, edit, stage
from tests.lab.spec import GATEWAY, REPOSITORY_PORT
from tests.lab.until import until
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": (
        "A run reports an API server that cannot reach its kubelets, a slow crash loop, and a soak without "
        "applications."
    ),
    "nodes": ["1+2"],
    "versions": "v1.36 to v1.37",
}

HOOKS_PAGE = Path(__file__).parents[2] / "docs/guides/hooks.md"
AGENT = "log-agent"
DAEMON_SETS = "/apis/apps/v1/namespaces/default/daemonsets"
# scripts on the node reach their own kubelet over loopback, but the API server uses the Node's address
FIREWALL_RULE = "OUTPUT -p tcp --dport 10250 ! -d 127.0.0.0/8 -j REJECT --reject-with tcp-reset"
# the gate's five minutes would double the time of this scenario
RECOVERY_SECONDS = 60
SOAK_SECONDS = 5


@dataclass
class Upgrade:
    """What the three applies printed, and what the cluster looked like meanwhile."""

    stopped: str = ""
    logs_when_stopped: int = 0
    """the HTTP status of a request for a pod's logs"""
    logs_after_repair: int = 0
    kubelets_when_stopped: dict | None = None
    paused: str = ""
    finished: str = ""
    report: dict | None = None
    worse_by_kubectl: set | None = None
    application_nodes: list | None = None


def create_agent(lab):
    """A DaemonSet on cp1. Without the file that its liveness probe requests, it runs for a minute at a time."""
    (lab.place.www / AGENT).touch()
    probe = {
        "httpGet": {"host": GATEWAY, "port": REPOSITORY_PORT, "path": f"/{AGENT}"},
        "initialDelaySeconds": 61,
        "periodSeconds": 2,
        "timeoutSeconds": 10,
        "failureThreshold": 2,
    }
    pod = {
        "containers": [{"name": "pause", "image": pause_image(lab), "livenessProbe": probe}],
        "nodeSelector": {"kubernetes.io/hostname": "cp1"},
        "tolerations": [{"operator": "Exists"}],
    }
    labels = {"app": AGENT}
    spec = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}
    lab.api.must("POST", DAEMON_SETS, {"metadata": {"name": AGENT}, "spec": spec})
    until(AGENT, 120, lambda: "" if lab.api.get(f"{DAEMON_SETS}/{AGENT}")["status"]["numberReady"] else "not Ready")


def await_restarts(lab):
    def missing():
        (pod,) = lab.api.get(f"/api/v1/namespaces/default/pods?labelSelector=app%3D{AGENT}")["items"]
        count = pod["status"]["containerStatuses"][0]["restartCount"]
        return "" if count >= plain_comparison.REPEATED_RESTARTS else f"{count} restarts"

    until("the slow crash loop", 400, missing, every=2)


def write_hooks(lab, directory):
    """The faults begin during the turn of cp1, after the run has recorded what works."""
    (example,) = re.findall(r"```sh\n(#!/bin/sh\n# after-uncordon: canary\n.*?)```", HOOKS_PAGE.read_text(), re.DOTALL)
    (directory / "example").write_text(example)
    ssh = shlex.join(map(str, lab.ssh.argv("cp1", user="root")))
    scripts = {
        "before-drain": f"rm -f {shlex.quote(str(lab.place.www / AGENT))}",
        "after-uncordon": f"""
if [ "$UPGRADE_CP_NODE" = cp1 ]; then
    {ssh} {shlex.quote(f"iptables --wait -I {FIREWALL_RULE}")}
fi
PATH={shlex.quote(str(lab.place.kubectl.parent))}:$PATH CANARY_NODE=w2 sh {shlex.quote(str(directory / "example"))}""",
    }
    hooks = directory / "hooks"
    hooks.mkdir(mode=0o700)
    for name, script in scripts.items():
        (hooks / name).write_text(f"#!/bin/sh\nset -eu\n{script}\n")
        (hooks / name).chmod(0o700)
    return hooks


def with_second_soak(document):
    document["recoveryLimitSeconds"] = RECOVERY_SECONDS
    stage(document, "workers")["after"] = {"soakSeconds": SOAK_SECONDS}


def logs_status(lab):
    return lab.api.ask("GET", "/api/v1/namespaces/kube-system/pods/etcd-cp1/log?tailLines=1")[0]


def show(title, output, first):
    """Print the output from the first line that contains `first`."""
    lines = output.splitlines()
    start = next((number for number, line in enumerate(lines) if first in line), -15)
    sys.stdout.write("\n".join((f"\n===== {title} =====", *lines[start:], "")))


@pytest.fixture(scope="module")
def upgrade(tmp_path_factory):
    directory, found = tmp_path_factory.mktemp("last-lines"), Upgrade()
    with new_cluster("the last lines", 1, 2) as lab:
        lab.api.must("POST", "/api/v1/namespaces", {"metadata": {"name": "shop"}})
        create_deployment(lab, "web-canary", 0, namespace="shop")
        create_agent(lab)
        operator = Operator(lab, directory / "state")
        hooks = ("--hooks", str(write_hooks(lab, directory)))
        canary = ("--canary", "1", "--soak", str(SOAK_SECONDS), "--pause-after-canary")
        plan = edit(operator.plan(directory / "p.yaml", "--no-trial", *WAIVER, *hooks, *canary), with_second_soak)
        # otherwise the crash loop would stop the run, at a moment that depends on the machine's speed
        apply = ("apply", str(plan), "--yes", *hooks, "--ignore-workload", f"default/{AGENT}")
        before = plain_comparison.get(lab.place.kubectl, lab.kubeconfig)

        found.stopped = operator.run(*apply, code=5).stderr
        found.logs_when_stopped, found.kubelets_when_stopped = logs_status(lab), kubelet_versions(lab)
        lab.run("cp1", f"iptables --wait -D {FIREWALL_RULE}")
        found.logs_after_repair = logs_status(lab)

        found.paused = operator.run(*apply, code=8).stderr
        await_restarts(lab)
        found.finished = operator.run(*apply).stderr
        found.worse_by_kubectl = plain_comparison.worse(before, plain_comparison.get(lab.place.kubectl, lab.kubeconfig))
        found.report = json.loads(operator.run("report", "-o", "json").stdout)
        pods = lab.api.get("/api/v1/namespaces/shop/pods")["items"]
        found.application_nodes = [pod["spec"]["nodeName"] for pod in pods]
    show("an API server that no longer reaches its kubelets", found.stopped, "error: ")
    show("a canary without applications", found.paused, "canary is done")
    show("a slow crash loop, and both soaks", found.finished, "workers is done")
    return found


def test_the_run_stops_at_an_api_server_that_no_longer_reaches_its_kubelets(upgrade):
    error = upgrade.stopped.partition("error: ")[2]
    assert all(name in error for name in ("apiserver-to-kubelet", "cp1", "10250")), upgrade.stopped
    assert upgrade.kubelets_when_stopped == {"cp1": TO, "w1": FROM, "w2": FROM}
    assert upgrade.logs_when_stopped >= 500
    assert upgrade.logs_after_repair == 200


def test_an_empty_soak_does_not_count_as_passed(upgrade):
    assert lines_with(upgrade.paused, "pauses", "no application pod"), upgrade.paused
    assert "Skipped: " in upgrade.finished.splitlines()[-1]
    assert [one["nodes"] for one in upgrade.report["skipped"] if one["step"] == "soak"] == [["w1"]]


def test_the_manuals_hook_puts_an_application_on_a_canary(upgrade):
    assert upgrade.application_nodes == ["w2"]
    assert lines_with(upgrade.finished, "soak", "1 application pod", "w2"), upgrade.finished


def test_the_last_line_names_a_slow_crash_loop(upgrade):
    agent = f"DaemonSet default/{AGENT}"
    assert lines_with(upgrade.finished.splitlines()[-1], "Worse", agent), upgrade.finished
    assert plain_comparison.reported(upgrade.report["comparison"]["worse"]) == upgrade.worse_by_kubectl == {agent}
