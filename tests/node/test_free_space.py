"""Free disk space ends at the kubelet's eviction threshold."""

import re

import pytest

from kubectl_upgrade.model.names import REPAIR_RUN_SUFFIX
from kubectl_upgrade.model.run.tagged_lines import Tag
from tests.support import golden
from tests.support.checks import findings_of, with_host
from tests.support.node.disks import CAPACITY_MIB, THRESHOLD_MIB, set_free_mib, set_unused_images
from tests.support.node.etcd_backup import etcd, node, says
from tests.support.node.machine import KEEP
from tests.support.sample_facts import sample_facts

__all__ = ["etcd", "node"]
FIRST_WRITE = f"require_free_space {KEEP} {16 << 20} 'to download'"


def write(machine, mib, keep=KEEP):
    """Ask twice for that much space. Returns the exit code and the warnings."""
    require = f"require_free_space {keep} {mib << 20} 'to download'"
    done = machine.run(
        f"UPGRADE_CP_KEEP={keep} lib=/srv/lib; . $lib/action.sh; include require-space; {require} && {require}"
    )
    return done.code, list(Tag.WARNING.texts(done.text.splitlines()))


@pytest.mark.parametrize(
    ("separate", "expected"),
    [
        ("/mnt", [(6144, 500), (6144, 500), (6144, 500)]),
        ("/var/lib/containerd", [(4096, 0), (6144, 500), (4096, 0)]),
        ("/var/backups", [(6144, 500), (6144, 500), (0, 0)]),
    ],
)
def test_each_file_system_has_its_own_threshold(node, separate, expected):
    set_free_mib(node, 7000, separate)
    set_unused_images(node, 500)
    downloads, _, images, _, backups = node.fact("system").free_space
    assert [(one.threshold_mib, one.unused_images_mib) for one in (downloads, images, backups)] == expected


def test_nodefs_is_where_the_kubelets_directory_is(node):
    node.write("/var/lib/kubelet/config.yaml", "evictionHard: {nodefs.available: 1Gi}")
    set_free_mib(node, 1100, "/data")
    assert write(node, 100) == (1, [])
    node.write("/var/lib/kubelet/kubeadm-flags.env", "KUBELET_KUBEADM_ARGS=--root-dir=/data/kubelet\n")
    assert write(node, 100) == (0, [])


def test_a_write_is_refused_only_if_deleting_unused_images_is_not_enough(node):
    set_free_mib(node, THRESHOLD_MIB + 150)
    set_unused_images(node, 500)
    assert write(node, 150) == (0, [])
    code, (warning,) = write(node, 650)
    assert code == 0
    golden.check(warning, "500 MiB", "DiskPressure")
    assert write(node, 651) == (1, [])
    node.write(f"{KEEP}/prepared-images-v1.35.4-none", "corp.example/unused:1\n")
    assert write(node, 151) == (1, [])


def test_a_repair_only_needs_the_bytes_to_fit(node):
    set_free_mib(node, 1000)
    code, (warning,) = write(node, 1000, KEEP + REPAIR_RUN_SUFFIX)
    assert (code, "may evict pods" in warning) == (0, True)
    assert write(node, 1001, KEEP + REPAIR_RUN_SUFFIX) == (1, [])


def test_a_rollback_only_warns_in_its_download_and_afterwards(machine):
    set_free_mib(machine, 1000)
    assert machine.act("apt-fetch-packages", "1.34.4", "v1.34", "back").code == 0
    code, (warning,) = write(machine, 100)
    assert (code, "may evict pods" in warning) == (0, True)
    upgrade = machine.act("apt-fetch-packages", "1.35.4", "v1.35")
    assert (upgrade.code, "eviction threshold" in upgrade.text) == (1, True), upgrade.text


def test_a_backup_does_not_cause_evictions(etcd):
    says(etcd, size=2 << 30)
    set_free_mib(etcd, THRESHOLD_MIB + 150)
    refused = etcd.act("backup-etcd", "v1.34.4", "1a2b3c4d", "all")
    assert (refused.code, etcd.must("ls /var/backups/upgrade-cp")) == (1, "")
    golden.check_lines(refused.text, "Failed: ", "eviction threshold")
    set_free_mib(etcd, THRESHOLD_MIB + 2200)
    saved = etcd.act("backup-etcd", "v1.34.4", "1a2b3c4d", "all")
    assert (saved.code, "threshold" in saved.text) == (0, False), saved.text


