"""Real nodes move from Debian's containerd to 2.3 and back."""

from __future__ import annotations

import json
import shutil
import sys
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest
from ruamel.yaml import YAML

from bench.upgrade.workload import BUDGETS, DEPLOYMENTS, away
from tests.e2e.applications import SERVICES
from tests.e2e.disturbed_maintenance import MOUNTED
from tests.e2e.figures import figure
from tests.e2e.operator import FROM, TO, WAIVER, Operator
from tests.lab import add_ons, binaries, like_ubuntu, machine, network, registry, rootfs, service_probe, services
from tests.lab import containerd_releases as releases
from tests.lab.add_ons.images import busybox
from tests.lab.containerd_releases import NEW, OLD
from tests.lab.lab import NODES, Lab
from tests.lab.maintenance import FIRMWARE, booting_again, offer_updates
from tests.lab.spec import Spec
from tests.lab.until import until
from tests.lab.versions import Version
from tests.support.lab_clusters import SOURCE
from tests.support.output import lines_with

pytestmark = pytest.mark.full

CONFIG = "/etc/containerd/config.toml"
DROP_INS = "/etc/systemd/system/containerd.service.d"
LEFTOVERS = "find /usr /etc -name '.upgrade-cp*' -o -name 'upgrade-cp-containerd*'"
FROM_TARBALL = """
cp /usr/bin/{containerd,ctr,containerd-shim-runc-v2} /usr/local/bin/
sed s,/usr/bin/,/usr/local/bin/, /lib/systemd/system/containerd.service >/etc/systemd/system/containerd.service
systemctl daemon-reload && systemctl restart containerd
"""


@contextmanager
def cluster(control_planes, workers, **spec):
    versions = {"version": Version.parse(FROM), "also": (Version.parse(TO),), "source": SOURCE}
    lab = Lab(
        Spec(control_planes=control_planes, workers=workers, load_balancer=control_planes > 1, **versions, **spec)
    )
    with lab.hold("the tests of containerd"):
        lab.up()
        try:
            offer_updates(lab)
            releases.offer_packages(lab)
            with booting_again(lab) as reboots:
                yield lab, reboots
        finally:
            lab.down()


def plan(operator, *flags, code=0):
    file = operator.state.with_name("p.yaml")
    return str(file), operator.run("plan", "-o", str(file), *flags, *WAIVER, *MOUNTED, code=code).stderr


def assert_all_run(lab, version):
    found = {n["metadata"]["name"]: n["status"]["nodeInfo"] for n in lab.api.get(NODES)["items"]}
    for name, info in found.items():
        sys.stdout.write(f"{name}: {info['kubeletVersion']} {info['containerRuntimeVersion']}\n")
        assert info["containerRuntimeVersion"].startswith(f"containerd://{version}")
        assert not lab.run(name, LEFTOVERS).out


def deploy_web(lab):
    """Start the workload `web` of the layout typical, and return its Service's address."""
    registry.push(busybox(lab.cache, like_ubuntu.root_file_system(lab.cache, rootfs.build(lab.cache, 12))))
    text = Path(add_ons.__file__).with_name("workloads.yaml").read_text()
    objects = YAML(typ="safe").load_all(text.replace("busybox:", "registry.k8s.io/library/busybox:"))
    for path, body in zip((DEPLOYMENTS, BUDGETS, SERVICES), objects, strict=False):
        lab.api.must("POST", path, body)
    until("web", 180, lambda: away(lab.api.get(f"{DEPLOYMENTS}/web")))
    return lab.api.get(f"{SERVICES}/web")["spec"]["clusterIP"]


def open_file_limit(lab, when):
    """The soft and the hard limit inside a container."""
    kubectl = "kubectl --kubeconfig /etc/kubernetes/admin.conf"
    limit = lab.run("cp1", f"{kubectl} exec deploy/web -- grep 'open files' /proc/1/limits").out.split()[3:5]
    sys.stdout.write(f"open files in a container, {when}: {limit}\n")
    return limit


