"""Plans over several minors: where control planes and workers stop, and who chooses the versions in between."""

from dataclasses import replace

import pytest

from kubectl_upgrade.checks import blockers, run_checks
from kubectl_upgrade.checks.base import CheckContext
from kubectl_upgrade.model.errors import UsageError
from kubectl_upgrade.model.facts import Facts, HostFacts, Kubeadm
from kubectl_upgrade.model.host.packages import Packages
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.drift.detect import drift_of
from kubectl_upgrade.planfile.invariants import check
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.stages.targets import left_behind, targets_of
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.make_plan import make_plan
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.planner.order.hops import way_to
from kubectl_upgrade.steps.components.kubeadm import KubeadmApply, KubeadmNode
from kubectl_upgrade.steps.components.kubelet import CleanKubeletFlags
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.software.binaries import InstallKubelet
from tests.support import golden
from tests.support.checks import findings_of, with_host
from tests.support.sample_facts import sample_facts, waivers
from tests.support.stages import pool_stage_names, stage_named, stage_names, without_stages


def _versions(text: str) -> tuple[Version, ...]:
    return tuple(map(Version.parse, text.split()))


def _plan(facts: Facts, target: str, via: str = "") -> Plan:
    options = Options(via=_versions(via))
    aim = Version.parse(target)
    return make_plan(facts, aim, run_checks(facts, CheckContext(aim)), options)


def _at(facts: Facts, version: str, *names: str) -> Facts:
    """Set the version of these control planes' static pods."""
    pods = tuple(
        replace(pod, image=f"registry.k8s.io/{pod.component}:{version}") if pod.node in names else pod
        for pod in facts.static_pods
    )
    return replace(facts, static_pods=pods)


def _kubelets(facts: Facts, version: str, *names: str) -> Facts:
    kubelet = Version.parse(version)
    nodes = tuple(replace(node, kubelet=kubelet) if node.name in names else node for node in facts.nodes)
    hosts = {
        name: replace(host, kubeadm=replace(host.kubeadm, kubelet=kubelet))
        for name, host in facts.hosts.items()
        if name in names
    }
    return replace(facts, nodes=nodes, hosts={**facts.hosts, **hosts})


@pytest.mark.parametrize(
    ("start", "newest", "target", "via", "way"),
    [
        ("v1.34.4", "v1.34.4", "v1.34.9", "", "v1.34.9"),
        ("v1.34.4", "v1.34.4", "v1.35.4", "", "v1.35.4"),
        ("v1.34.4", "v1.34.4", "v1.36.3", "v1.35.4", "v1.35.4 v1.36.3"),
        ("v1.34.4", "v1.34.4", "v1.37.1", "v1.36.3 v1.35.4", "v1.35.4 v1.36.3 v1.37.1"),
        # a patch first, which etcd requires before some of its own minors
        ("v1.34.4", "v1.34.4", "v1.35.4", "v1.34.9", "v1.34.9 v1.35.4"),
        # a hop that was already started
        ("v1.34.4", "v1.35.2", "v1.35.4", "", "v1.35.4"),
        ("v1.34.4", "v1.35.2", "v1.36.3", "", "v1.35.2 v1.36.3"),
        ("v1.34.4", "v1.35.2", "v1.36.3", "v1.35.4", "v1.35.4 v1.36.3"),
        ("v1.34.4", "v1.34.9", "v1.35.4", "", "v1.35.4"),
    ],
)
def test_the_way_to_the_target_stops_at_every_minor(start: str, newest: str, target: str, via: str, way: str) -> None:
    at, at_most = Version.parse(start), Version.parse(newest)
    assert way_to(Version.parse(target), at, at_most, _versions(via)) == _versions(way)


@pytest.mark.parametrize("target", ["v1.35.4", "v1.36.3"])
def test_a_hop_begun_by_hand_to_an_earlier_patch_is_no_drift(target: str) -> None:
    """kubeadm-config and one API server are ahead, as after `kubeadm upgrade apply v1.35.2` on the first node."""
    facts = _at(sample_facts(version="v1.35.2"), "v1.34.4", "cp2", "cp3")
    facts = _kubelets(facts, "v1.34.4", *(node.name for node in facts.nodes))
    plan = _plan(facts, target, "" if target == "v1.35.4" else "v1.35.4")
    assert plan.hops[0].from_ == Version.parse("v1.34.4")
    assert drift_of(plan, facts).refused == ()


