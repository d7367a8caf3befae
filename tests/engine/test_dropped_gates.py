"""A plan drops a feature gate in the hop that makes its value permanent, and a rollback restores it."""

import pytest
import yaml

from kubectl_upgrade.engine.preflight.permissions import permissions_for
from kubectl_upgrade.facts.kubeadm.kubeadm_config_edits import without_feature_gates
from kubectl_upgrade.model.errors import PreflightError, StepError
from kubectl_upgrade.model.names import FIELD_MANAGER
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.resources.api_paths import CONFIG_MAPS
from kubectl_upgrade.simulation.resources.objects import KUBE_SYSTEM
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.steps.components.flags import ReplaceFlags
from kubectl_upgrade.steps.components.kubeadm import KeepSettings
from tests.support import golden
from tests.support.operator import Operator, when_stage_begins
from tests.support.rollback import rollback_plan

GATE, ON = "SidecarContainers", "SidecarContainers=true"  # removed in v1.37
CHECK = "removed-feature-gates"


def with_gates(version):
    model = sample(1, 1, version=version)
    configuration = model.configuration
    configuration.extra_args["kube-apiserver"] = {"feature-gates": f"Other=true,{ON}"}
    configuration.kubelet_gates, configuration.proxy_gates = [GATE, "Other"], [GATE]
    model.publish_configuration()
    for node in model.nodes.values():
        node.kubelet.gates = [GATE, "Other"]
        node.kubelet.kubeadm_flags.append(f"--feature-gates={ON}")
    model.nodes["cp1"].static_pods["kube-scheduler"].by_hand.append(f"--feature-gates={ON},Other=true")
    return Operator(model)


def gates_of(model):
    configuration, cp1 = model.configuration, model.nodes["cp1"]
    return {
        "kubeadm-config": configuration.extra_args["kube-apiserver"]["feature-gates"],
        "kubelet-config": ",".join(configuration.kubelet_gates),
        "kube-proxy": ",".join(configuration.proxy_gates),
        "manifest": ",".join(cp1.static_pods["kube-scheduler"].by_hand),
        "flags": ",".join(flag for flag in cp1.kubelet.kubeadm_flags if "gates" in flag),
        "worker": ",".join(model.nodes["w1"].kubelet.gates),
    }


@pytest.mark.slow
async def test_gates_are_dropped_everywhere_and_a_rollback_restores_them():
    operator = with_gates("v1.36.3")
    before = gates_of(operator.model)
    plan = await operator.plan("v1.37.3")
    golden.check([f"{one.result} {one.message}" for one in plan.preflight if one.check == CHECK], ON)
    patched = {right.name for right in permissions_for(plan) if right.resource == "configmaps"}
    assert patched == {"kubeadm-config", "kubelet-config", "kube-proxy"}
    await operator.apply(plan)
    assert gates_of(operator.model) == {
        "kubeadm-config": "Other=true",
        "kubelet-config": "Other",
        "kube-proxy": "",
        "manifest": "--feature-gates=Other=true",
        "flags": "",
        "worker": "Other",
    }
    assert GATE not in str(operator.model.nodes["w1"].kubelet.kubeadm_flags)
    rollback = await rollback_plan(operator)
    assert [one for one in rollback.preflight if one.check == "changed-since-upgrade"] == []
    await operator.apply(rollback)
    assert gates_of(operator.model) == before


async def test_only_the_hop_that_removes_a_gate_drops_it():
    plan = await with_gates("v1.35.4").plan("v1.37.3", Options(via=(Version.parse("v1.36.3"),)))
    first, second = (
        [step for stage in hop.stages for step in (*stage.steps_of(KeepSettings), *stage.steps_of(ReplaceFlags))]
        for hop in plan.hops
    )
    kept = ("kube-scheduler/--feature-gates",)
    assert first == [KeepSettings(settings=kept)]
    assert second == [
        KeepSettings(settings=kept, dropped_gates=(ON,)),
        KeepSettings(settings=(), dropped_gates=(ON,)),
        ReplaceFlags(gates=(f"kube-apiserver/{ON}", f"kubelet/{ON}", f"kube-proxy/{ON}")),
    ]


async def test_a_gate_that_is_set_after_planning_blocks():
    operator = Operator(sample(1, 1, version="v1.36.3"))
    plan = await operator.plan("v1.37.3")
    operator.model.configuration.proxy_gates = [GATE]
    operator.model.publish_configuration()
    with pytest.raises(PreflightError, match=GATE):
        await operator.apply(plan)


async def test_a_gate_whose_value_changes_during_the_run_is_not_dropped():
    operator = with_gates("v1.36.3")
    plan, arguments = await operator.plan("v1.37.3"), {"feature-gates": f"{GATE}=false"}

    def change():
        operator.model.configuration.extra_args["kube-apiserver"] = arguments
        operator.model.publish_configuration()

    when_stage_begins(operator, "replace-flags", change)
    with golden.raises(StepError, GATE, "kubeadm-config"):
        await operator.apply(plan)
    assert operator.model.configuration.extra_args["kube-apiserver"] == arguments


@pytest.mark.parametrize(("manager", "is_kept"), [(FIELD_MANAGER, True), ("kubectl-edit", False)])
async def test_manual_edits_are_kept_after_an_aborted_run_has_dropped_a_gate(manager, is_kept):
    """The API server has recorded a change of kubelet-config that is newer than the worker's config.yaml."""
    model = sample(1, 1, version="v1.36.3")
    config = model.store.find(CONFIG_MAPS, "kubelet-config", KUBE_SYSTEM)
    config["metadata"]["managedFields"] = [{"manager": manager, "time": "2026-01-01T00:00:00Z"}]
    model.nodes["w1"].kubelet.former_settings = f"{config['data']['kubelet']}maxPods: 200\n"
    plan = await Operator(model).plan("v1.37.3")
    assert any("kubelet/maxPods" in step.settings for step in plan.steps_of(KeepSettings)) == is_kept


@pytest.mark.parametrize(
    ("component", "before", "after"),
    [
        ("kubeadm", "featureGates: {A: yes, B: false}", "featureGates: {B: false}"),
        ("kubelet", '{"kind": "K", "featureGates": {"A": true}}', "kind: K"),
        (
            "kube-scheduler",
            "scheduler: {extraArgs: {feature-gates: 'A=1, B=0'}}",
            "scheduler: {extraArgs: {feature-gates: ' B=0'}}",
        ),
        (
            "kube-apiserver",
            "apiServer: {extraArgs: [{name: feature-gates, value: 'kube:A=true'}, {name: feature-gates, value: AB=t}]}",
            "apiServer: {extraArgs: [{name: feature-gates, value: AB=t}]}",
        ),
    ],
)
def test_nothing_else_changes_in_a_document(component, before, after):
    written = without_feature_gates(f"# a comment\n{before}\n", component, {"A"})
    assert (yaml.safe_load(written), written.startswith("# a comment")) == (yaml.safe_load(after), True)
