"""The planner: order of stages, pinned values, blockers and mixed clusters."""

from dataclasses import replace

import pytest

from kubectl_upgrade.checks import run_checks
from kubectl_upgrade.checks.base import CheckContext
from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.model.facts import Facts, HostFacts, Kubeadm
from kubectl_upgrade.model.host.configuration import Rendered
from kubectl_upgrade.model.host.system import Host
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.invariants import check
from kubectl_upgrade.planfile.plan import Plan, Stage, planned_steps
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.make_plan import make_plan
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.steps.components.etcd import BackupEtcd
from kubectl_upgrade.steps.components.kubeadm import KubeadmApply, KubeadmNode
from kubectl_upgrade.steps.components.kubelet import PrepareKubelet
from kubectl_upgrade.text.formatting import natural_sort_key
from tests.support import golden
from tests.support.checks import with_host
from tests.support.sample_facts import sample_facts, waivers

NOTHING = Options()


def _plan(facts: Facts, target: str = "v1.35.4", options: Options = NOTHING) -> Plan:
    aim = Version.parse(target)
    return make_plan(facts, aim, run_checks(facts, CheckContext(aim), options.waived), options)


def _stages(plan: Plan) -> dict[str, Stage]:
    return {stage.stage: stage for hop in plan.hops for stage in hop.stages}


def _steps(stage: Stage) -> list[str]:
    return [planned.name for planned in stage.steps]


def _rendered(facts: Facts) -> Facts:
    """The facts with control planes that say what kubeadm would write: they can be replaced in one restart."""
    version = Version.parse("v1.34.4")
    rendered = Rendered(kubeadm=version, cluster=version, manifests=version, differences={})
    for node in facts.control_planes:
        facts = with_host(facts, node.name, rendered=rendered)
    return facts


def test_a_control_plane_is_replaced_together_with_its_kubelet() -> None:
    facts = _rendered(sample_facts())
    stages = _stages(_plan(facts))
    assert "control-plane-kubelets" not in stages
    restart = [
        "drain-node",
        "replace-control-plane",
        "wait-node",
        "wait-control-plane",
        "wait-etcd",
        "uncordon-node",
    ]
    first, others = _steps(stages["first-control-plane"]), _steps(stages["other-control-planes"])
    assert first == ["mark-node", "install-kubeadm", "kubeadm-preflight", *restart, "kubeadm-apply", "unmark-node"]
    assert others == ["mark-node", "install-kubeadm", *restart, "kubeadm-node", "unmark-node"]
    # one node that cannot say what kubeadm would write is enough for kubeadm's own way
    assert "control-plane-kubelets" in _stages(_plan(with_host(facts, "cp2", rendered=Unknown("no answer"))))
    assert "control-plane-kubelets" in _stages(_plan(facts, options=replace(NOTHING, one_restart=False)))


def test_static_pods_come_first_then_kubelets_then_workers() -> None:
    """Where kubeadm replaces one static pod after the other."""
    stages = _stages(_plan(sample_facts(), options=replace(NOTHING, one_restart=False)))
    assert list(stages) == [
        "prepare",
        "backup",
        "trial",
        "forecast",
        "first-control-plane",
        "other-control-planes",
        "add-ons",
        "control-plane-kubelets",
        "workers",
        "clean-up",
    ]
    assert stages["backup"].targets == ("cp1", "cp2", "cp3")
    assert stages["backup"].steps == planned_steps(BackupEtcd(before=Version.parse("v1.35.4")))
    assert stages["first-control-plane"].targets == ("cp1",)
    assert stages["other-control-planes"].targets == ("cp2", "cp3")
    assert stages["control-plane-kubelets"].targets == ("cp1", "cp2", "cp3")
    assert "install-kubelet" not in _steps(stages["first-control-plane"]) + _steps(stages["other-control-planes"])
    workers = _steps(stages["workers"])
    assert workers == [
        "mark-node",
        "install-kubeadm",
        "prepare-kubelet",
        "drain-node",
        "replace-kubelet",
        "install-kubelet",
        "wait-node",
        "try-pod",
        "uncordon-node",
        "unmark-node",
    ]


def test_kubelets_use_the_endpoint_while_kubeadm_runs() -> None:
    stages = _stages(_plan(sample_facts()))
    for stage, kubeadm in (("first-control-plane", "kubeadm-apply"), ("other-control-planes", "kubeadm-node")):
        steps = _steps(stages[stage])
        at = steps.index("kubelet-via-endpoint")
        assert steps[at - 1 : at + 4] == [
            "install-kubeadm",
            "kubelet-via-endpoint",
            kubeadm,
            "kubelet-via-own-apiserver",
            "wait-control-plane",
        ]
    assert not any("via" in step for name in ("control-plane-kubelets", "workers") for step in _steps(stages[name]))


def test_kubelets_keep_their_api_server_when_the_endpoint_is_not_usable() -> None:
    facts = sample_facts()
    host = facts.hosts["cp2"]
    assert isinstance(host, HostFacts)
    unknown = replace(facts, hosts={**facts.hosts, "cp2": replace(host, endpoint=Unknown("no admin.conf"))})
    plans = {
        "unknown": _plan(unknown),
        "single": _plan(sample_facts(control_planes=1)),
        "refused": _plan(facts, options=replace(NOTHING, kubelet_via_endpoint=False)),
    }
    assert [name for name, plan in plans.items() if "via-endpoint" in str(plan.hops)] == []
    finding = {entry.check: entry for entry in plans["unknown"].preflight}["kubelets-via-endpoint"]
    assert (finding.result, finding.node) == ("info", "cp2")
    assert "no admin.conf" in finding.message