@pytest.mark.parametrize(
    ("newest", "target", "via", "message"),
    [
        ("v1.34.4", "v1.36.3", "", "v1.35 was chosen"),
        ("v1.34.4", "v1.38.3", "v1.37.1", "v1.35"),
        ("v1.34.4", "v1.36.3", "v1.35.4 v1.36.4", "v1.36.4"),
        ("v1.34.4", "v1.36.3", "v1.34.4", "v1.34.4"),
        ("v1.35.6", "v1.36.3", "v1.35.4", "v1.35.4"),
    ],
)
def test_the_user_has_to_choose_a_version_for_every_minor(newest: str, target: str, via: str, message: str) -> None:
    with pytest.raises(UsageError) as refused:
        way_to(Version.parse(target), Version.parse("v1.34.4"), Version.parse(newest), _versions(via))
    golden.check(refused.value.message, message)
    assert "--via v1.3" in refused.value.fix


def test_control_planes_stop_at_every_minor_and_workers_only_at_the_last() -> None:
    plan = _plan(sample_facts(), "v1.36.3", "v1.35.4")
    first, last = plan.hops
    assert (first.from_, first.to, last.from_, last.to) == _versions("v1.34.4 v1.35.4 v1.35.4 v1.36.3")
    assert "control-plane-kubelets" in stage_names(first)
    assert stage_names(without_stages(last, "workers")) == stage_names(without_stages(first, "pod-baseline"))
    assert stage_named(first, "prepare").targets == ("cp1", "cp2", "cp3")
    assert stage_named(last, "prepare").targets == "all"
    assert check(plan) == []
    assert left_behind(plan) == ()
    assert not blockers(run_checks(sample_facts(), CheckContext(plan.cluster.to)))


def test_workers_that_skip_a_minor_get_their_kubelet_flags_cleaned() -> None:
    workers = stage_named(_plan(sample_facts(), "v1.36.3", "v1.35.4").hops[1], "workers")
    (clean,) = workers.steps_of(CleanKubeletFlags)
    assert clean.flags == ("pod-infra-container-image",)
    names = [planned.name for planned in workers.steps]
    assert names.index("clean-kubelet-flags") < names.index("prepare-kubelet")


@pytest.mark.parametrize(("kubelet", "target"), [("v1.35.4", "v1.36.3"), ("v1.34.4", "v1.35.4")])
def test_kubelet_flags_of_other_workers_are_left_alone(kubelet: str, target: str) -> None:
    plan = _plan(_kubelets(sample_facts(version="v1.35.4"), kubelet, "w1", "w2"), target)
    assert not [stage for hop in plan.hops for stage in hop.stages if stage.steps_of(CleanKubeletFlags)]


def test_workers_stop_in_between_when_the_version_skew_requires_it() -> None:
    """Kubelets at 1.33 may stay with API servers at 1.36. Kubelets at 1.32 may not, and move as late as possible."""
    facts = _kubelets(_kubelets(sample_facts(), "v1.33.9", "w1"), "v1.32.9", "w2")
    plan = _plan(facts, "v1.36.3", "v1.35.4")
    assert [pool.kubelet for pool in plan.pools] == list(_versions("v1.32.9 v1.33.9"))
    first, last = plan.hops
    assert pool_stage_names(first) == ["workers-1"]
    assert pool_stage_names(last) == ["workers-1", "workers-2"]
    assert stage_named(first, "prepare").targets == "all"
    assert check(plan) == []


def test_workers_move_at_most_three_minors_at_once() -> None:
    facts = sample_facts(version="v1.30.1")
    options = Options(via=_versions("v1.31.1 v1.32.1 v1.33.1 v1.34.1"))
    plan = make_plan(facts, Version.parse("v1.35.4"), (), options)
    assert [hop.to.line for hop in plan.hops if "workers" in stage_names(hop)] == ["v1.33", "v1.35"]
    assert check(plan) == []


@pytest.mark.parametrize(
    ("via", "target", "upgraded"),
    [("v1.37.3", "v1.38.0", ["v1.38"]), ("v1.37.3 v1.38.0", "v1.39.0", ["v1.38", "v1.39"])],
)
def test_workers_do_not_skip_a_kubelet_that_converts_their_state(via: str, target: str, upgraded: list[str]) -> None:
    plan = make_plan(sample_facts(version="v1.36.3"), Version.parse(target), (), Options(via=_versions(via)))
    assert [hop.to.line for hop in plan.hops if "workers" in stage_names(hop)] == upgraded
    assert check(plan) == []


@pytest.mark.parametrize(("current", "blocked"), [("v1.38.0", ["w1"]), ("v1.37.3", [])])
def test_a_worker_that_no_hop_can_convert_is_a_blocker(current: str, blocked: list[str]) -> None:
    facts = _kubelets(sample_facts(version=current), "v1.37.3", "w1")
    assert [finding.node for finding in findings_of(facts, "kubelet-state", "v1.39.0")] == blocked
    assert not findings_of(facts, "kubelet-state", "v1.38.1")
    assert not findings_of(facts, "kubelet-state", "v1.39.0", left_out=frozenset({"w1"}))


