"""A required webhook has to admit kube-proxy's token, and is itself reached through kube-proxy."""

import pytest

from tests.e2e.support import guard
from tests.e2e.support.clusters import DOWNLOADED_HOP, new_cluster
from tests.e2e.support.disturbed_maintenance import MOUNTED
from tests.e2e.support.operator import Operator, edit, stage
from tests.lab.maintenance import booting_again
from tests.lab.spec import API_PORT, GATEWAY
from tests.lab.until import until

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "A reboot is refused on exactly the nodes that a webhook deadlocks, and the advice recovers them.",
    "nodes": ["1+0", "3+0"],
    "versions": "v1.33",
}

PLAN = ("plan", "--reboot", "always", *MOUNTED, "--waive-until", "2999-12-31")


def give_up_early(document):
    (step,) = [step for step in stage(document, "control-planes")["steps"] if step["do"] == "wait-machine"]
    step.setdefault("with", {}).update(timeoutSeconds=150, maxTimeoutSeconds=150)


def use_load_balancer(lab, name):
    script = f"sed -i 's,server: .*,server: https://{GATEWAY}:{API_PORT},' /etc/kubernetes/kubelet.conf"
    lab.run(name, f"{script} && systemctl restart kubelet")


def no_kube_proxy(lab, name):
    return lab.run(name, "pgrep -x kube-proxy >/dev/null || echo it does not run").out.strip()


@pytest.mark.parametrize(
    ("control_planes", "balanced", "stuck"), [(1, [], ["cp1"]), (3, ["cp1"], ["cp2", "cp3"])], ids=["one", "three"]
)
def test_the_check_predicts_the_deadlock_and_the_advice_ends_it(tmp_path, control_planes, balanced, stuck):
    with new_cluster(f"a webhook at boot {control_planes}", control_planes, 0, **DOWNLOADED_HOP) as lab:
        for name in balanced:
            use_load_balancer(lab, name)
        guard.install(lab)
        operator, plan = Operator(lab, tmp_path / "state"), tmp_path / "p.yaml"
        assert f"webhooks-at-boot: {', '.join(stuck)} would not" in operator.run(*PLAN, code=4).stderr

        plan.write_text(operator.run(*PLAN, "--waive", "webhooks-at-boot=to see the deadlock").stdout)
        edit(plan, give_up_early)
        with booting_again(lab) as reboots:
            error = operator.run("apply", str(plan), "--yes", code=5).stderr.partition("\nerror: ")[2]
            assert list(reboots.count) == [*balanced, stuck[0]]
            assert no_kube_proxy(lab, stuck[0])
            assert guard.NAME in error

            guard.follow(lab, error, "Ignore")
            until("kube-proxy", 240, lambda: no_kube_proxy(lab, stuck[0]), every=2)
            operator.run("apply", str(plan), "--yes")
        assert reboots.count == dict.fromkeys([*balanced, *stuck], 1)
        guard.follow(lab, error, "Fail")
        lab.wait_settled()
