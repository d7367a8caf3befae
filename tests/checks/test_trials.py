"""The check trial-possible."""

from dataclasses import replace

import pytest

from kubectl_upgrade.model.versions import Version
from tests.support.checks import findings_of, with_system
from tests.support.sample_facts import sample_facts

CHECK = "trial-possible"


def facts_with(runtime, node, *missing):
    facts = with_system(sample_facts(), node, missing_binaries=missing)
    return replace(facts, nodes=tuple(replace(one, runtime=runtime) for one in facts.nodes))


@pytest.mark.parametrize(
    ("runtime", "node", "missing", "named"),
    [
        ("containerd://2.2.1", "cp1", (), None),
        ("containerd://2.2.1", "cp1", ("ctr",), "ctr"),
        ("containerd://2.2.1", "cp1", ("gzip",), "gzip"),
        ("containerd://2.2.1", "w1", ("ctr", "mkfs.ext4"), None),
        ("cri-o://1.34.1", "cp1", ("ctr",), None),
        ("cri-o://1.34.1", "cp1", ("ctr", "mkfs.ext4"), "mkfs.ext4"),
        ("docker://27.3.1", "cp1", (), "docker"),
    ],
)
def test_what_a_control_plane_lacks_is_named(runtime, node, missing, named):
    findings = findings_of(facts_with(runtime, node, *missing), CHECK)
    assert [named in finding.message for finding in findings] == ([True] if named else [])


def test_hops_before_v1_32_are_named():
    stops = tuple(map(Version.parse, ("v1.30.3", "v1.31.4", "v1.32.3")))
    (finding,) = findings_of(sample_facts(), CHECK, "v1.33.4", intermediate_versions=stops)
    assert [str(stop) in finding.message for stop in stops] == [True, True, False]


def test_a_rollback_can_try_any_version_but_needs_the_binaries():
    assert findings_of(sample_facts(), CHECK, "v1.30.3", rollback=True) == []
    (finding,) = findings_of(facts_with("containerd://2.2.1", "cp1", "ctr"), CHECK, rollback=True)
    assert "--no-trial" in finding.message


def test_a_plan_that_only_reboots_needs_no_trial():
    assert findings_of(facts_with("docker://27.3.1", "cp1"), CHECK, same_version=True) == []


def test_a_storage_that_cannot_be_mounted_is_named():
    facts = with_system(facts_with("cri-o://1.34.1", "cp1"), "cp1", unmountable="the driver is btrfs")
    (finding,) = findings_of(facts, CHECK)
    assert (finding.node, "btrfs" in finding.message) == ("cp1", True)
