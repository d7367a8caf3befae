"""A run of reboots meets a required webhook, a broken flannel, and a node that can no longer pull images."""

import pytest

from tests.e2e.support import guard
from tests.e2e.support.clusters import new_cluster
from tests.e2e.support.disturbed_maintenance import MOUNTED
from tests.e2e.support.operator import WAIVER, Operator
from tests.lab.maintenance import booting_again
from tests.lab.until import until
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "Nothing is drained while new pods have no network, and a node that can no longer pull stays cordoned.",
    "nodes": ["1+2"],
    "versions": "v1.36",
    "has": ["containerd 2", "flannel"],
}

FLANNEL = "/apis/apps/v1/namespaces/kube-flannel/daemonsets/kube-flannel-ds"
MIRROR = "/etc/containerd/certs.d/registry.k8s.io/hosts.toml"


def restart_flannel(lab, args, ready):
    template = {"spec": {"containers": [{"name": "kube-flannel", "args": args}]}}
    spec = {"template": template, "updateStrategy": {"rollingUpdate": {"maxUnavailable": "100%"}}}
    lab.api.must("PATCH", FLANNEL, {"spec": spec}, "application/strategic-merge-patch+json")
    generation = lab.api.get(FLANNEL)["metadata"]["generation"]
    wanted = {"observedGeneration": generation, "updatedNumberScheduled": len(lab.nodes), "numberReady": ready}

    def differs():
        status = lab.api.get(FLANNEL)["status"]
        return "" if wanted.items() <= status.items() else str(status)

    until("flannel's rollout", 240, differs, every=2)


def break_flannel(lab):
    """flanneld crash-loops, so nothing restores its rules after a firewall's reload. Returns its correct arguments."""
    args = lab.api.get(FLANNEL)["spec"]["template"]["spec"]["containers"][0]["args"]
    restart_flannel(lab, [*args, "--iface=missing0"], ready=0)
    for name in ("w1", "w2"):
        lab.run(name, "iptables -F FLANNEL-FWD; iptables -P FORWARD DROP")
    return args


def hook_that_breaks_pulls(lab, directory):
    """After its drain, w2 expects TLS from the lab's registry."""
    directory.mkdir(mode=0o700)
    hook = directory / "after-drain"
    command = f"ssh -F {lab.ssh_config} w2 sudo sed -i s,http:,https:, {MIRROR}"
    hook.write_text(f'#!/bin/sh\n[ "$UPGRADE_CP_NODE" != w2 ] || {command}\n')
    hook.chmod(0o700)
    return "--hooks", str(directory)


def cordoned(lab):
    return [
        one["metadata"]["name"] for one in lab.api.get("/api/v1/nodes")["items"] if one["spec"].get("unschedulable")
    ]


def test_each_refusal_leads_to_a_finished_run(tmp_path):
    with new_cluster("a broken network", 1, 2, layout="typical", like_ubuntu=True, workloads=False) as lab:
        operator, hooks = Operator(lab, tmp_path / "state"), hook_that_breaks_pulls(lab, tmp_path / "hooks")
        plan = ("plan", "--reboot", "always", *WAIVER, *MOUNTED, *hooks)
        apply = ("apply", str(tmp_path / "p.yaml"), "--yes", *hooks)
        guard.install(lab)
        guard.follow(lab, operator.run(*plan, code=4).stderr, "Ignore")

        args = break_flannel(lab)
        planned = operator.run(*plan)
        assert lines_with(planned.stderr, "network-pods", "kube-flannel-ds", "3 of 3")
        (tmp_path / "p.yaml").write_text(planned.stdout)
        with booting_again(lab) as reboots:
            refused = operator.run(*apply, "--verbose", code=4).stderr
            assert lines_with(refused, "w1", "kube-flannel-ds", "cannot reach the Service")
            assert not lines_with(refused, "cordon and drain")
            assert (cordoned(lab), dict(reboots.count)) == ([], {})

            restart_flannel(lab, args, ready=len(lab.nodes))
            lab.wait_settled()
            assert lines_with(operator.run(*apply, code=5).stderr, "w2 can no longer pull", "w1")
            assert cordoned(lab) == ["w2"]

            lab.run("w2", f"sed -i s,https:,http:, {MIRROR}")
            operator.run(*apply)
        assert reboots.count == {"cp1": 1, "w1": 1, "w2": 1}
        assert (cordoned(lab), operator.skipped()) == ([], [])
