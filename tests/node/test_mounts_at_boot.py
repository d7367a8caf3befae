"""What the next boot mounts: a real file system, findmnt and systemd's generator, with a stand-in for systemctl."""

import pytest

pytestmark = pytest.mark.root

UUID, OTHER_UUID = "5d1f0c52-7a43-4c0e-9b1e-0d6c1f3a7e21", "0b9a6c7e-1111-4c0e-9b1e-0d6c1f3a7e21"
ENTRY = f"UUID={UUID} /var/lib/etcd ext4 defaults 0 2"
NOAUTO = ENTRY.replace("defaults", "noatime,noauto")
MANUAL = "UnitFileState= SourcePath=/proc/self/mountinfo"
GENERATED = "UnitFileState=generated SourcePath=/etc/fstab"
AT_BOOT = "RequiredBy=local-fs.target"
CASES = {
    "fstab": (ENTRY, f"{GENERATED} {AT_BOOT}", True),
    "fstab, not yet reloaded": (ENTRY, MANUAL, True),
    "by label": ("LABEL=upgrade-cp-test /var/lib/etcd/ ext4 nofail 0 2", MANUAL, True),
    "by device": ("DEVICE /var/lib/etcd ext4 defaults 0 2", MANUAL, True),
    "bind mount": ("/data/etcd /var/lib/etcd none bind 0 0", MANUAL, True),
    "automount": (NOAUTO.replace("noatime", "x-systemd.automount"), f"{GENERATED} TriggeredBy=a.automount", True),
    "noauto, but the kubelet requires it": (NOAUTO, f"{GENERATED} RequiredBy=kubelet.service", True),
    "enabled unit": ("", "UnitFileState=enabled WantedBy=local-fs.target", True),
    "another generator": ("", "UnitFileState=generated SourcePath=/etc/zfs/list WantedBy=local-fs.target", True),
    "manual": ("", MANUAL, False),
    "noauto": (NOAUTO, GENERATED, False),
    "noauto, with a mount below it": (NOAUTO, f"{GENERATED} RequiredBy=var-lib-etcd-a.mount", False),
    "removed from fstab, not yet reloaded": (f"# {ENTRY}", f"{GENERATED} {AT_BOOT}", False),
    "another disk": (ENTRY.replace(UUID, OTHER_UUID), f"{GENERATED} {AT_BOOT}", False),
    "missing device": ("/dev/gone /var/lib/etcd ext4 nofail 0 2", f"{GENERATED} WantedBy=local-fs.target", False),
    "disabled unit": ("", "UnitFileState=disabled", False),
    "masked unit": (ENTRY, f"UnitFileState=masked {AT_BOOT}", False),
    "systemd-mount": ("", f"UnitFileState=transient {AT_BOOT}", False),
}


def test_a_disk_counts_only_if_the_next_boot_mounts_it(bare):
    bare.program("systemctl", "#!/bin/sh\ncase $* in */var/lib/etcd) cat /unit ;; esac\n")
    bare.must(f"truncate -s 4M /disk && mkfs.ext4 -q -U {UUID} -L upgrade-cp-test /disk")
    bare.must("mkdir -p /var/lib/etcd && mount -o loop /disk /var/lib/etcd")
    device = bare.must("findmnt --noheadings --output SOURCE /var/lib/etcd").strip()
    is_mounted = {}
    for name, (fstab, unit, _) in CASES.items():
        bare.write("/etc/fstab", fstab.replace("DEVICE", device) + "\n")
        bare.write("/unit", "\n".join(("Id=var-lib-etcd.mount", "Where=/var/lib/etcd", *unit.split(), "")))
        is_mounted[name] = "/var/lib/etcd" not in bare.fact("reboot").by_hand
    assert is_mounted == {name: expected for name, (_, _, expected) in CASES.items()}


def test_only_a_required_disk_that_is_gone_stops_the_boot(bare):
    bare.must("truncate -s 4M /disk && mkfs.ext4 -q /disk && cp /disk /spare && mkdir -p /srv/data")
    bare.must("mount -o loop /disk /srv/data")
    gone = f"UUID={OTHER_UUID}"
    fstab = f"""
        {gone} /srv/old\\040disk ext4 defaults 0 2
        /dev/gone /srv/device xfs noatime 0 0
        /gone.img /srv/image ext4 loop 0 0
        /spare /srv/spare ext4 loop 0 0
        /disk /srv/data ext4 loop 0 0
        {gone} / ext4 defaults 0 1
        {gone} /srv/optional ext4 nofail 0 2
        {gone} /srv/on-demand ext4 x-systemd.automount 0 2
        {gone} /srv/iscsi ext4 _netdev 0 2
        # {gone} /srv/comment ext4 defaults 0 2
        /dev/sr0 /media/cdrom udf,iso9660 user,noauto 0 0
        /dev/gone none swap sw 0 0
        /not/yet /srv/bound none bind 0 0
        /mnt/disk* /srv/pool fuse.mergerfs defaults 0 0
        //files/share /srv/share cifs password=secret 0 0
        tmpfs /srv/scratch tmpfs defaults 0 0
    """
    bare.write("/etc/fstab", fstab)
    reboot = bare.fact("reboot")
    assert set(reboot.missing_disks) == {
        f"/dev/disk/by-uuid/{OTHER_UUID} for /srv/old disk",
        "/dev/gone for /srv/device",
        "/gone.img for /srv/image",
    }
    assert reboot.unmounted == ("/srv/spare",)
    assert not bare.must("find /run -name 'upgrade-cp-fstab*'")
