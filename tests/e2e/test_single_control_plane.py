"""Upgrades one control plane and one worker without a load balancer, so the API is away at times."""

import asyncio
import re
import shlex
import signal
from collections.abc import Mapping
from http import HTTPStatus
from itertools import cycle
from pathlib import Path
from subprocess import Popen

import pytest

from kubectl_upgrade.facts.hosts import FACTS
from kubectl_upgrade.world import Machine
from kubectl_upgrade.world.nodes.bundle import ARGUMENT, Bundle
from kubectl_upgrade.world.nodes.helper_client import BASE, SshNodes
from kubectl_upgrade.world.ssh.client import Ssh
from kubectl_upgrade.world.ssh.options import SshOptions
from tests.e2e.support.clusters import OWN_SOURCES, new_cluster
from tests.e2e.support.disturbed_upgrade import LIMIT
from tests.e2e.support.least_rights import USER, administrator_grants
from tests.e2e.support.nodes import kubelet_version
from tests.e2e.support.operator import TO, WAIVER, Operator
from tests.hostile.node_files import ASKED, named, valued
from tests.hostile.payloads import payloads
from tests.lab import faults
from tests.lab.api import MERGE
from tests.lab.errors import LabError
from tests.lab.lab import Lab
from tests.lab.until import until
from tests.lab.versions import Version
from tests.support.helper_calls import PLACES
from tests.traces.trace import keep

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": (
        "A patch upgrade drains nothing. A killed client and a wrong flag are recovered from while the API is "
        "unavailable."
    ),
    "nodes": ["1+1"],
    "versions": "v1.36 to v1.37",
}

# the source of FROM that reports the next patch version
PATCH = "v1.36.4"
FRESH = "fresh"
BAD_GATE = "NoSuchGate"
CONFIGURATION = "/api/v1/namespaces/kube-system/configmaps/kubeadm-config"
MANIFEST = "/etc/kubernetes/manifests/kube-apiserver.yaml"
LOGS = "/var/log/pods/kube-system_kube-apiserver-*/kube-apiserver/*.log"
SOURCES = "cat /etc/apt/sources.list.d/kubernetes.list"
# a file that exists wherever a payload was executed
CANARY = "upgrade-cp-canary"
FIND = f"find / /tmp /var/lib/kubelet -xdev -name {CANARY} -print -delete"


@pytest.fixture(scope="module")
def single():
    # Built from the source of TO, the cluster would have a CoreDNS that is too new for the patch upgrade.
    also = (Version.parse(PATCH), Version.parse(TO))
    with new_cluster("a single control plane", 1, 1, also=also, source=OWN_SOURCES) as lab:
        lab.snapshot(FRESH)
        lab.wait_settled()
        yield lab


def _versions(lab: Lab) -> set[tuple[str, bool]]:
    nodes = lab.api.get("/api/v1/nodes")["items"]
    return {(kubelet_version(n), n["spec"].get("unschedulable", False)) for n in nodes}


def test_a_patch_upgrade_switches_no_repository_and_drains_nothing(single: Lab, tmp_path: Path) -> None:
    before = {node.name: single.run(node.name, SOURCES).out for node in single.nodes}
    operator = Operator(single, tmp_path / "state")
    plan = operator.plan(tmp_path / "p.yaml", *WAIVER, to=PATCH)
    assert "drain-node" not in plan.read_text()
    output = operator.run("apply", str(plan), "--yes").stderr
    assert f"is at {PATCH}" in output
    assert _versions(single) == {(PATCH, False)}
    assert {node.name: single.run(node.name, SOURCES).out for node in single.nodes} == before


def _read_facts(lab: Lab, node: str) -> None:
    """Read facts as every command does. Their parsers have to accept the output."""

    async def ask() -> None:
        nodes = SshNodes(Ssh(SshOptions(config=lab.ssh_config, user=USER)), Bundle.lasting(), installed=True)
        try:
            found = await nodes.probe(Machine(node, lab.spec.node(node).address), ASKED)
        finally:
            await nodes.close()
        for name, output in found.items():
            FACTS[name].parse(output)

    asyncio.run(ask())


def _write_files(lab: Lab, node: str, files: Mapping[str, str]) -> None:
    lines = [
        f"mkdir -p {shlex.quote(path.rpartition('/')[0])} && printf %s {shlex.quote(text)} >{shlex.quote(path)}"
        for path, text in files.items()
    ]
    lab.run(node, "\n".join(["set -e", *lines]))


def test_payloads_on_a_node_are_never_executed(single: Lab, tmp_path: Path) -> None:
    """Payloads are used as arguments of the command that sudo allows, as names of files, and as values in files."""
    administrator_grants(single, tmp_path / "state")
    texts = [text for text in payloads(CANARY)[::8] if "\0" not in text and len(text) < 300]
    assert single.run("w1", f"cd / && true {texts[0]}; {FIND}").out, "an executed payload does not leave the canary"

    words = []
    for text, (call, at) in zip((text for text in texts if not ARGUMENT.fullmatch(text)), cycle(PLACES), strict=False):
        sound = ["pull-images" if word == "print" else word for word in call]
        words.append(shlex.join([*sound[:at], text, *sound[at + 1 :]]))
    helper = f"{BASE}/{Bundle.lasting().name}/helper.sh"
    calls = [f"sudo -n -- /bin/sh {helper} {line} </dev/null >/dev/null 2>&1; echo $?" for line in words]
    assert single.run("w1", "\n".join(calls), user=USER).out.split() == ["64"] * len(calls)
    assert len(calls) > 50

    single.run("w1", "systemctl stop kubelet")  # it would react to these files
    _write_files(single, "w1", dict(named(texts)))
    _read_facts(single, "w1")
    for files in valued(texts[::2]):
        _write_files(single, "w1", files)
        _read_facts(single, "w1")
    assert single.run("w1", FIND).out == ""
    assert not [folder for folder in (Path.cwd(), Path("/")) if (folder / CANARY).exists()]


