"""The scripts that `show --text` prints are all that can run on a node."""

import re
from dataclasses import replace

import pytest

from kubectl_upgrade import node
from kubectl_upgrade.package_families import FAMILIES
from kubectl_upgrade.repair.plans import steps as repair_steps
from kubectl_upgrade.repair.plans.plan import RepairStage
from kubectl_upgrade.repair.plans.plan_file import load_any
from kubectl_upgrade.review.node_scripts import node_scripts
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.steps import STEPS
from kubectl_upgrade.steps.restart import KEEP_REPLACEMENT
from kubectl_upgrade.steps.traits import actions_run
from tests.support.operator import Operator
from tests.support.plan_edits import PLANS
from tools.shell_files import NODE, scripts_in

SCRIPTS = scripts_in(NODE)
ACTIONS = {file.stem for path, file in SCRIPTS.items() if path.startswith("actions/")}


def example(name):
    return load_any((PLANS / f"{name}.yaml").read_bytes(), name)


@pytest.mark.parametrize(
    ("plan", "script"),
    [
        pytest.param("three-control-planes", "actions/apt-install-kubelet.sh", id="called by another action"),
        pytest.param("three-control-planes", "install.sh", id="piped to the node"),
        pytest.param("three-control-planes", "facts/etcd.sh", id="a fact"),
        pytest.param("rollback", "actions/cancel-etcd-downgrade.sh", id="run by abort"),
        pytest.param("three-control-planes", "actions/end-replacement.sh", id="run by abort after an interruption"),
        pytest.param("repair/lost-quorum", "actions/listen-on-etcd-ports.sh", id="between the steps of a repair"),
        pytest.param("repair/lost-quorum", "actions/test-write.sh", id="after a repair"),
    ],
)
def test_scripts_that_are_no_step_of_the_node_are_shown(plan, script):
    assert node_scripts(example(plan), "cp2")[script] == SCRIPTS[script].read_text()


def test_actions_of_other_roles_and_package_families_are_not_shown():
    assert "actions/cancel-etcd-downgrade.sh" not in node_scripts(example("rollback"), "w1")
    assert "actions/dnf-install-kubelet.sh" not in node_scripts(example("rollback"), "cp1")


def test_a_workers_certificate_is_issued_on_a_control_plane():
    stage = RepairStage(stage="kubelets", targets=("w1",), steps=("renew-kubelet-certificate",))
    plan = replace(example("repair/lost-quorum"), stages=(stage,))
    assert "actions/issue-kubelet-certificates.sh" in node_scripts(plan, "cp1")
    assert "actions/issue-kubelet-certificates.sh" not in node_scripts(plan, "w1")


def test_every_script_follows_from_the_declaration_of_some_step():
    declared = {action for step in STEPS.values() for action in (*actions_run(step), step.ABORT_ACTION) if action}
    declared.update([*repair_steps.STEPS, KEEP_REPLACEMENT.name])
    declared.update(step.control_plane_action.name for step in repair_steps.STEPS.values() if step.control_plane_action)
    shown = node.scripts_for(declared, facts=node.fact_names(), families=FAMILIES)
    assert SCRIPTS.keys() - shown.keys() == {"actions/remove-backups.sh"}  # `backups` runs it, without a plan


def test_an_action_is_only_called_in_the_way_that_show_follows():
    followed = re.compile(r'"(\$\{0%/\*\}|\$bundle/actions)/(\$family-)?[a-z-]+\.sh"')
    names = "|".join([*ACTIONS, "fetch-packages", "install-kubeadm", "install-kubelet"])
    for path, file in SCRIPTS.items():
        code = re.sub(r"(?m)^\s*#.*", "", file.read_text())
        for word in code.split():
            if ".sh" in word and re.search(rf"\b({names})\.sh", word):
                assert followed.match(word), f'{path}: write "${{0%/*}}/NAME.sh"'


@pytest.mark.slow
async def test_an_upgrade_starts_only_actions_that_are_shown():
    operator = Operator(sample(3, 1))
    plan = await operator.plan()
    await operator.apply(plan)
    for name in operator.model.nodes:
        started = {f"actions/{record.action}.sh" for record in operator.model.trace if record.node == name}
        assert started
        assert started <= node_scripts(plan, name).keys()