def test_a_backup_knows_the_kubelets_flags_although_systemd_refuses_other_pid_namespaces(etcd):
    flags = "--config=/var/lib/kubelet/config.yaml --eviction-hard=nodefs.available<1%,imagefs.available<1%"
    etcd.write("/kubelet.service", f"[Service]\nExecStart=/usr/bin/kubelet {flags}\n")
    # /proc is that of the outer namespace, so it has another number for this process.
    etcd.program(
        "systemctl",
        """#!/bin/sh
        read -r pid _ </proc/self/stat
        [ "$pid" = $$ ] || { echo 'Failed to connect to bus: No data available' >&2; exit 1; }
        case "$*" in
            'show kubelet') echo FragmentPath=/kubelet.service ;;
            *FragmentPath*) echo /kubelet.service ;;
        esac
        """,
    )
    says(etcd, size=2 << 30)
    set_free_mib(etcd, THRESHOLD_MIB + 150)
    saved = etcd.act("backup-etcd", "v1.34.4", "1a2b3c4d", "all")
    assert (saved.code, "threshold" in saved.text) == (0, False), saved.text


@pytest.mark.parametrize(("setting", "percent"), [("", 16), ("imageGCHighThresholdPercent: 70", 31)])
def test_uploads_stop_where_the_kubelet_starts_to_delete_images(node, setting, percent):
    node.write("/var/lib/kubelet/config.yaml", setting)
    set_unused_images(node, 3000)
    set_free_mib(node, CAPACITY_MIB * percent // 100 + 101)
    assert write(node, 150) == (0, [])
    node.write(f"{KEEP}/upload-list", "")
    assert (write(node, 100), write(node, 150)) == ((0, []), (1, []))
    assert node.fact("system").free_space[0].collection_mib == CAPACITY_MIB * percent // 100
    node.write(f"{KEEP}/rollback", "")
    code, warnings = write(node, 150)
    assert (code, len(warnings)) == (0, 1)


@pytest.mark.parametrize(("endpoint", "expected"), [("containerd", (107, 220)), ("crio", (27, 110))])
def test_sizes_are_those_of_the_nodes_own_images(node, endpoint, expected):
    node.write("/var/lib/kubelet/config.yaml", f"containerRuntimeEndpoint: unix:///run/{endpoint}.sock")
    set_unused_images(node, 1, {"k8s.example/kube-apiserver:v1.34.4": 27, "k8s.example/kube-proxy:v1.34.4": 110})
    system = node.fact("system")
    assert (system.write_mib["kube-apiserver"], system.write_mib["kube-proxy"]) == expected
    assert set(system.images) == {"kube-apiserver:v1.34.4", "kube-proxy:v1.34.4"}


def test_downloaded_packages_need_no_more_space(node):
    assert "packages" in node.fact("system").write_mib
    node.write("/var/lib/upgrade-cp/keep-0000/kubeadm", "")
    assert "packages" not in node.fact("system").write_mib


def test_a_worker_that_the_checks_did_not_sample_is_asked_for_its_whole_budget(node):
    node.must("rm -f /etc/kubernetes/manifests/kube-apiserver.yaml")
    node.program("kubelet", "#!/bin/sh\n" + "#" * (60 << 20))
    set_unused_images(node, 0)
    set_free_mib(node, THRESHOLD_MIB)
    refused = node.run(f"UPGRADE_CP_KEEP={KEEP} lib=/srv/lib; . $lib/action.sh; include require-space; {FIRST_WRITE}")
    advised = int(re.findall(r"(\d+) MiB", Tag.FAILED.texts(refused.text.splitlines())[0])[-1])
    set_free_mib(node, THRESHOLD_MIB + advised)
    system = node.fact("system")
    assert system.write_mib["packages"] >= 200
    assert not findings_of(with_host(sample_facts(), "w1", system=system), "disk-room")
