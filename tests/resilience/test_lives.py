"""Lives of clusters that have shown a defect once. `make lives` finds further ones, and prints them like this."""

import pytest

from tests.resilience.life import Life, defect_of


@pytest.mark.slow
@pytest.mark.parametrize(
    "life",
    [
        # control planes that still emulate v1.35 would have been two minors behind the first one at v1.37
        "3+1 v1.35.2; upgrade v1.36.3 two-step; abort; upgrade v1.37.3",
        # an upgrade was given up at one patch and finished at a later one: its last run found several versions
        (
            "3+1 v1.36.3; upgrade v1.37.1 until=v1.37.1/first-control-plane/cp1/kubeadm-apply; abort; upgrade v1.37.3; "
            "rollback yes"
        ),
        # the last run found control planes that emulated v1.35: kubelets would have been newer than them
        "1+1 v1.35.2; upgrade v1.36.3 two-step; abort; upgrade v1.36.8; rollback yes",
        # nobody brought kubectl to a worker whose kubelet was there already
        "1+2 v1.34.4; upgrade v1.35.4 until=v1.35.4/workers/w1/replace-kubelet; settle",
        # a rollback that was stopped had left an earlier kubeadm
        "1+1 v1.35.4; upgrade v1.37.1; rollback yes until=v1.36.8/workers/w1/prepare-kubelet; settle",
        # nothing started a kubelet that was installed already
        "1+1 v1.35.4; upgrade v1.36.8 by-kubeadm until=v1.36.8/control-plane-kubelets/cp1/install-kubelet; settle",
        # kubeadm 1.35 had taken a flag away
        "1+1 v1.34.4; upgrade v1.35.2; rollback yes",
        # a worker had joined with a kubelet of the version that was rolled back
        "1+2 v1.35.4; upgrade v1.36.8; rollback until=v1.35.4/workers/w2/drain-node; join; apply",
        "1+1 v1.36.8; upgrade v1.37.3; rollback yes until=v1.36.8/prepare/w1/fetch-packages; join; take-over",
        # the second hop had changed nothing yet, and nobody could undo the first one
        "1+1 v1.34.4; upgrade v1.36.3 until=v1.36.3/backup/cp1/backup-etcd; abort; rollback yes",
        # kubeadm 1.34 had taken the runtime's socket off a Node whose kubelet was still the earlier one
        "1+1 v1.33.4; upgrade v1.34.4 by-kubeadm until=v1.34.4/first-control-plane/cp1/kubeadm-apply; settle",
        "1+1 v1.33.4; upgrade v1.34.4 until=v1.34.4/workers/w1/prepare-kubelet; settle",
        # a plan in two steps waited for add-ons that were to follow later, and was refused
        "3+1 v1.34.4; upgrade v1.35.4 two-step; abort; upgrade v1.35.4 two-step",
        # a worker that did not answer kept the fence, and abort did not say how to free it
        (
            "1+1 v1.36.3; upgrade v1.37.1 until=v1.37.1/prepare/cp1/pull-images; "
            "settle [ssh-cut,node=w1,nth=1,seconds=200]"
        ),
        # a setting whose loss was accepted was missed after the next upgrade
        "1+1 v1.36.3; upgrade v1.37.3; edit audit-log; rollback yes until=v1.36.3/workers/w1/install-kubelet; settle",
        # the plan could not bring etcd members to a later patch after a hop that was begun
        "3+1 v1.35.4; upgrade v1.37.1 until=v1.36.8/first-control-plane/cp1/kubeadm-apply; settle",
        # a check overlooked that control planes which behave as v1.34 meet the kubeadm of v1.35 once more
        "3+1 v1.34.4; upgrade v1.36.3 two-step until=v1.35.4/other-control-planes/cp3/replace-static-pods; settle",
        # the API was away for a moment, and the plan took what it could not read for missing
        "1+1 v1.34.4; upgrade v1.35.4; rollback yes [api-unreachable,nth=44,seconds=10]",
        # not a defect: a reboot starts a kubelet that was installed only
        (
            "1+1 v1.35.4; upgrade v1.37.1 by-kubeadm until=v1.36.8/control-plane-kubelets/cp1/install-kubelet; "
            "abort [node-reboot,node=cp1,nth=7]"
        ),
        # not a defect: a hop that was given up had brought etcd further than this version had it before
        (
            "1+1 v1.35.2; upgrade v1.36.8; rollback yes; "
            "upgrade v1.37.3 by-kubeadm until=v1.37.3/etcd-members/cp3/replace-etcd; settle"
        ),
    ],
)
def test_a_life_that_once_showed_a_defect_is_fine(life: str) -> None:
    assert defect_of(Life.parse(life)) == ""


def test_a_life_is_told_in_one_line() -> None:
    told = "3+1 v1.36.3; upgrade v1.37.3 two-step [client-kill,nth=9] [node-reboot,node=cp1,nth=2]; abort"
    life = Life.parse(told)
    assert str(life) == told
    assert str(life.undisturbed()) == "3+1 v1.36.3; upgrade v1.37.3 two-step; abort"
