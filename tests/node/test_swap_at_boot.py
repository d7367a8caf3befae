"""Swap that is in /etc/fstab, on a node that may turn it off again at every boot."""

import pytest

from tests.support.checks import findings_of, with_host
from tests.support.sample_facts import sample_facts

ENABLED = "/etc/systemd/system/multi-user.target.wants/swap.service"
CRONTAB = "/var/spool/cron/crontabs/root"


def levels(node, files):
    node.program("systemctl", "#!/bin/sh\ncase $* in *DropInPaths*) echo /kubelet.conf ;; esac\n")
    node.write("/etc/fstab", "/swap.img none swap sw 0 0\n")
    for path, text in files.items():
        node.write(path, f"{text}\n", 0o755 if text.startswith("#!") else 0o644)
    facts = with_host(sample_facts(), "w1", reboot=node.fact("reboot"))
    return [one.level.value for one in findings_of(facts, "survives-reboot", reboots=True) if "swap" in one.message]


@pytest.mark.parametrize(
    ("path", "text"),
    [
        (CRONTAB, "@reboot /sbin/swapoff -a"),
        ("/kubelet.conf", "ExecStartPre=-/sbin/swapoff -a"),
        (ENABLED, "ExecStart=swapoff --all"),
        ("/etc/rc.local", "#!/bin/sh\nswapoff -a"),
    ],
)
def test_swapoff_at_boot_only_warns(bare, path, text):
    assert levels(bare, {path: text}) == ["warn"]


def test_swapoff_that_does_not_run_at_boot_is_no_excuse(bare):
    files = {
        CRONTAB: "# @reboot swapoff -a\n0 3 * * * swapoff -a",
        ENABLED: "ExecStop=/sbin/swapoff -a",
        "/etc/systemd/system/disabled.service": "ExecStart=/sbin/swapoff -a",
        "/etc/rc.local": "swapoff -a",
    }
    assert levels(bare, files) == ["blocker"]
