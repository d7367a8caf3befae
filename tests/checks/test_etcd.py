"""The health, versions and quota of etcd."""

from dataclasses import replace

import pytest

from kubectl_upgrade.checks import blockers, run_checks
from kubectl_upgrade.checks.base import CheckContext
from kubectl_upgrade.model.cluster.apiserver import Apiserver
from kubectl_upgrade.model.cluster.etcd import EtcdEndpoint
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.rules import needed_images
from tests.support import golden
from tests.support.checks import (
    TARGET,
    findings_of,
    levels_of,
    messages_of,
    results_of,
    with_etcd,
    with_etcd_versions,
    with_host,
)
from tests.support.sample_facts import sample_facts


def test_two_etcd_members_block_and_a_single_one_is_mentioned() -> None:
    golden.check(messages_of(sample_facts(control_planes=2), "quorum"))
    golden.check(messages_of(sample_facts(control_planes=1), "quorum")[0])
    assert not blockers(run_checks(sample_facts(control_planes=1), CheckContext(TARGET)))


def test_an_unhealthy_etcd_blocks_and_cannot_be_waived() -> None:
    facts = with_etcd(sample_facts(), "cp2", alarms=("NOSPACE on 2",))
    golden.check(results_of(facts, "etcd-healthy"), "blocker", "cp2")
    assert [j.check for j in blockers(run_checks(facts, CheckContext(TARGET), {"etcd-healthy"}))] == ["etcd-healthy"]
    behind = with_etcd(sample_facts(), "cp3", raft_applied_index=-9000)
    golden.check(results_of(behind, "etcd-healthy")[0], "cp3", "9100")


def test_silent_etcd_members_do_not_hide_problems_of_others() -> None:
    silent = with_host(sample_facts(), "cp1", etcd=Unknown("not running"))
    assert results_of(silent, "etcd-healthy") == []
    assert "cp2" in results_of(with_etcd(silent, "cp2", learner=True), "etcd-healthy")[0]
    gone = replace(sample_facts(), hosts=dict.fromkeys(sample_facts().hosts, Unknown("refused")))
    assert results_of(gone, "etcd-healthy") == []
    config = replace(sample_facts().kubeadm_config, etcd="external")
    assert results_of(replace(silent, kubeadm_config=config), "etcd-healthy") == []


@pytest.mark.parametrize(
    ("version", "apiserver", "message"),
    [
        ("3.6.4", "v1.34.4", "warn etcd members run different versions: 3.6.4 on cp2; 3.6.5 on cp1, cp3, and the"),
        (
            "3.5.24",
            "v1.33.9",
            "info etcd members run different versions: 3.5.24 on cp2; 3.6.5 on cp1, cp3; an earlier upgrade is",
        ),
        ("3.4.30", "v1.33.9", "blocker etcd members run different versions"),
        ("unknown", "v1.34.4", "blocker etcd members run different versions"),
        ("3.6.5", "v1.33.9", ""),
    ],
)
def test_different_etcd_versions_are_reported(version: str, apiserver: str, message: str) -> None:
    facts = with_etcd(sample_facts(), "cp2", version=version)
    facts = with_host(facts, "cp2", apiserver=Apiserver(ready=True, version=Version.parse(apiserver), said="ok"))
    found = results_of(facts, "etcd-versions")
    assert [line.startswith(message) for line in found] == ([True] if message else [])


@pytest.mark.repeated
@pytest.mark.parametrize(
    ("size", "quota", "level"),
    [
        (1.5, 0, ""),
        (1.6, 0, "warn"),
        (1.89, 0, "warn"),
        (1.9, 0, "blocker"),
        (1.9, 8, ""),
        (7.9, 8, "blocker"),
        (99, -1, ""),
    ],
)
def test_a_nearly_full_etcd_database_is_reported(size: float, quota: int, level: str) -> None:
    facts = with_etcd(sample_facts(), "cp3", db_size=int(size * 1024**3) + 1, quota=quota * 1024**3)
    found = results_of(facts, "etcd-quota")
    assert [line.split(" ")[0] for line in found] == ([level] if level else [])
    assert all(line.endswith(f"quota of {quota or 2} GiB on cp3") for line in found)
    assert not blockers(run_checks(facts, CheckContext(TARGET), {"etcd-quota", "disk-room"}))


