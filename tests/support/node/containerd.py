"""A machine on which Debian's real containerd runs. It has no systemd, so a script stands in for systemctl."""

from tests.lab import containerd_releases as releases
from tests.lab import like_ubuntu, rootfs
from tests.lab.lab import Lab
from tests.lab.spec import Spec
from tests.support.node.oci import oci_archive

CONFIG = "/etc/containerd/config.toml"
CRI = 'plugins."io.containerd.grpc.v1.cri"'
UNIT = "/lib/systemd/system/containerd.service"
# Nothing listens there, so no test reaches a registry.
PAUSE = "127.0.0.1:1/pause:1"
SYSTEMCTL = f"""\
#!/bin/sh
case "$*" in
    "show containerd --property=MainPID"*) cat /containerd.pid ;;
    "show containerd --property=FragmentPath"*) echo {UNIT} ;;
    "show containerd --property=LimitNOFILE"*) echo infinity ;;
    "show containerd --property=DropInPaths"*) ls /etc/systemd/system/containerd.service.d/* 2>/dev/null ;;
    "restart containerd")
        [ ! -e /containerd.pid ] || kill -KILL "$(cat /containerd.pid)"
        : >/containerd.log
        setsid /usr/bin/containerd >/containerd.log 2>&1 &
        echo $! >/containerd.pid
        for try in $(seq 600); do sleep 0.1; grep -q 'successfully booted' /containerd.log && exit; done
        cat /containerd.log; exit 1 ;;
    is-active*) exit 3 ;;
    *kubelet) echo "$1" >>/kubelet.calls ;;
esac
"""


def cache():
    return Lab(Spec()).cache


def debian_binaries():
    return rootfs.build(cache(), 12) / "usr/bin"


def binaries(version):
    """The directory with containerd, ctr and the shim of 1.6.20, 2.2.1 or 2.3.8."""
    if version == releases.OLD:
        return debian_binaries()
    return releases.binaries(cache()) if version == releases.NEW else like_ubuntu.containerd(cache())


def restart(machine, version=""):
    """Restart the daemon, optionally as another version."""
    for name in ("containerd", "ctr") if version else ():
        machine.must(f"cp --remove-destination {binaries(version)}/{name} /usr/bin/")
    machine.must("systemctl restart containerd")


def start(machine, settings="", top=""):
    """`settings` continue the section of the CRI plugin, and `top` is outside of any section."""
    machine.program("systemctl", SYSTEMCTL)
    machine.write(CONFIG, f'version = 2\n{top}\n[{CRI}]\nsandbox_image = "{PAUSE}"\n{settings}\n', 0o600)
    machine.must(
        f"cp -n {debian_binaries()}/containerd {debian_binaries()}/ctr /usr/bin/; mkdir -p /var/lib/containerd"
    )
    machine.must("mount -t tmpfs tmpfs /var/lib/containerd && systemctl restart containerd")


def import_pause(machine, socket="/run/containerd/containerd.sock"):
    """An image under the name of the pause image. It has no command, so no container starts."""
    machine.file("/image.tar").write_bytes(oci_archive({"linux/amd64": [{"pause": ""}]}, PAUSE))
    machine.must(f"ctr --address {socket} --namespace k8s.io images import /image.tar")


def fetch_tarball(machine, version=releases.NEW):
    url = f"file://{releases.tarball(cache(), binaries(version), version)}/{releases.TARBALL}"
    machine.write("/etc/upgrade-cp/containerd", url, 0o644)
    done = machine.act("fetch-containerd", version, machine.fact("containerd", version).checksum)
    assert done.code == 0, done.text