def apply_and_probe(operator, file, address):
    """Every node reboots, so the requests come from w1 until the control planes are done, and then from cp1."""

    def probing(node):
        return service_probe.probing(str(network.NAMESPACES / network.namespace(node)), {"web": address})

    def a_worker_has_started():
        nodes = operator.lab.api.get(NODES)["items"]
        cordoned = any(node["spec"].get("unschedulable") for node in nodes if node["metadata"]["name"][0] == "w")
        return "" if cordoned or process.poll() is not None else "no worker is cordoned"

    with ExitStack() as from_worker:
        first = from_worker.enter_context(probing("w1"))
        process = operator.start("apply", file, "--yes")
        until("the control planes", 1800, a_worker_has_started)
        with probing("cp1") as second:
            from_worker.close()
            operator.end(process)
    failures = first["web"].failures + second["web"].failures
    figure("containerd-service-requests", first["web"].sent + second["web"].sent, "requests", "reported")
    figure("containerd-service-failures", len(failures), "requests", "== 0")
    return failures


def test_a_package_there_and_back_without_a_failed_request(tmp_path):
    with cluster(3, 2) as (lab, reboots):
        operator, address = Operator(lab, tmp_path / "state"), deploy_web(lab)
        lab.run("w1", "apt-mark hold containerd")
        limit, config = open_file_limit(lab, "before"), lab.run("w1", f"cat {CONFIG}").out
        failures = []
        for requested, version in (("2.3", NEW), ("1.6", OLD)):
            file, _ = plan(operator, "--containerd", requested)
            operator.run("prepare", file)
            failures += apply_and_probe(operator, file, address)
            assert_all_run(lab, version)
            assert operator.skipped() == []
            assert open_file_limit(lab, f"with {version}") == limit
            assert lab.run("w1", f"cat {CONFIG}").out == config
            assert lines_with(lab.run("w1", "dpkg -l containerd").out, "hi ", version)
        assert reboots.count == {node.name: 2 for node in lab.nodes}
        assert failures == []


@pytest.mark.parametrize("ubuntu", [False, True], ids=["from-1.6", "from-2.2-with-systemd-cgroups"])
def test_a_tarball_from_a_mirror(tmp_path, ubuntu):
    with cluster(1, 1, like_ubuntu=ubuntu) as (lab, _):
        shutil.copytree(releases.tarball(lab.cache, releases.binaries(lab.cache), NEW), lab.place.www / "containerd")
        services.start(lab.place, lab.spec, services.RELEASES)
        url = f"{binaries.MIRROR.partition('/release/')[0]}/containerd/{releases.TARBALL}"
        for node in lab.nodes:
            for name, content in binaries.curl_files(lab.place).items():
                (machine.root(lab.place, node) / name).write_bytes(content)
            lab.run(node.name, f"{FROM_TARBALL}mkdir -p /etc/upgrade-cp; echo '{url}' >/etc/upgrade-cp/containerd")
        operator = Operator(lab, tmp_path / "state")
        assert lines_with(plan(operator, "--containerd", "2.3.7", code=4)[1], "2.3.7", "404")
        operator.run("apply", plan(operator, "--containerd", NEW)[0], "--yes")
        assert_all_run(lab, NEW)
        assert operator.skipped() == []
        assert NEW in lab.run("w1", "/usr/local/bin/containerd-shim-runc-v2 -v").out
        assert "nothing to do" in plan(operator, "--containerd", NEW)[1]