def _await_on_cp1(lab: Lab, apply: Popen[str], command: str) -> None:
    """Wait until the command succeeds. Fails if apply exits before that."""

    def missing() -> str:
        assert apply.poll() is None, apply.communicate()[1]
        return lab.run("cp1", f"for _ in $(seq 20); do {command} && exit; sleep 0.5; done; echo not yet").out

    until(command, LIMIT, missing)


def _api_is_away(lab: Lab, apply: Popen[str]) -> None:
    # on a busy machine, /readyz can also fail during the trial
    _await_on_cp1(lab, apply, f"grep -qs '^action kubeadm-apply' {BASE}/units/*/start")

    def missing() -> str:
        assert apply.poll() is None, apply.communicate()[1]
        try:
            code, _ = lab.api.ask("GET", "/readyz")
        except OSError, LabError:
            return ""
        return "the API server still answers" if code == HTTPStatus.OK else ""

    until("the API server to be away", 600, missing, every=0.1)


def test_a_client_killed_while_the_api_is_away_can_go_on(single: Lab, tmp_path: Path) -> None:
    """No client and no API knows the run. `status` asks the node, and apply goes on over ssh."""
    single.restore(FRESH)
    single.wait_settled()
    operator = Operator(single, tmp_path / "state", traces=tmp_path / "traces.jsonl")
    plan = operator.plan(tmp_path / "p.yaml", "--no-restart-once", *WAIVER)
    apply = operator.start("apply", str(plan), "--yes")
    _api_is_away(single, apply)
    apply.send_signal(signal.SIGKILL)
    apply.communicate()
    status = operator.run("status").stdout
    output = operator.run("apply", str(plan), "--yes").stderr
    assert re.search(r"node   cp1 .*kubeadm-apply: (running|exited 0)", status)
    assert re.search(rf"kubectl upgrade-cp apply .*{plan.name}", status), status
    assert f"is at {TO}" in output
    assert _versions(single) == {(TO, False)}
    assert single.run("cp1", "ls /etc/kubernetes/tmp | grep -c kubelet-config").out.strip() == "1"
    keep(tmp_path / "traces.jsonl", "killed-while-the-api-is-away")


def test_an_api_server_broken_by_a_wrong_flag_can_be_repaired(single: Lab, tmp_path: Path) -> None:
    """The new manifest has an unknown feature gate, and kubeadm is killed before it can restore the old one.

    The trial would reject the feature gate before anything changes, so the plan has none.
    """
    single.restore(FRESH)
    single.wait_settled()
    operator = Operator(single, tmp_path / "state", traces=tmp_path / "traces.jsonl")
    plan = operator.plan(tmp_path / "p.yaml", "--no-restart-once", "--no-trial", *WAIVER)
    good = single.api.get(CONFIGURATION)["data"]["ClusterConfiguration"]
    extra = f"apiServer:\n  extraArgs:\n  - name: feature-gates\n    value: {BAD_GATE}=true\n"
    bad = re.sub(r"^apiServer:.*\n(?: .*\n)*", extra, good, flags=re.MULTILINE)
    assert BAD_GATE in bad
    single.api.must("PATCH", CONFIGURATION, {"data": {"ClusterConfiguration": bad}}, MERGE)
    apply = operator.start("apply", str(plan), "--yes")
    # the API server has failed at least once, so its log says why
    _await_on_cp1(single, apply, f"grep -qs {BAD_GATE} {LOGS}")
    faults.kill(single, "cp1", "kubeadm")
    output = operator.end(apply, 5).stderr
    assert "kubeadm-apply on cp1 exited" in output
    evidence = re.search(r"diagnostics from cp1 \(logs, containers, disk usage\): (\S+)", output)
    assert evidence
    assert BAD_GATE in Path(evidence[1]).read_text()

    status = operator.run("status").stdout
    assert re.search(r"node   cp1 .*kubeadm-apply: exited 137", status)
    again = operator.run("apply", str(plan), "--yes", code=5).stderr
    assert "continues over ssh" in again

    single.run("cp1", f"sed -i '/{BAD_GATE}/d' {MANIFEST}")
    until("the API server to be back", 300, lambda: "" if single.api.get(CONFIGURATION) else "no answer")
    single.api.must("PATCH", CONFIGURATION, {"data": {"ClusterConfiguration": good}}, MERGE)

    def failed() -> str:
        """Until controllers and kubelets have returned, kubeadm's health check fails, and apply has to run again."""
        process = operator.start("apply", str(plan), "--yes")
        _, output = process.communicate(timeout=900)
        return "" if f"is at {TO}" in output else output

    until("an apply that goes through", 600, failed)
    assert _versions(single) == {(TO, False)}
    keep(tmp_path / "traces.jsonl", "a-bad-flag")
