"""Destroys every control plane during an upgrade, and restores them with the commands in docs/recovery.md."""

from __future__ import annotations

import re
import shlex
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.e2e import recovery
from tests.e2e.figures import figure
from tests.e2e.operator import FROM, TO, WAIVER, Operator
from tests.lab.lab import Lab
from tests.lab.spec import Spec
from tests.lab.timings import Timings
from tests.lab.versions import Version
from tests.support.output import lines_with

pytestmark = pytest.mark.full

CONFIGMAPS = "/api/v1/namespaces/default/configmaps"
WRECK = "rm -rf /var/lib/etcd/member /etc/kubernetes"
BACKUPS = "/var/backups/upgrade-cp"


@pytest.fixture(scope="module")
def cluster() -> Iterator[Lab]:
    spec = Spec(control_planes=3, workers=1, version=Version.parse(FROM), also=(Version.parse(TO),))
    lab = Lab(spec)
    with lab.hold("the recovery of a wrecked control plane"):
        lab.up()
        yield lab
        lab.down()


def _write(lab: Lab, name: str) -> None:
    lab.api.must("POST", CONFIGMAPS, {"metadata": {"name": name}, "data": {"written": name}})


def _written(lab: Lab) -> set[str]:
    return {item["metadata"]["name"] for item in lab.api.get(CONFIGMAPS)["items"]} & {"before", "after"}


def _destroy(lab: Lab) -> None:
    """Delete the data of every control plane at the same time, then cut the power before anything is written again."""
    nodes = lab.spec.control_plane_nodes
    with ThreadPoolExecutor(len(nodes)) as pool:
        list(pool.map(lambda node: lab.run(node.name, f"{WRECK}; sync"), nodes))
    for node in nodes:
        lab.stop(node.name)
    for node in nodes:
        lab.start(node.name)


def _recover(lab: Lab, backup: str) -> None:
    """Run the page's commands in the places that it names."""
    first, *others = (node.name for node in lab.spec.control_plane_nodes)
    members = ",".join(f"{node.name}=https://{node.address}:2380" for node in lab.spec.control_plane_nodes)
    values = {"BACKUP": backup, "FIRST": first, "OTHERS": " ".join(others), "CLUSTER": members}
    assert values.keys() == recovery.names()
    variables = "set -eu -o pipefail\n" + "".join(f"{name}={shlex.quote(value)}\n" for name, value in values.items())
    for block in recovery.blocks():
        if block.place == recovery.HERE:
            ssh = f'ssh() {{ command ssh -F {shlex.quote(str(lab.ssh_config))} -o BatchMode=yes "$@"; }}\n'
            subprocess.run(
                ["bash", "-c", variables + ssh + block.text], check=True, stdin=subprocess.DEVNULL, timeout=120
            )
            continue
        for node in (first, *others):
            lab.run(node, variables + block.text)


def _assert_private(lab: Lab, node: str, backup: str) -> None:
    listed = lab.run(node, f"stat -c '%a %U %n' {BACKUPS} {BACKUPS}/{backup} {BACKUPS}/{backup}/*").out.splitlines()
    assert {line.split()[0] for line in listed[:2]} == {"700"}
    assert {line.split()[0] for line in listed[2:] if "etcdutl" not in line} == {"600"}
    assert {line.split()[1] for line in listed} == {"root"}


def test_a_destroyed_control_plane_can_be_restored(cluster: Lab, tmp_path: Path) -> None:
    operator = Operator(cluster, tmp_path / "state", traces=tmp_path / "traces.jsonl")
    plan = operator.plan(tmp_path / "p.yaml", *WAIVER)
    _write(cluster, "before")
    off = tmp_path / "off"
    output = operator.run(
        "apply", str(plan), "--yes", "--pause-after", "backup", "--backup-to", str(off), code=8
    ).stderr
    assert "every Secret" in output
    _write(cluster, "after")
    operator.run("apply", str(plan), "--yes", "--pause-after", "first-control-plane", code=8)

    (brought,) = off.iterdir()
    found = re.fullmatch(rf".+-([0-9a-f]{{8}}-{TO})", brought.name)
    assert found
    backup = found[1]
    for node in cluster.spec.control_plane_nodes:
        _assert_private(cluster, node.name, backup)
        sums = (brought / node.name / "SHA256SUMS").read_text()
        assert sums == cluster.run(node.name, f"cat {BACKUPS}/{backup}/SHA256SUMS").out
        subprocess.run(["sha256sum", "--check", "SHA256SUMS"], cwd=brought / node.name, check=True, timeout=60)

    _destroy(cluster)
    timings = Timings(tmp_path / "timings")
    with timings.part("recovery"):
        _recover(cluster, backup)
        cluster.wait_ready()
    figure("wrecked-control-plane-back", timings.seconds["recovery"], "s", "reported")
    cluster.wait_settled()
    assert _written(cluster) == {"before"}
    listed = cluster.api.get("/api/v1/nodes")["items"]
    assert {node["metadata"]["name"] for node in listed} == {node.name for node in cluster.nodes}

    aborted = operator.run("abort").stderr
    assert lines_with(aborted, f"{BACKUPS}/{backup}", "Secret"), aborted
    last = operator.plan(tmp_path / "last.yaml", *WAIVER)
    output = operator.run("apply", str(last), "--yes").stderr
    assert lines_with(output, TO, "locks", "removed"), output
    versions = {node["status"]["nodeInfo"]["kubeletVersion"] for node in cluster.api.get("/api/v1/nodes")["items"]}
    assert versions == {TO}
    assert _written(cluster) == {"before"}
    for node in cluster.spec.control_plane_nodes:
        remaining = cluster.run(node.name, f"ls {BACKUPS}; ls -d /var/lib/upgrade-cp* 2>/dev/null || true").out.split()
        assert len(remaining) == 2, "only the backups of both runs are left"
