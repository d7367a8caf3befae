"""A node recovers by itself when the installation of containerd fails or is interrupted."""

import sys

import pytest

from tests.e2e.support.containerd import CONFIG, LEFTOVERS, assert_all_run, cluster, plan
from tests.e2e.support.operator import Operator
from tests.lab.containerd_releases import NEW, OLD
from tests.lab.until import until
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "A node recovers by itself when the installation of containerd fails or is interrupted.",
    "nodes": ["1+1"],
    "versions": "v1.36",
}

DROP_INS = "/etc/systemd/system/containerd.service.d"


def sabotage(lab, command):
    """On w1, run a command before containerd 2 starts. The trial does not use systemd, so it cannot notice that."""
    line = f'ExecStartPre=/bin/sh -c "containerd --version | grep -q {OLD} || {{ touch /run/reached; {command}; }}"'
    write = f"printf '%s\\n' '[Service]' '{line}' >{DROP_INS}/sabotage.conf"
    lab.run("w1", f"rm -f /run/reached; mkdir -p {DROP_INS}; {write}; systemctl daemon-reload")


def kill_client_at_sabotage(operator, file):
    process = operator.start("apply", file, "--yes")

    def missing():
        assert process.poll() is None, process.communicate()[1]
        script = "timeout 10 sh -c 'until [ -e /run/reached ]; do sleep 0.2; done'"
        return "it was not reached" if operator.lab.run("w1", script, check=False).code else ""

    until("the sabotage on w1", 1800, missing)
    process.kill()
    operator.end(process, -9)


def await_runtime(lab, version, after):
    script = f"systemctl is-active kubelet && ! {LEFTOVERS} | grep . && ctr version | grep -A1 Server | grep {version}"
    until("w1", 600, lambda: "it has not recovered" if lab.run("w1", script, check=False).code else "", every=2)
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
