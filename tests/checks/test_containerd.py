"""The checks for containerd, and the advice for cgroup v1."""

from dataclasses import replace

import pytest

from kubectl_upgrade.checks.base import Level
from kubectl_upgrade.checks.nodes.cgroup_advice import cgroup_advice
from kubectl_upgrade.model.host.containerd import Containerd, ContainerdRelease, RemovedSetting
from kubectl_upgrade.model.host.system import CgroupV1
from kubectl_upgrade.planner.options import Maintenance, Options
from kubectl_upgrade.planner.selection.containerd import with_containerd_release
from tests.support import golden
from tests.support.checks import findings_of, with_host
from tests.support.sample_facts import sample_facts

TARBALL = Containerd(version="1.7.24")
PACKAGE = replace(TARBALL, package="containerd", installed="1.7.24", offered=("2.3.10", "2.3.9", "1.7.24"))


def running(labels=(), version="1.7.24", **found):
    facts = sample_facts()
    nodes = (replace(node, runtime=f"containerd://{version}", labels=dict(labels)) for node in facts.nodes)
    facts = replace(facts, nodes=tuple(nodes))
    for name, one in found.items():
        facts = with_host(facts, name, containerd=one)
    return facts


@pytest.mark.parametrize(
    ("found", "wanted", "name"),
    [
        pytest.param(PACKAGE, "2.3.1", "2.3.10", id="other-patches"),
        pytest.param(replace(PACKAGE, offered=()), "2.3.8", "prepare", id="no-lists"),
        pytest.param(TARBALL, "2.3", "2.3.PATCH", id="tarball-of-a-minor"),
        pytest.param(replace(TARBALL, download_error="404"), "2.3.8", "containerdUrl", id="no-tarball"),
        pytest.param(replace(TARBALL, obstacles=("/usr/bin is read-only",)), "2.3.8", "/usr/bin", id="read-only"),
        pytest.param(Containerd(version="none"), "2.3.8", "containerd.service", id="no-service"),
    ],
)
def test_a_source_without_the_version(found, wanted, name):
    golden.check(findings_of(running(cp1=found), "containerd-offered", containerd=wanted), "cp1", name)


@pytest.mark.parametrize(
    ("versions", "chosen"), [(PACKAGE.offered, "2.3.10"), (("2.3.9",), "2.3.9"), (("2.3.1",), "2.3")]
)
def test_the_newest_common_patch_is_chosen_or_the_check_blocks(versions, chosen):
    facts = running(cp1=PACKAGE, cp2=replace(PACKAGE, offered=versions))
    options = with_containerd_release(Options(maintenance=Maintenance(containerd=ContainerdRelease("2.3"))), facts)
    assert options.containerd == ContainerdRelease(chosen)
    assert bool(findings_of(facts, "containerd-offered", containerd=chosen)) == (chosen == "2.3")


@pytest.mark.parametrize("other", ["a", "b"])
def test_one_node_cannot_add_a_checksum_unnoticed(other):
    facts = running(cp1=replace(TARBALL, checksum="a"), cp2=replace(TARBALL, checksum=other))
    assert bool(findings_of(facts, "containerd-offered", containerd="2.3.8")) == (other == "b")


def test_removed_features_block_only_a_move_to_containerd_2():
    uses = replace(
        PACKAGE, removed=(RemovedSetting("aufs", "x"),), schema1_images=("old:1",), v1alpha2_used="2026-12-01"
    )
    facts = running(cp1=uses, cp2=PACKAGE)
    assert [one.level for one in findings_of(facts, "containerd-removals")] == [Level.WARN] * 3
    moving = findings_of(facts, "containerd-removals", containerd="2.3.8")
    assert [one.level for one in moving] == [Level.BLOCKER, Level.BLOCKER, Level.WARN]
    golden.check(moving, "aufs", "old:1", "v1alpha2")


def test_docker_and_the_gpu_operator():
    facts = running({"nvidia.com/gpu.deploy.container-toolkit": "true"}, cp1=replace(PACKAGE, docker=True))
    golden.check(findings_of(facts, "containerd-change", containerd="2.3.4"), "Docker", "NVIDIA", "io_uring")
    assert Level.BLOCKER not in {one.level for one in findings_of(facts, "containerd-change", containerd="2.3.8")}


@pytest.mark.parametrize(
    ("version", "wanted", "expected"),
    [
        ("1.7.24", "2.0.0", {"RUNTIME_CONFIG_SOURCE=file": Level.BLOCKER}),
        ("1.7.24", "2.2.10", {"RUNTIME_CONFIG_SOURCE=file": Level.BLOCKER}),
        ("2.3.8", "2.2.10", {"RUNTIME_CONFIG_SOURCE=file": Level.BLOCKER, "99-nvidia.toml": Level.WARN}),
        ("2.2.1", "1.7.24", {"99-nvidia.toml": Level.WARN}),
        ("2.1.9", "2.2.10", {}),
        ("1.6.20", "1.7.24", {}),
    ],
)
def test_the_gpu_operator_matters_when_the_configuration_format_changes(version, wanted, expected):
    facts = running({"nvidia.com/gpu.deploy.container-toolkit": "true"}, version)
    found = [one for one in findings_of(facts, "containerd-change", containerd=wanted) if "NVIDIA" in one.message]
    for one, (name, level) in zip(found, expected.items(), strict=True):
        assert name in one.fix
        assert one.level == level
    assert "NVIDIA" not in repr(findings_of(running((), version), "containerd-change", containerd=wanted))


@pytest.mark.parametrize(
    ("version", "wanted", "images", "levels"),
    [
        ("1.7.24", "2.2.1", ("cart:1",), [Level.BLOCKER]),
        ("1.7.24", "2.2.2", (), [Level.WARN]),
        ("1.7.24", "2.2.3", ("cart:1",), []),
        ("2.2.0", "2.2.1", (), []),
    ],
)
def test_releases_that_cannot_start_images_with_a_linked_passwd(version, wanted, images, levels):
    facts = running((), version, cp1=replace(PACKAGE, images_with_linked_users=images))
    found = [one for one in findings_of(facts, "containerd-change", containerd=wanted) if "passwd" in one.message]
    assert [one.level for one in found] == levels
    assert all(image in one.message for one in found for image in images)


@pytest.mark.parametrize(
    ("changes", "name"),
    [
        ({"arguments": ("systemd.unified_cgroup_hierarchy=0",), "boot_tool": "grubby"}, "--remove-args"),
        ({"boot_tool": "update-grub"}, "hierarchy=1"),
        ({"kernel": "4.18.0-553.el8_10", "systemd": 239}, "4.18"),
        ({"systemd": 219}, "219"),
        ({"container": True}, "container"),
    ],
)
def test_cgroup_v1_advice_fits_the_node(changes, name):
    golden.check(cgroup_advice(replace(CgroupV1(kernel="5.15.0-1", systemd=245), **changes)), name)
