"""Missing binaries, their access to files, and mounts with noexec."""

from dataclasses import replace

import pytest

from kubectl_upgrade.model.host.packages import Packages
from kubectl_upgrade.model.host.system import DeniedAccess
from tests.support import golden
from tests.support.checks import findings_of, host_of, results_of, with_host, with_system
from tests.support.sample_facts import sample_facts


@pytest.mark.parametrize(
    ("node", "missing", "expected"),
    [
        ("cp1", (), []),
        ("cp1", ("tar", "cmp", "cpio"), ["blocker cp1: not installed: cmp, tar"]),
        ("cp1", ("mkfs.ext4", "ctr", "gzip"), []),
        ("w1", ("tar", "cmp", "mkfs.ext4"), ["blocker w1: not installed: cmp"]),
    ],
)
def test_only_binaries_that_the_node_needs_are_reported(
    node: str, missing: tuple[str, ...], expected: list[str]
) -> None:
    assert results_of(with_system(sample_facts(), node, missing_binaries=missing), "required-binaries") == expected


def test_a_node_with_rpm_needs_cpio() -> None:
    facts = with_system(sample_facts(), "w1", missing_binaries=("cpio", "cmp"))
    packages = host_of(facts, "w1").packages
    assert isinstance(packages, Packages)
    (finding,) = findings_of(with_host(facts, "w1", packages=replace(packages, family="dnf")), "required-binaries")
    assert finding.fix == "install cpio, diffutils"


def test_noexec_blocks_a_change_of_version() -> None:
    assert results_of(sample_facts(), "noexec-mount") == []
    facts = with_system(sample_facts(), "w1", noexec_mount="/var")
    golden.check(results_of(facts, "noexec-mount"), "blocker", "w1", "/var")
    assert results_of(facts, "noexec-mount", same_version=True) == []
    golden.check(results_of(facts, "noexec-mount", same_version=True, containerd="2.3.8"), "blocker", "containerd")


@pytest.mark.parametrize("confinement", ["apparmor", "selinux", "unknown"])
def test_a_binary_that_cannot_read_certificates_is_a_blocker(confinement):
    assert findings_of(sample_facts(), "file-access") == []
    denied = tuple(DeniedAccess("curl", path, confinement) for path in ("/etc/kubernetes/pki", "/run"))
    (finding,) = findings_of(with_system(sample_facts(), "cp1", denied=denied), "file-access")
    assert (finding.level.value, finding.node) == ("blocker", "cp1")
    golden.check([finding.message, finding.fix], "/etc/kubernetes/pki")


@pytest.mark.parametrize(
    ("family", "path", "blockers"),
    [("apt", "/var/lib/upgrade-cp", 0), ("binary", "/var/lib/upgrade-cp", 1), ("apt", "/dev/fd", 1)],
)
def test_a_worker_is_blocked_only_by_paths_that_it_uses(family, path, blockers):
    facts = with_system(sample_facts(), "w1", denied=(DeniedAccess("curl", path, "apparmor"),))
    facts = with_host(facts, "w1", packages=replace(host_of(facts, "w1").packages, family=family))
    assert len(findings_of(facts, "file-access")) == blockers