@pytest.mark.parametrize(
    ("tag", "target", "stops"),
    [
        ("3.5.32-0", "v1.36.8", True),
        ("3.5.32-0", "v1.35.4", False),
        ("3.6.8-0", "v1.36.8", False),
        ("none", "v1.36.8", False),
    ],
)
def test_an_etcd_tag_too_old_for_kubeadm_blocks(tag, target, stops):
    facts = sample_facts(version="v1.35.4")
    facts = replace(facts, kubeadm_config=replace(facts.kubeadm_config, etcd_image_tag=tag))
    assert levels_of(facts, "etcd-minimum", target).count(("blocker", None)) == stops


def _pinned(facts: Facts, tag: str) -> Facts:
    return replace(facts, kubeadm_config=replace(facts.kubeadm_config, etcd_image_tag=tag))


@pytest.mark.parametrize(
    ("cluster", "target", "etcd", "level"),
    [
        ("v1.33.9", "v1.34.4", "3.5.24", "blocker"),
        ("v1.33.9", "v1.34.4", "3.5.26", "warn"),
        ("v1.33.9", "v1.34.4", "3.5.32", ""),
        ("v1.33.9", "v1.34.4", "3.6.5", ""),
        ("v1.33.9", "v1.33.12", "3.5.24", ""),
        ("v1.32.9", "v1.33.9", "3.5.16", ""),
        ("v1.36.5", "v1.37.1", "3.6.8", "blocker"),
        ("v1.36.5", "v1.37.1", "3.6.11", ""),
        ("v1.34.4", "v1.36.5", "3.6.5", ""),
        ("v1.34.4", "v1.37.1", "3.6.5", "blocker"),
        ("v1.33.9", "v1.34.4", "who knows", "blocker"),
    ],
)
def test_an_etcd_member_too_old_for_the_next_etcd_is_reported(cluster: str, target: str, etcd: str, level: str) -> None:
    facts = with_etcd_versions(sample_facts(version=cluster), cp1="3.7.0", cp2=etcd, cp3="3.7.0")
    assert levels_of(facts, "etcd-minimum", target) == ([(level, "cp2")] if level else [])


@pytest.mark.slow
def test_an_old_etcd_member_is_reported_with_a_fix() -> None:
    facts = with_etcd_versions(sample_facts(version="v1.33.9"), cp1="3.5.24")
    (found,) = findings_of(facts, "etcd-minimum", "v1.34.4")
    golden.check(found.message, "3.5.24", "v1.34", "3.5.26")
    assert "etcd.local.imageTag to 3.5.32-0" in found.fix
    assert "https://etcd.io/" in found.fix
    assert blockers(run_checks(facts, CheckContext(Version.parse("v1.34.4"))))
    assert not blockers(run_checks(facts, CheckContext(Version.parse("v1.34.4")), {"etcd-minimum"}))


def test_two_required_etcd_versions_are_both_reported() -> None:
    facts = with_etcd_versions(sample_facts(version="v1.33.9"), cp1="3.5.24")
    first, second, *others = findings_of(facts, "etcd-minimum", "v1.37.1")
    assert "v1.34" in first.message
    golden.check(second.fix, "v1.37")
    assert {finding.node for finding in others} == {"cp2", "cp3"}, "their 3.6.5 is too old for 3.7 too"


def test_an_etcd_that_stays_at_its_minor_needs_no_minimum() -> None:
    facts = with_etcd_versions(sample_facts(version="v1.33.9"), cp1="3.5.24", cp2="3.5.24", cp3="3.5.24")
    assert levels_of(_pinned(facts, "3.5.24-0"), "etcd-minimum", "v1.34.4") == [("info", None)]
    assert len(findings_of(_pinned(facts, "3.6.5-0"), "etcd-minimum", "v1.34.4")) == 3
    assert len(findings_of(_pinned(facts, "mine"), "etcd-minimum", "v1.34.4")) == 3