def test_a_cluster_left_between_two_hops_needs_only_the_second() -> None:
    """One hop is left. Workers skip the minor that they have missed."""
    facts = _kubelets(sample_facts(version="v1.35.4"), "v1.34.4", "w1", "w2")
    plan = _plan(facts, "v1.36.3")
    (hop,) = plan.hops
    assert (hop.from_, hop.to) == _versions("v1.35.4 v1.36.3")
    assert any(stage.steps_of(CleanKubeletFlags) for stage in hop.stages)
    assert check(plan) == []


def test_one_hop_is_planned_when_only_kubelets_are_behind() -> None:
    """Every control plane is at the target and kubelets are two minors behind: one hop, without a choice."""
    facts = _kubelets(sample_facts(version="v1.36.3"), "v1.34.4", "w1", "w2")
    plan = _plan(facts, "v1.36.3")
    (hop,) = plan.hops
    assert (hop.from_, hop.to) == _versions("v1.34.4 v1.36.3")
    assert "control-plane-kubelets" not in stage_names(hop)
    assert check(plan) == []


@pytest.mark.parametrize(
    ("installed", "kubeadm"),
    [({"kubectl": "1.35.4-1.1"}, "v1.36.3"), ({"kubelet": "1.35.4-1.1"}, "v1.36.3"), ({}, "v1.35.4")],
    ids=["kubectl", "the kubelet's package", "kubeadm"],
)
def test_what_a_stopped_run_has_left_behind_a_kubelet_follows(installed: dict[str, str], kubeadm: str) -> None:
    facts = sample_facts(version="v1.36.3")
    host = facts.hosts["w2"]
    assert isinstance(host, HostFacts)
    assert isinstance(host.packages, Packages)
    assert isinstance(host.kubeadm, Kubeadm)
    packages = replace(host.packages, installed={"kubectl": "1.36.3-1.1", "cri-tools": "1.33.0-1.1", **installed})
    left = with_host(facts, "w2", packages=packages, kubeadm=replace(host.kubeadm, kubeadm=Version.parse(kubeadm)))
    plan = _plan(left, "v1.36.3")
    (hop,) = plan.hops
    (stage,) = (stage for stage in hop.stages if stage.steps_of(InstallKubelet))
    assert [worker.name for worker in targets_of(plan, hop, stage)] == ["w2"]
    assert not stage.steps_of(DrainNode)
    golden.check_lines(write(plan), "kubelets")
    assert check(plan) == []
    assert _plan(facts, "v1.36.3").hops == ()


def test_a_started_hop_is_finished_first() -> None:
    facts = _at(sample_facts(), "v1.35.2", "cp1")
    config = replace(facts.kubeadm_config, kubernetes_version=Version.parse("v1.35.2"))
    plan = _plan(replace(facts, kubeadm_config=config), "v1.36.3")
    assert [hop.to for hop in plan.hops] == list(_versions("v1.35.2 v1.36.3"))
    assert check(plan) == []


def test_a_control_planes_newer_kubelet_waits_for_its_hop() -> None:
    facts = _kubelets(_at(sample_facts(), "v1.35.2", "cp1"), "v1.35.9", "cp1")
    plan = _plan(facts, "v1.36.3")
    kubelets = {hop.to.line: s.targets for hop in plan.hops for s in hop.stages if s.stage == "control-plane-kubelets"}
    assert kubelets == {"v1.35": ("cp2", "cp3"), "v1.36": ("cp1", "cp2", "cp3")}
    assert check(plan) == []


def test_no_hops_are_planned_when_a_check_finds_no_way() -> None:
    plan = _plan(sample_facts(), "v1.99.0")
    assert plan.hops == ()
    assert "the upgrade to v1.99.0 passes through v1.39, which is unknown" in "".join(
        entry.message for entry in plan.preflight
    )


def test_a_waiver_without_a_finding_ignores_no_error_of_kubeadm() -> None:
    target = Version.parse("v1.35.4")
    facts = sample_facts()
    options = Options(waivers=waivers("kernel", "webhooks", "cgroup-v1", "unmanaged-pods"))
    plan = make_plan(facts, target, run_checks(facts, CheckContext(target), options.waived), options)
    assert [waiver.kubeadm_errors for waiver in plan.waivers] == [()] * 4
    stages = [stage for hop in plan.hops for stage in hop.stages]
    kubeadm = [step for stage in stages for step in stage.steps_of(KubeadmApply, KubeadmNode)]
    assert {step.ignore_preflight_errors for step in kubeadm} == {()}
    assert plan.covered_losses["unmanaged-pods"] == frozenset()
