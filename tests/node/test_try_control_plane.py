"""The trial of a control plane on a node that cannot make it. Real trials are in tests/e2e/test_trial.py."""

from tests.support import golden
from tests.support.node.machine import KEEP


def test_only_a_rollback_needs_its_trial(bare):
    """The node has no container runtime."""
    bare.must("rm -f $(which -a ctr)")
    upgrade = bare.act("try-control-plane", "v1.37.3")
    assert (upgrade.code, "Not tried: " in upgrade.text, "ctr is" in upgrade.text) == (0, True, True), upgrade.text
    rollback = bare.act("try-control-plane", "v1.31.14", "1a2b3c4d-v1.32.13")
    assert rollback.code == 1
    assert "v1.31.14 cannot be tried on today's data: images" in rollback.text
    assert "--no-trial" in rollback.text


def test_the_private_disk_keeps_its_space_reserved(bare):
    """Otherwise the copy would lose writes when something else fills the node's disk."""
    bare.write(
        "/mount.sh",
        f"""UPGRADE_CP_KEEP={KEEP}; . /srv/lib/private-disk.sh
        mkdir -p {KEEP} && mount -t tmpfs tmpfs {KEEP} && mount_private_disk 64 /trial && df -k --output=used {KEEP}""",
    )
    assert int(bare.must("unshare --mount sh /mount.sh").split()[-1]) >= 56 * 1024


def test_a_forecast_whose_copy_fails_does_not_stop_the_upgrade(bare):
    """The node has a container runtime and no etcd."""
    bare.write("/var/lib/kubelet/config.yaml", "containerRuntimeEndpoint: unix:///run/containerd/containerd.sock\n")
    for name in ("ctr", "sleep"):
        bare.program(name, "#!/bin/sh\n")
    bare.write("/etc/kubernetes/manifests/etcd.yaml", "")
    trial, forecast = (bare.act(action, "v1.37.3") for action in ("try-control-plane", "forecast-drains"))
    assert (trial.code, forecast.code) == (1, 0), forecast.text
    assert "Failed: " in forecast.text
    golden.check(forecast.text.splitlines()[-1], "Not tried: ")
