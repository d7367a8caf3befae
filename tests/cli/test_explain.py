"""`explain` for all checks and steps, for one of them, and for an unknown name."""

import json
import re
from collections.abc import Callable
from pathlib import Path

import pytest
from ruamel.yaml import YAML

from kubectl_upgrade.checks import CHECKS
from kubectl_upgrade.cli import manual
from kubectl_upgrade.cli.commands.explain import explain, values
from kubectl_upgrade.model.errors import UsageError
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.stages.targets import stage_targets
from kubectl_upgrade.planner.order.stage_purposes import STAGES
from kubectl_upgrade.steps import CURRENT_STEPS, STEPS
from kubectl_upgrade.steps.targets import WholeCluster, Worker
from kubectl_upgrade.steps.traits import actions_run
from kubectl_upgrade.steps.try_pod import TakePodBaseline
from tests.support import golden

PLANS = sorted((Path(__file__).parents[2] / "plans").glob("*.yaml"))


@pytest.fixture
def explained(capsys: pytest.CaptureFixture[str]) -> Callable[[str], str]:
    def text(name: str) -> str:
        explain(name)
        return " ".join(capsys.readouterr().out.split())

    return text


def test_without_a_name_it_lists_every_check_step_and_stage(capsys: pytest.CaptureFixture[str]) -> None:
    explain("")
    lines = capsys.readouterr().out.splitlines()
    listed = {line[2:].split()[0] for line in lines if line[:2] in {"* ", "  "}}
    assert listed == {*CHECKS, *CURRENT_STEPS, *STAGES, *manual.titles()}
    assert {"guides/troubleshooting", "reference/glossary", "updating", "security"} <= listed
    assert "pin-etcd" in STEPS.keys() - CURRENT_STEPS.keys()
    starred = {line.split()[1] for line in lines if line.startswith("* ")}
    assert {"etcd-healthy", "package-lock"}.isdisjoint(starred)
    assert starred == {name for name, check in CHECKS.items() if check.waivable}


def test_explain_shows_how_to_waive_a_check(explained: Callable[[str], str]) -> None:
    text = explained("cgroup-v1")
    golden.check(
        text, "1.35", "v1", "failCgroupV1", "SystemVerification", "--waive", "cgroup-v1=REASON@until=YYYY-MM-DD"
    )


def test_explain_says_whether_a_check_can_block_and_be_waived(explained: Callable[[str], str]) -> None:
    text = explained("nodes-ready")
    golden.check(text)
    golden.check(explained("kubelets-via-endpoint"))


def test_explain_describes_steps_and_their_options(explained: Callable[[str], str]) -> None:
    drain = explained("drain-node")
    assert "with timeoutSeconds (default 900)" in drain
    golden.check(drain, "emptyDir")
    assert "undo uncordon-node" in drain
    assert "with version (required)" in explained("kubeadm-apply")
    assert "runs apt-install-kubelet" in explained("install-kubelet")
    golden.check(explained("wait-control-plane"))
    golden.check(explained("wait-etcd"))


@pytest.mark.parametrize("name", [*CHECKS, *STEPS, *STAGES])
def test_every_explanation_fits_a_terminal(name: str, capsys: pytest.CaptureFixture[str]) -> None:
    explain(name)
    text = capsys.readouterr().out
    assert re.match(rf"{name} \((check|step|stage)\)", text)
    assert all(len(line) <= 120 for line in text.splitlines()[1:])


@pytest.mark.parametrize(
    ("name", "suggestion"),
    [
        ("cgroups-v1", "cgroup-v1"),
        ("drain_node", "drain-node"),
        ("etcd-member", "etcd-members"),
        ("zzz", "explain"),
        ("guides/recover", "guides/recovery"),
        ("guides/recovery/no-such-section", "guides/recovery"),
        ("../README", "explain"),
        ("docs/machine-deployments.md", "guides/workers/machinedeployments"),
        ("guides/air-gap", "guides/packages/air-gapped-clusters"),
        ("exit-codes", "reference/output/exit-codes"),
        ("ipvs", "guides/maintenance/"),
        ("guides/take-over/if-the-plan-file-is-lost", "guides/troubleshooting/if-the-plan-file-is-lost"),
        ("prepareahead", "prepareAhead"),
    ],
)
def test_an_unknown_name_is_a_usage_error(name: str, suggestion: str) -> None:
    with pytest.raises(UsageError) as caught:
        explain(name)
    golden.check(caught.value.fix, suggestion)
    assert caught.value.exit_code == 2


@pytest.mark.parametrize("file", PLANS, ids=lambda file: file.stem)
def test_every_stage_of_a_plan_is_explained(file: Path) -> None:
    plan = load_checked(file.read_bytes(), file.name)
    pools = {pool.name for pool in plan.pools}
    assert {stage.stage for hop in plan.hops for stage in hop.stages} <= {*STAGES, *STEPS, *pools}


@pytest.mark.parametrize("file", PLANS, ids=lambda file: file.stem)
def test_steps_run_the_actions_that_explain_names(file: Path) -> None:
    plan = load_checked(file.read_bytes(), file.name)
    for place in stage_targets(plan):
        if isinstance(place.target, WholeCluster):
            continue
        for planned in place.stage.steps:
            action = planned.step.action(place.target, plan.cluster_configuration)
            if isinstance(planned.step, TakePodBaseline) and not isinstance(place.target, Worker):
                assert action is None
            else:
                assert (action.name if action else None) in (actions_run(type(planned.step)) or (None,))


@pytest.mark.parametrize("name", ["three-control-planes", "single-control-plane", "patch-night"])
def test_a_plan_leaves_out_every_default_that_is_explained(name: str) -> None:
    (file,) = (one for one in PLANS if one.stem == name)
    for hop in YAML(typ="safe").load(file)["hops"]:
        for step in (step for stage in hop["stages"] for step in stage["steps"]):
            explained = {value.name: value.default for value in values(STEPS[step["do"]])}
            for field, value in step.get("with", {}).items():
                text = json.dumps(value).strip('"')
                assert explained[field] != f"default {text}", (step["do"], field)


@pytest.mark.parametrize("name", ["prepareAhead", "keepMajority", "drainTimeout", "no-backup", "blocker/cgroup-v1"])
def test_fields_and_warnings_are_explained(explained: Callable[[str], str], name: str) -> None:
    golden.check(explained(name), name.partition("/")[0])
