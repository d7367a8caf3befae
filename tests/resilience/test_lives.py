"""Difficult sequences of upgrades, aborts and rollbacks. `make lives` finds others, and prints them like this."""

import pytest

from tests.resilience.life import Life, defect_of


@pytest.mark.slow
@pytest.mark.parametrize(
    "life",
    [
        # control planes that still emulate v1.35 must not fall two minors behind the first one at v1.37
        "3+1 v1.35.2; upgrade v1.36.3 two-step; abort; upgrade v1.37.3",
        # the rollback of an upgrade that is aborted at one patch release, and finished at a later one
        (
            "3+1 v1.36.3; upgrade v1.37.1 until=v1.37.1/first-control-plane/cp1/kubeadm-apply; abort; upgrade v1.37.3; "
            "rollback yes"
        ),
        # a rollback to control planes that emulate v1.35 must not leave newer kubelets
        "1+1 v1.35.2; upgrade v1.36.3 two-step; abort; upgrade v1.36.8; rollback yes",
        # a worker that already has the new kubelet still needs kubectl
        "1+2 v1.34.4; upgrade v1.35.4 until=v1.35.4/workers/w1/replace-kubelet; settle",
        # a stopped rollback leaves an older kubeadm
        "1+1 v1.35.4; upgrade v1.37.1; rollback yes until=v1.36.8/workers/w1/prepare-kubelet; settle",
        # a kubelet that is already installed still has to be started
        "1+1 v1.35.4; upgrade v1.36.8 by-kubeadm until=v1.36.8/control-plane-kubelets/cp1/install-kubelet; settle",
        # kubeadm 1.35 removes a flag of the kubelet
        "1+1 v1.34.4; upgrade v1.35.2; rollback yes",
        # a worker joins with a kubelet of the version that is being rolled back
        "1+2 v1.35.4; upgrade v1.36.8; rollback until=v1.35.4/workers/w2/drain-node; join; apply",
        "1+1 v1.36.8; upgrade v1.37.3; rollback yes until=v1.36.8/prepare/w1/fetch-packages; join; take-over",
        # the first hop can be rolled back while the second has changed nothing
        "1+1 v1.34.4; upgrade v1.36.3 until=v1.36.3/backup/cp1/backup-etcd; abort; rollback yes",
        # kubeadm 1.34 removes the runtime's socket from a Node that still runs the older kubelet
        "1+1 v1.33.4; upgrade v1.34.4 by-kubeadm until=v1.34.4/first-control-plane/cp1/kubeadm-apply; settle",
        "1+1 v1.33.4; upgrade v1.34.4 until=v1.34.4/workers/w1/prepare-kubelet; settle",
        # a two-step plan must not wait for add-ons that it upgrades later
        "3+1 v1.34.4; upgrade v1.35.4 two-step; abort; upgrade v1.35.4 two-step",
        # an unreachable worker keeps its fence, so abort has to say how to release it
        (
            "1+1 v1.36.3; upgrade v1.37.1 until=v1.37.1/prepare/cp1/pull-images; "
            "settle [ssh-cut,node=w1,nth=1,seconds=200]"
        ),
        # a setting whose loss is accepted is not expected after the next upgrade
        "1+1 v1.36.3; upgrade v1.37.3; edit audit-log; rollback yes until=v1.36.3/workers/w1/install-kubelet; settle",
        # etcd needs a newer patch release after an unfinished hop
        "3+1 v1.35.4; upgrade v1.37.1 until=v1.36.8/first-control-plane/cp1/kubeadm-apply; settle",
        # kubeadm v1.35 runs again on control planes that emulate v1.34
        "3+1 v1.34.4; upgrade v1.36.3 two-step until=v1.35.4/other-control-planes/cp3/replace-static-pods; settle",
        # what `plan` cannot read while the API is unavailable must not count as missing
        "1+1 v1.34.4; upgrade v1.35.4; rollback yes [api-unreachable,nth=44,seconds=10]",
        # allowed: a reboot starts a kubelet that was only installed
        (
            "1+1 v1.35.4; upgrade v1.37.1 by-kubeadm until=v1.36.8/control-plane-kubelets/cp1/install-kubelet; "
            "abort [node-reboot,node=cp1,nth=7]"
        ),
        # allowed: a fault on one node keeps the next one from installing kubeadm while the run stops
        (
            "3+2 v1.35.2; upgrade v1.36.8 two-step until=v1.36.8/first-control-plane/cp1/kubeadm-preflight "
            "[action-fails,moment=after,nth=31]; settle"
        ),
        # allowed: an aborted hop leaves etcd newer than it was at this version before
        (
            "1+1 v1.35.2; upgrade v1.36.8; rollback yes; "
            "upgrade v1.37.3 by-kubeadm until=v1.37.3/etcd-members/cp3/replace-etcd; settle"
        ),
    ],
)
def test_a_difficult_life_has_no_defect(life: str) -> None:
    assert defect_of(Life.parse(life)) == ""


def test_a_life_is_told_in_one_line() -> None:
    told = "3+1 v1.36.3; upgrade v1.37.3 two-step [client-kill,nth=9] [node-reboot,node=cp1,nth=2]; abort"
    life = Life.parse(told)
    assert str(life) == told
    assert str(life.undisturbed()) == "3+1 v1.36.3; upgrade v1.37.3 two-step; abort"
