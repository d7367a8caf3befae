"""Lost quorum behind keepalived, with 1 GiB of data in an etcd that does not store the promotion of learners."""

import json
import os
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.e2e.support.clusters import OWN_SOURCES, new_cluster
from tests.e2e.support.figures import figure
from tests.e2e.support.repairs import Repairer
from tests.lab import disasters, virtual_ip
from tests.lab.until import until
from tests.lab.versions import Version
from tests.node.real_etcd import PKI, built
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "Lost quorum is repaired with 1 GiB of data, in an etcd that does not store the promotion of learners.",
    "nodes": ["3+0"],
    "versions": "v1.32",
    "has": ["keepalived"],
}
MIB = 1024
COMPONENTS = "kube-apiserver kube-controller-manager kube-scheduler"
PATIENT = ("--dial-timeout=60s", "--command-timeout=60s")


@pytest.fixture
def lab():
    with new_cluster(
        "the repair of a large etcd",
        3,
        0,
        version=Version.parse("v1.32.3"),
        also=(),
        source=OWN_SOURCES,
        load_balancer=False,
        virtual_ip=True,
        control_plane_mib=8192,
    ) as lab:
        yield lab


def _fill(lab, directory):
    """Write keys of 1 MiB. They are not objects, because three API servers that cache 1 GiB each overload the lab."""
    command = [built("3.5.16") / "etcdctl", f"--endpoints=https://{lab.spec.node('cp1').address}:2379", *PATIENT]
    for flag, name in {"cacert": "ca.crt", "cert": "healthcheck-client.crt", "key": "healthcheck-client.key"}.items():
        (directory / name).write_text(lab.run("cp1", f"cat {PKI}/{name}").out)
        command.append(f"--{flag}={directory / name}")

    def put(number):
        done = subprocess.run(
            [*command, "put", f"/filler/{number}"], input=os.urandom(1 << 20), capture_output=True, check=False
        )
        return done.stderr.decode() if done.returncode else ""

    # Kubernetes is stopped meanwhile, because its probes and Leases would time out.
    names = [node.name for node in lab.spec.control_plane_nodes]
    disasters.on_each(names, lambda name: lab.run(name, f"systemctl stop kubelet; kill -KILL $(pidof {COMPONENTS})"))
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda number: until("a write", 300, lambda: put(number)), range(MIB)))
    disasters.on_each(names, lambda name: lab.run(name, "systemctl start kubelet"))
    until("the API", 400, lambda: "" if lab.api.ask("GET", "/readyz")[0] == 200 else "not ready", every=2)


def _etcdctl(lab, node, words):
    return lab.run(node, f"{disasters.ETCDCTL} {' '.join(PATIENT)} {words}").out


def test_lost_quorum(lab, tmp_path):
    repair = Repairer(lab, tmp_path)
    _fill(lab, tmp_path)
    status = json.loads(_etcdctl(lab, "cp2", "endpoint status -w json"))[0]["Status"]
    assert (status["version"], status["dbSizeInUse"] > 1 << 30) == ("3.5.16", True)
    figure("repair-large-database", status["dbSize"] >> 20, "MiB", "reported")
    lab.run("cp2", f"""grep -qa '"isLearner":true' {disasters.DATABASE}""")
    last, revision = repair.write(), repair.revision()
    assert last in _etcdctl(lab, "cp2", "get --prefix --keys-only /registry/secrets/default/")

    # The survivor has joined as a learner, and does not hold the virtual IP.
    disasters.damage_etcd(lab, cp1="database", cp3="database")
    assert lines_with(repair.plan(host="cp2"), "etcd-quorum")
    assert "Repaired" in repair.timed_apply("large")
    repair.assert_healthy(last)
    assert (repair.revision() > revision, len(virtual_ip.holders(lab.place, lab.spec))) == (True, 1)
    for node in lab.spec.control_plane_nodes:
        assert f'"Count" : {MIB}' in _etcdctl(lab, node.name, "get --prefix --count-only -w fields /filler/")