def test_together_with_an_upgrade_and_os_updates(tmp_path):
    with cluster(1, 1) as (lab, reboots):
        operator = Operator(lab, tmp_path / "state")
        assert "--containerd VERSION" in plan(operator, "--os-updates", code=4)[1]
        operator.run("apply", plan(operator, "--to", TO, "--os-updates", "--containerd", "2.3")[0], "--yes")
        assert_all_run(lab, NEW)
        assert {node["status"]["nodeInfo"]["kubeletVersion"] for node in lab.api.get(NODES)["items"]} == {TO}
        assert "1.1" in lab.run("w1", f"dpkg-query -W {FIRMWARE}").out
        targets = json.loads(operator.run("report", "-o", "json").stdout)["targets"]
        drains = [target["name"] for target in targets for work in target["works"] if work["step"] == "drain-node"]
        assert (drains, reboots.count) == (["cp1", "w1"], {"cp1": 1, "w1": 1})


def sabotage(lab, command):
    """On w1, run a command before containerd 2 starts. The trial does not use systemd, so it cannot notice that."""
    line = f'ExecStartPre=/bin/sh -c "containerd --version | grep -q {OLD} || {{ touch /run/reached; {command}; }}"'
    write = f"printf '%s\\n' '[Service]' '{line}' >{DROP_INS}/sabotage.conf"
    lab.run("w1", f"rm -f /run/reached; mkdir -p {DROP_INS}; {write}; systemctl daemon-reload")


def kill_client_at_sabotage(operator, file):
    process = operator.start("apply", file, "--yes")
    operator.lab.run("w1", "until [ -e /run/reached ]; do sleep 0.2; done", limit=300)
    process.kill()
    operator.end(process, -9)


def await_runtime(lab, version, after):
    script = f"systemctl is-active kubelet && ! {LEFTOVERS} | grep . && ctr version | grep -A1 Server | grep {version}"
    until("w1", 150, lambda: "it has not recovered" if lab.run("w1", script, check=False).code else "", every=2)
    sys.stdout.write(f"after {after}, w1 runs containerd {version} and its kubelet\n")


def test_a_node_goes_back_by_itself(tmp_path):
    with cluster(1, 1) as (lab, _):
        operator = Operator(lab, tmp_path / "state")
        file, _ = plan(operator, "--containerd", "2.3")
        # The daemon is healthy, but cannot start containers.
        sabotage(lab, "cat /bin/false >/usr/bin/containerd-shim-runc-v2")
        assert lines_with(operator.run("apply", file, "--yes", code=5).stderr, "went back", OLD, "sandbox")
        await_runtime(lab, OLD, "a broken shim")

        sabotage(lab, "sleep 20")
        kill_client_at_sabotage(operator, file)
        lab.run("w1", "systemctl kill --signal=KILL 'upgrade-cp-????????-*'")
        await_runtime(lab, OLD, "a killed client and action")

        sabotage(lab, "sleep 20")
        kill_client_at_sabotage(operator, file)
        lab.stop("w1")
        await_runtime(lab, OLD, "a power cut")

        # The new binaries have passed their test, and dpkg has replaced config.toml.
        config = lab.run("w1", f"cat {CONFIG}").out
        hook = f"post-invoke=rm /etc/dpkg/dpkg.cfg.d/lab; sed -i 1ibroken {CONFIG}; touch /run/reached; sleep 60"
        lab.run("w1", f"rm {DROP_INS}/sabotage.conf; systemctl daemon-reload; echo '{hook}' >/etc/dpkg/dpkg.cfg.d/lab")
        kill_client_at_sabotage(operator, file)
        lab.stop("w1")
        await_runtime(lab, NEW, "a power cut in dpkg")
        assert lab.run("w1", f"cat {CONFIG}").out == config

        operator.run("apply", file, "--yes")
        assert_all_run(lab, NEW)
        assert lines_with(lab.run("w1", "dpkg -l containerd").out, "ii ", NEW)
        assert lab.run("w1", f"cat {CONFIG}").out == config

        lab.run("w1", "tar --extract --file /var/backups/upgrade-cp-containerd.tar --directory /")
        lab.stop("w1")
        await_runtime(lab, OLD, "restoring the saved files by hand")