def test_a_patch_upgrade_drains_nothing() -> None:
    stages = _stages(_plan(sample_facts(), "v1.34.9"))
    assert not any("drain-node" in _steps(stage) for stage in stages.values())


def test_a_single_control_plane_has_no_stage_for_others() -> None:
    assert "other-control-planes" not in _stages(_plan(sample_facts(control_planes=1)))


def test_the_first_control_plane_can_run_kubeadm_apply() -> None:
    facts = sample_facts()
    host = facts.hosts["cp1"]
    assert isinstance(host, HostFacts)
    assert isinstance(host.kubeadm, Kubeadm)
    without = replace(host, kubeadm=replace(host.kubeadm, admin_conf=False))
    plan = _plan(replace(facts, hosts={**facts.hosts, "cp1": without}))
    assert _stages(plan)["first-control-plane"].targets == ("cp2",)


def test_waivers_make_kubeadm_ignore_only_their_own_errors() -> None:
    options = Options(waivers=waivers("cgroup-v1"))
    plan = _plan(sample_facts(cgroup="v1", fail_cgroup_v1=False), options=options)
    ignored = {
        step.NAME: step.ignore_preflight_errors
        for stage in _stages(plan).values()
        for step in stage.steps_of(KubeadmApply, KubeadmNode, PrepareKubelet)
    }
    assert ignored == dict.fromkeys(("kubeadm-apply", "kubeadm-node", "prepare-kubelet"), ("SystemVerification",))
    assert "ignorePreflightErrors" not in write(_plan(sample_facts()))


@pytest.mark.parametrize(
    ("on_v1", "unseen", "ignoring"),
    [
        ({"cp1"}, set(), {"first-control-plane"}),
        ({"cp3"}, set(), {"other-control-planes"}),
        ({"w1"}, set(), {"workers"}),
        ({"cp1"}, {"w2"}, {"first-control-plane", "workers"}),
    ],
)
def test_kubeadm_ignores_an_error_only_where_its_cause_was_found(
    on_v1: set[str], unseen: set[str], ignoring: set[str]
) -> None:
    """A worker that could not be asked may have it, too."""
    facts = sample_facts(fail_cgroup_v1=False)
    for name in on_v1:
        host = facts.hosts[name]
        assert isinstance(host, HostFacts)
        assert isinstance(host.host, Host)
        facts = with_host(facts, name, host=replace(host.host, cgroup="v1"))
    facts = replace(facts, hosts={name: host for name, host in facts.hosts.items() if name not in unseen})
    plan = _plan(facts, options=Options(waivers=waivers("cgroup-v1")))
    kubeadm = (KubeadmApply, KubeadmNode, PrepareKubelet)
    found = {
        name
        for name, stage in _stages(plan).items()
        if any(step.ignore_preflight_errors for step in stage.steps_of(*kubeadm))
    }
    assert found == ignoring


@pytest.mark.parametrize("target", ["v1.39.0", "v1.99.0", "v1.34.0"])
def test_an_impossible_upgrade_has_no_hops(target: str) -> None:
    plan = _plan(sample_facts(), target)
    assert plan.hops == ()
    assert "blocker" in {entry.result for entry in plan.preflight}


def test_an_upgraded_cluster_needs_no_hops() -> None:
    assert _plan(sample_facts(), "v1.34.4").hops == ()


def test_a_started_hop_is_finished() -> None:
    """The control planes and one worker are upgraded. That worker's kubelet is left alone."""
    new = Version.parse("v1.35.4")
    facts = sample_facts(version="v1.35.4", nodes={"w2": {"kubelet": Version.parse("v1.34.4")}})
    plan = _plan(facts)
    assert str(plan.cluster.from_) == "v1.34.4"
    stages = _stages(plan)
    assert "control-plane-kubelets" not in stages
    assert [(pool.name, pool.kubelet) for pool in plan.pools][1] == ("workers-2", new)
    assert "workers-1" in stages
    assert "workers-2" not in stages


def test_add_ons_settle_before_the_next_drain_where_kubeadm_upgrades_them_early() -> None:
    old = Version.parse("v1.34.4")
    facts = sample_facts(version="v1.35.4", nodes={name: {"kubelet": old} for name in ("cp1", "cp2", "cp3")})
    stages = list(_stages(_plan(_rendered(facts))))
    assert stages.index("first-control-plane") + 1 == stages.index("early-add-ons")
    assert stages.index("early-add-ons") + 1 == stages.index("other-control-planes")
    assert "early-add-ons" not in _stages(_plan(_rendered(sample_facts()))), "kubeadm upgrades them on the last node"
    assert "early-add-ons" not in _stages(_plan(facts)), "no control plane is drained before the stage add-ons"


def test_every_plan_keeps_the_invariants() -> None:
    for facts in (sample_facts(), sample_facts(control_planes=1, workers=0), sample_facts(workers=40)):
        for target in ("v1.35.4", "v1.34.9"):
            assert check(_plan(facts, target)) == []


def test_no_plan_is_made_without_the_values_to_pin() -> None:
    facts = sample_facts()
    with golden.raises(PreflightError, "cp2"):
        _plan(replace(facts, hosts={**facts.hosts, "cp2": Unknown("timed out")}))


def test_workers_are_in_natural_order() -> None:
    assert sorted(["w10", "w2", "w1", "a-1b"], key=natural_sort_key) == ["a-1b", "w1", "w2", "w10"]
