"""Which versions can be reached, and which components go together."""

from dataclasses import replace

import pytest

from kubectl_upgrade.checks import blockers, run_checks
from kubectl_upgrade.checks.base import CheckContext
from kubectl_upgrade.checks.versions.supported import version_skew
from kubectl_upgrade.model.versions import Version
from tests.support import golden
from tests.support.checks import TARGET, findings_of, messages_of
from tests.support.sample_facts import sample_facts


@pytest.mark.parametrize(
    ("target", "blocked"),
    [
        ("v1.34.4", ""),
        ("v1.34.9", ""),
        ("v1.35.0", ""),
        ("v1.36.0", ""),
        ("v1.99.1", "the upgrade to v1.99.1 passes through v1.39, which is unknown"),
        ("v1.34.3", "a downgrade to"),
        ("v1.33.9", "a downgrade to"),
    ],
)
def test_downgrades_and_unknown_minors_block(target: str, blocked: str) -> None:
    found = messages_of(sample_facts(), "upgrade-path", Version.parse(target))
    assert bool(found) == bool(blocked)
    assert blocked in "".join(found)


def test_unsupported_minors_block_and_patches_of_any_minor_pass() -> None:
    assert "v1.99 is unknown" in messages_of(sample_facts(), "known-minor", Version.parse("v1.99.0"))[0]
    assert messages_of(sample_facts(version="v1.99.0"), "known-minor", Version.parse("v1.99.7")) == []


def test_a_component_newer_than_the_target_is_reported() -> None:
    facts = sample_facts(nodes={"w1": {"kubelet": Version.parse("v1.35.5")}})
    golden.check(messages_of(facts, "versions-at-most-target"), "w1", "v1.35.5", "v1.35.4")


@pytest.mark.parametrize(
    ("kubelet", "problem"),
    [
        ("v1.32.0", ""),
        (
            "v1.31.9",
            ("v1.31.9"),
        ),
        ("v1.35.4", "v1.34.4"),
    ],
)
def test_version_skew_is_checked_now_and_at_the_target(kubelet: str, problem: str) -> None:
    facts = sample_facts(nodes={"w1": {"kubelet": Version.parse(kubelet)}})
    golden.check("".join(messages_of(facts, "version-skew")), problem)


def test_kubelets_may_not_be_newer_than_the_oldest_api_server() -> None:
    facts = sample_facts(nodes={"w1": {"kubelet": Version.parse("v1.35.4")}})
    pods = tuple(
        replace(pod, image="registry.k8s.io/kube-apiserver:v1.35.4")
        if (pod.node, pod.component) == ("cp1", "kube-apiserver")
        else pod
        for pod in facts.static_pods
    )
    found = messages_of(replace(facts, static_pods=pods), "version-skew")
    golden.check(found, "w1", "v1.35.4", "v1.34.4")


def test_a_kubelet_that_was_upgraded_with_its_api_server_is_explained() -> None:
    new = {"kubelet": Version.parse("v1.35.4")}
    facts = sample_facts(nodes={"cp1": new, "cp2": new})
    pods = tuple(
        replace(pod, image=pod.image.replace("v1.34.4", "v1.35.4")) if pod.node == "cp1" else pod
        for pod in facts.static_pods
    )
    context = CheckContext(target=Version.parse("v1.35.4"))
    fixes = {one.node: one.fix for one in version_skew.judge(replace(facts, static_pods=pods), context)}
    golden.check(fixes["cp1"])
    assert fixes["cp2"] == ""


def test_an_upgraded_control_plane_does_not_block_finishing_its_hop() -> None:
    facts = sample_facts()
    pods = tuple(
        replace(pod, image=pod.image.replace("v1.34.4", "v1.35.4")) if pod.node == "cp1" else pod
        for pod in facts.static_pods
    )
    assert messages_of(replace(facts, static_pods=pods), "version-skew") == []


def test_a_controller_newer_than_its_own_api_server_blocks() -> None:
    facts = sample_facts()
    pods = tuple(
        replace(pod, image="registry.k8s.io/kube-scheduler:v1.35.4")
        if (pod.node, pod.component) == ("cp2", "kube-scheduler")
        else pod
        for pod in facts.static_pods
    )
    found = messages_of(replace(facts, static_pods=pods), "version-skew")
    golden.check(found, "cp2", "kube-scheduler", "v1.35.4")


def test_a_vendors_build_counts_as_its_release() -> None:
    facts = sample_facts()
    facts = replace(facts, static_pods=tuple(replace(pod, image=f"{pod.image}_vendor.1") for pod in facts.static_pods))
    assert blockers(run_checks(facts, CheckContext(TARGET))) == ()


def test_a_control_plane_without_mirror_pods_has_a_fix() -> None:
    facts = replace(sample_facts(control_planes=1), static_pods=())
    assert {result.check for result in blockers(run_checks(facts, CheckContext(TARGET)))} == {"version-skew"}
    for finding in findings_of(facts, "version-skew"):
        golden.check(finding.message)
        assert "`systemctl restart kubelet`" in finding.fix


def test_an_unreadable_component_version_is_reported() -> None:
    facts = sample_facts(control_planes=1)
    pods = tuple(replace(pod, image="mirror:5000/kube-scheduler:latest") for pod in facts.static_pods)
    found = messages_of(replace(facts, static_pods=pods), "version-skew")
    assert all("is not a version" in line for line in found)
    assert len(found) == 3


def test_a_defect_that_a_trial_would_find_only_warns() -> None:
    (found,) = findings_of(sample_facts(version="v1.33.4"), "known-bad-patch", "v1.34.1")
    assert found.level.value == "warn"


def test_a_known_bad_release_blocks() -> None:
    facts = sample_facts()
    (found,) = findings_of(facts, "known-bad-patch", "v1.35.0")
    assert "v1.35.1 or later" in found.fix
    assert [j.check for j in blockers(run_checks(facts, CheckContext(Version.parse("v1.35.0"))))] == ["known-bad-patch"]
    assert not blockers(run_checks(facts, CheckContext(Version.parse("v1.35.0")), {"known-bad-patch"}))
    assert findings_of(facts, "known-bad-patch", "v1.35.1") == []
    assert findings_of(facts, "known-bad-patch", "v1.99.0") == []


@pytest.mark.parametrize(
    ("cluster", "target", "message"),
    [
        ("v1.29.14", "v1.30.0", "configuration"),
        ("v1.31.14", "v1.32.0", "kube-proxy"),
        ("v1.28.15", "v1.29.0", "key of the cluster's CA"),
        ("v1.28.15", "v1.29.4", "key of the cluster's CA"),
        ("v1.28.15", "v1.29.5", ""),
    ],
)
def test_a_release_that_breaks_the_cluster_blocks(cluster: str, target: str, message: str) -> None:
    found = findings_of(sample_facts(version=cluster), "known-bad-patch", target)
    assert [(f.level.value, message in f.message) for f in found] == ([("blocker", True)] if message else [])