def test_unknown_etcd_versions_are_left_to_other_checks() -> None:
    facts = with_host(sample_facts(version="v1.33.9"), "cp1", etcd=Unknown("no etcd runs here"))
    facts = replace(facts, hosts={**facts.hosts, "cp2": Unknown("Connection refused")})
    assert findings_of(facts, "etcd-minimum", "v1.34.4") == []


def test_an_external_etcd_is_mentioned_once() -> None:
    facts = sample_facts(version="v1.33.9")
    facts = replace(facts, kubeadm_config=replace(facts.kubeadm_config, etcd="external"))
    ends = tuple(
        EtcdEndpoint(url=f"https://e{i}:2379", healthy=True, version=version, said="")
        for i, version in enumerate(("3.5.21", "3.5.26", ""))
    )
    for name in ("cp1", "cp2"):
        facts = with_host(facts, name, external_etcd=ends)
    unsupported, found = findings_of(facts, "etcd-minimum", "v1.34.4")
    assert all(word in one.fix for one in (unsupported, found) for word in ("installer", "etcdutl check v2store"))
    assert (found.level.value, found.node) == ("info", None)
    assert "https://e0:2379 is at 3.5.21" in found.message


def _from_quay(cluster, running, pinned):
    """As kubespray configures a stacked etcd."""
    facts = _pinned(with_etcd_versions(sample_facts(version=cluster, control_planes=1), cp1=running), pinned)
    return replace(facts, kubeadm_config=replace(facts.kubeadm_config, etcd_image_repository="quay.io/coreos"))


@pytest.mark.parametrize(
    ("cluster", "etcd", "target", "level"),
    [("v1.35.4", "3.5.26", "v1.36.8", "blocker"), ("v1.36.8", "3.6.11", "v1.37.3", "info")],
)
def test_the_advice_for_a_pinned_etcd_leads_to_an_image_that_exists(cluster, etcd, target, level):
    facts = _from_quay(cluster, etcd, f"v{etcd}")
    (finding,) = findings_of(facts, "etcd-minimum", target)
    assert finding.level.value == level
    golden.check([finding.message, finding.fix], f"v{etcd}", "etcd.local.imageRepository", "quay.io/coreos")
    followed = replace(facts.kubeadm_config, etcd_image_tag="none", etcd_image_repository="none")
    assert not findings_of(replace(facts, kubeadm_config=followed), "etcd-minimum", target)
    assert any(image.startswith("registry.k8s.io/etcd:3.") for image in needed_images(followed, Version.parse(target)))


def test_the_advice_for_an_old_member_uses_the_tags_of_its_repository():
    (finding,) = findings_of(_from_quay("v1.33.9", "3.5.21", "v3.6.5"), "etcd-minimum", "v1.34.4")
    golden.check(finding.fix, "v3.5.32", "etcd.local.imageRepository")


def test_an_old_pinned_etcd_needs_its_last_patch_before_the_pin_is_removed():
    (finding,) = findings_of(_from_quay("v1.34.4", "3.5.21", "v3.5.21"), "etcd-minimum", "v1.35.4")
    golden.check(finding.fix, "3.5.26")


@pytest.mark.parametrize(("version", "levels"), [("3.4.37", ["warn"]), ("3.5.23", ["warn"]), ("3.5.24", [])])
def test_an_external_etcd_that_kubeadm_no_longer_supports_gets_a_warning(version, levels):
    facts = sample_facts(version="v1.34.4")
    facts = replace(facts, kubeadm_config=replace(facts.kubeadm_config, etcd="external"))
    endpoint = EtcdEndpoint(url="https://e1:2379", healthy=True, version=version, said="")
    for name in ("cp1", "cp2"):
        facts = with_host(facts, name, external_etcd=(endpoint,))
    assert [finding.level.value for finding in findings_of(facts, "etcd-minimum")] == levels
