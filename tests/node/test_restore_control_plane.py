"""Restoring a control plane from a backup: what stops it before anything changes."""

import pytest

from tests.node.manifests import manifest
from tests.support.node.etcd_backup import URL, etcd, node
from tests.support.node.machine import KEEP, Machine
from tests.support.output import lines_with

__all__ = ["etcd", "node"]  # fixtures

BACKUP = "0123abcd-v1.37.3"
FOLDER = f"/var/backups/upgrade-cp/{BACKUP}"
MANIFESTS = "/etc/kubernetes/manifests"
PADDING = "#\n" * 3000
EXTRACT = (
    f"set -u; UPGRADE_CP_KEEP={KEEP}; lib=/srv/lib; . $lib/action.sh; include backup-files; "
    f"extract_control_plane {BACKUP} ''"
)
COMPONENTS = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")


def write_manifests(machine: Machine, folder: str, version: str, etcd_tag: str) -> None:
    for name in COMPONENTS:
        tag = etcd_tag if name == "etcd" else version
        machine.write(
            f"{folder}/{name}.yaml",
            manifest(name, f"--advertise-client-urls={URL}", image=f"k8s/{name}:{tag}") + PADDING,
        )


@pytest.fixture
def restorable(etcd: Machine) -> Machine:
    """A control plane at v1.37.3 with a backup of v1.36.3."""
    write_manifests(etcd, f"/saved{MANIFESTS}", "v1.36.3", "3.6.8-0")
    write_manifests(etcd, MANIFESTS, "v1.37.3", "3.7.0-0")
    etcd.write("/says", '[{"Status":{"storageVersion":"3.6.0"}}]')
    etcd.program("systemctl", '#!/bin/sh\n[ "$1" = show ] || echo "$*" >>/stopped\n')
    etcd.must(
        f"mkdir -p {FOLDER} && cd {FOLDER} && tar -cf kubernetes.tar -C /saved etc && sha256sum *.tar >SHA256SUMS"
    )
    return etcd


def assert_unchanged(machine: Machine) -> None:
    assert machine.must(f"ls -A {MANIFESTS}").split() == [f"{name}.yaml" for name in COMPONENTS]
    assert machine.must(f"grep -ho 'image: .*' {MANIFESTS}/*").count("v1.37.3") == len(COMPONENTS) - 1
    assert not machine.file("/stopped").exists()


def test_a_full_disk_leaves_every_manifest_as_it_was(restorable: Machine) -> None:
    restorable.must(
        f"cp -a {MANIFESTS} /aside && mount -t tmpfs -o size=48k tmpfs {MANIFESTS} && cp -a /aside/* {MANIFESTS}"
    )
    done = restorable.act("restore-manifests", BACKUP, "v1.36.3", "etcd=3.6.11-0")
    assert done.code == 1
    assert lines_with(done.text, "cannot write", "nothing was changed"), done.text
    assert_unchanged(restorable)


def test_no_etcd_is_started_that_cannot_read_its_data(restorable: Machine) -> None:
    """After a reboot etcd answers later."""
    restorable.write("/later", '[{"Status":{"storageVersion":"3.7.0"}}]')
    restorable.write("/on-sleep", "mv /later /says")
    restorable.must("rm /says")
    done = restorable.act("restore-manifests", BACKUP, "v1.36.3")
    assert done.code == 1
    assert "waiting for etcd" in done.text
    assert "Failed: etcd 3.6 cannot read what 3.7 has stored; nothing was changed" in done.text
    assert_unchanged(restorable)


@pytest.mark.parametrize(
    ("saved", "today", "message"),
    [
        ("stacked", "https://a", "this node's etcd member was removed after the backup"),
        ("https://a", "stacked", "an etcd member was added to this node after the backup"),
        ("https://a,https://b", "https://a,https://c", "uses etcd endpoints that the running one does not: https://b"),
        ("https://a,https://b", "https://c,https://b,https://a", ""),
    ],
)
def test_the_restored_api_server_must_use_todays_etcd(
    restorable: Machine, saved: str, today: str, message: str
) -> None:
    for directory, servers in ((f"/saved{MANIFESTS}", saved), (MANIFESTS, today)):
        if servers != "stacked":
            restorable.must(f"rm {directory}/etcd.yaml")
            restorable.write(
                f"{directory}/kube-apiserver.yaml", manifest("kube-apiserver", f"--etcd-servers={servers}")
            )
    restorable.must(f"cd {FOLDER} && tar -cf kubernetes.tar -C /saved etc && sha256sum *.tar >SHA256SUMS")
    done = restorable.run(EXTRACT)
    assert (done.code, message in done.text) == (1 if message else 0, True), done.text


def test_with_selinux_restored_files_get_the_labels_of_todays(restorable: Machine) -> None:
    """chcon is a stand-in."""
    restorable.program("chcon", '#!/bin/sh\necho "$@"\n')
    assert restorable.must(EXTRACT) == ""
    restorable.write("/sys/fs/selinux/enforce", "1")
    restorable.must(f"rm {MANIFESTS}/kube-scheduler.yaml")
    calls = restorable.must(EXTRACT).splitlines()
    assert f"--reference={MANIFESTS}/etcd.yaml {KEEP}/before{MANIFESTS}/etcd.yaml" in calls
    assert f"--reference={MANIFESTS} {KEEP}/before{MANIFESTS}/kube-scheduler.yaml" in calls
