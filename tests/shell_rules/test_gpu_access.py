"""A pod keeps its GPU in a daemon-reload only if systemd's own device rules for its container allow that GPU."""

from pathlib import Path

import pytest

from kubectl_upgrade import node

UID = "0b7e7dcd-4e6f-4a0c-8f0e-1f8e6f1f2a11"
SLICE = f"/kubepods.slice/kubepods-burstable.slice/kubepods-burstable-pod{UID.replace('-', '_')}.slice"
CONTAINERD = f"0::{SLICE}/cri-containerd-4f2a.scope\n"
# as runc sets them for a container without devices
STRICT = "DevicePolicy=strict\nDeviceAllow=/dev/char/1:3 rwm\nDeviceAllow=char-136 rwm\nDeviceAllow=char-* m\n"
FACT = (Path(node.__file__).parent / "facts/gpu-access.sh").read_text().replace("/proc/", "/processes/")


@pytest.mark.parametrize(
    ("cgroup", "device", "rules", "is_revocable"),
    [
        pytest.param(CONTAINERD, "nvidiactl", STRICT, True, id="hook"),
        pytest.param(
            f"5:devices:{SLICE}/crio-4f2a.scope\n1:cpu:{SLICE}/crio-4f2a.scope\n",
            "nvidiactl",
            STRICT,
            True,
            id="cgroup v1",
        ),
        pytest.param(CONTAINERD, "nvidiactl", f"{STRICT}DeviceAllow=/dev/char/195:255 rwm\n", False, id="CDI"),
        pytest.param(CONTAINERD, "nvidiactl", "DevicePolicy=auto\n", False, id="privileged"),
        pytest.param(f"0::/kubepods/burstable/pod{UID}/4f2a\n", "nvidiactl", STRICT, False, id="cgroupfs"),
        pytest.param(CONTAINERD, "null", STRICT, False, id="no GPU"),
    ],
)
def test_systemd_is_asked(shell, cgroup, device, rules, is_revocable):
    shell.write({"/processes/7/cgroup": cgroup, f"/processes/7/root/dev/{device}": "", "/rules": rules})
    shell.programs(systemctl="cat /rules")
    done = shell.run(FACT)
    assert (done.code, done.text) == (0, f"revocable {UID}" if is_revocable else "")


def test_the_fact_fails_without_an_answer(shell):
    shell.write({"/processes/7/cgroup": CONTAINERD, "/processes/7/root/dev/nvidiactl": ""})
    shell.programs(systemctl="exit 1")
    done = shell.run(FACT)
    assert done.code
    assert "cri-containerd-4f2a.scope" in done.text
