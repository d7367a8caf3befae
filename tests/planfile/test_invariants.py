"""Validation refuses a plan that somebody has made unsafe, and names the line."""

import re
from dataclasses import dataclass
from pathlib import Path

import pytest
import yaml

from kubectl_upgrade.documents.yaml import read_yaml
from kubectl_upgrade.model.errors import PlanError
from kubectl_upgrade.planfile.invariants import INVARIANTS, check
from kubectl_upgrade.planfile.invariants.resolved_plan import resolve_plan
from kubectl_upgrade.planfile.read import load_checked, load_unchecked, unchecked_plan
from tests.support import golden
from tests.support.etcd_stages import with_etcd_stages
from tests.support.stages import stage_names

WAIT_ETCD = "    - {do: wait-etcd, with: {members: 3, timeoutSeconds: 300}}\n"
DRAIN = "    - {do: drain-node, with: {timeoutSeconds: 900, onTimeout: stop, emptyDir: delete, unmanagedPods: stop}}\n"
PLANS, DATA = Path(__file__).parents[2] / "plans", Path(__file__).parent / "data"
UNCORDON = "    - {do: uncordon-node}\n"


@dataclass(frozen=True)
class Edit:
    """A change to the plan, and the expected error. data/unsafe_edits.yaml explains the fields."""

    invariant: str
    message: str
    line: str
    old: str
    new: str
    stage: str = ""
    hops: int = 1
    etcd_moves: bool = False
    etcd_on_workers: bool = False
    rollback: bool = False
    two_steps: bool = False
    by_kubeadm: bool = False


EDITS = [
    Edit(invariant, **edit)
    for invariant, edits in yaml.safe_load((DATA / "unsafe_edits.yaml").read_text()).items()
    for edit in edits
]
each_edit = pytest.mark.parametrize("edit", EDITS, ids=lambda edit: f"{edit.invariant}: {edit.message[:50]}")


def _unsafe_plan(edit: Edit, three: str) -> str:
    text = _two_hops(three) if edit.hops == 2 else three
    if edit.rollback or edit.two_steps:
        name = "rollback" if edit.rollback else "two-steps"
        text = (DATA / f"{name}-by-kubeadm.yaml" if edit.by_kubeadm else PLANS / f"{name}.yaml").read_text()
    if edit.etcd_on_workers:
        text = text.replace("- name: workers\n", "- name: workers\n  etcdMembers: true\n")
    return _apply_edit(_with_etcd_moves(text) if edit.etcd_moves else text, edit)


@each_edit
def test_an_unsafe_edit_is_refused_with_its_line(edit: Edit, three: str) -> None:
    text = _unsafe_plan(edit, three)
    with pytest.raises(PlanError) as refused:
        load_checked(text.encode(), "p.yaml")
    lines = [line for line in refused.value.message.splitlines() if edit.message in line]
    assert lines, refused.value.message
    number = int(lines[0].split(":")[1])
    assert edit.line.strip() in text.splitlines()[number - 1], lines[0]


@each_edit
def test_an_unsafe_edit_violates_its_invariant(edit: Edit, three: str) -> None:
    """Runs only that invariant, so that `make mutation` need not repeat this test for the mutants of all others."""
    text = _unsafe_plan(edit, three)
    document = read_yaml(text.encode())
    (invariant,) = (known for known in INVARIANTS if known.__name__ == edit.invariant)
    problems = list(invariant(resolve_plan(unchecked_plan(document, "p.yaml"))))
    matching = [problem for problem in problems if edit.message in problem.told("plan")]
    assert matching, problems
    number, _ = min(document.position(problem.where) for problem in matching)
    assert edit.line.strip() in text.splitlines()[number - 1]
    for problem in matching:
        assert problem.where in document.positions, f"{problem.where} is not in the plan"
        assert problem.fix == "" or re.match(r"[a-z`]", problem.fix), f"{problem.fix!r} does not say what to do"


@pytest.mark.repeated
@pytest.mark.parametrize(
    "path", sorted([*PLANS.glob("*.yaml"), *DATA.glob("*-by-kubeadm.yaml")]), ids=lambda path: path.stem
)
def test_an_unedited_plan_is_safe(path):
    assert check(load_unchecked(path.read_bytes(), path.name)) == []


def test_every_invariant_has_an_edit() -> None:
    assert {edit.invariant for edit in EDITS} == {invariant.__name__ for invariant in INVARIANTS}


def test_kubeadm_node_cannot_come_first(three: str) -> None:
    first, others = _stage(three, "first-control-plane"), _stage(three, "other-control-planes")
    with golden.raises(PlanError, "kubeadm-node"):
        load_checked(three.replace(others, "").replace(first, others + first).encode(), "p.yaml")


def test_two_hops_are_safe(three: str) -> None:
    assert load_checked(_two_hops(three).encode(), "p.yaml").hops[1].to.minor == 36


def test_a_waiver_lifts_the_drain(three: str) -> None:
    waiver = '- {check: drain, covers: all, reason: one node has nowhere to drain to, until: "2026-12-24"}'
    text = three.replace("waivers:\n", f"waivers:\n{waiver}\n").replace(DRAIN, "").replace(UNCORDON, "")
    assert load_checked(text.encode(), "p.yaml").waivers[0].check == "drain"


def test_workers_may_be_left_behind_within_the_skew(three: str) -> None:
    text = three[: three.index("  # Pool workers, 1 node")]
    assert len(load_checked(text.encode(), "p.yaml").hops[0].stages) == 4


def test_external_etcd_needs_no_wait_for_it(three: str) -> None:
    text = three.replace("etcd: stacked", "etcd: external").replace(WAIT_ETCD, "")
    text = re.sub(r"etcdMember: .*", "etcdMember: external", text)
    text = re.sub(r"\n    etcd: sha256:.*", "", text).replace("etcd: 3.6.5", "etcd: external")
    text = re.sub(r" *- {do: kubelet-via-.*\n", "", text)
    assert load_checked(text.encode(), "p.yaml").cluster_configuration.etcd == "external"


def test_patch_upgrade_needs_no_drain(single: str) -> None:
    assert "drain-node" not in single
    assert check(load_checked(single.encode(), "p.yaml")) == []


def test_a_kubelet_a_minor_behind_is_drained_also_in_a_patch_upgrade(single: str) -> None:
    text = single.replace("  kubelet: v1.35.4", "  kubelet: v1.34.9")
    with golden.raises(PlanError, "replace-kubelet", "v1.34", "v1.35"):
        load_checked(text.encode(), "p.yaml")


def test_non_disruptive_steps_may_run_on_all_nodes_at_once(three: str) -> None:
    steps = "[{do: fetch-packages, with: {version: v1.35.4}}, {do: pull-images, with: {version: v1.35.4}}]"
    prepare = f"  - {{stage: prepare, targets: all, workersInParallel: true, steps: {steps}}}\n"
    first = _stage(three, "first-control-plane")
    assert "prepare" in stage_names(load_checked(three.replace(first, prepare + first).encode(), "p.yaml").hops[0])


@pytest.mark.slow
def test_a_plan_with_excessive_work_is_refused_quickly(three: str) -> None:
    steps = ", ".join(f"{{do: mark-node, as: m{number}}}" for number in range(99))
    huge = three + "".join(f"  - {{stage: s{number}, targets: all, steps: [{steps}]}}\n" for number in range(190))
    uid = "0000-4000-8000-000000000000"
    nodes = "".join(f"  - {{name: n{i}, uid: {i:08x}-{uid}, address: 10.0.0.{i}}}\n" for i in range(100))
    huge = huge.replace("  nodes:\n", f"  nodes:\n{nodes}")
    with golden.raises(PlanError):
        load_checked(huge.encode(), "p.yaml")


def test_etcd_members_may_move_first(three: str) -> None:
    stages = [stage.stage for stage in load_checked(_with_etcd_moves(three).encode(), "p.yaml").hops[0].stages]
    assert stages[:3] == ["prepare-etcd", "etcd-members", "first-control-plane"]


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        (WAIT_ETCD, "", "wait-etcd"),
        ("    - {do: mark-node}\n", "", "not marked"),
        (
            "    steps:\n    - {do: mark-node}",
            "    workersInParallel: true\n    steps:\n    - {do: mark-node}",
            "in parallel",
        ),
        ("version: v1.34.4, tim", "version: v1.35.4, tim", "v1.35.4"),
        ("3.6.6-0", "latest", "such as 3.5.32-0"),
        ("3.6.6-0", "3.6.6-0;reboot", "such as 3.5.32-0"),
    ],
)
def test_moving_an_etcd_member_needs_the_usual_precautions(three: str, old: str, new: str, message: str) -> None:
    text = _with_etcd_moves(three)
    block = _stage(text, "etcd-members")
    assert old in block
    with golden.raises(PlanError, message):
        load_checked(text.replace(block, block.replace(old, new, 1)).encode(), "p.yaml")


def _with_etcd_moves(text: str) -> str:
    return with_etcd_stages(text, "v1.34.4", "3.6.6-0", ["cp1", "cp2", "cp3"])


def _apply_edit(text: str, edit: Edit) -> str:
    if edit.stage == "everywhere":
        return text.replace(edit.old, edit.new)
    if edit.stage:
        block = _stage(text, edit.stage)
        assert edit.old in block
        return text.replace(block, block.replace(edit.old, edit.new, 1), 1)
    assert edit.old in text
    if edit.hops == 2:
        head, second = text[: text.rindex("- from:")], text[text.rindex("- from:") :]
        return head + second.replace(edit.old, edit.new, 1)
    return text.replace(edit.old, edit.new, 1)


def _stage(text: str, name: str) -> str:
    """The lines of this stage in the first hop."""
    start = text.index(f"  - stage: {name}\n")
    end = re.compile(r"^(  #|#|- from|\Z)", re.MULTILINE).search(text, start)
    assert end
    return text[start : end.start()]


def _two_hops(text: str) -> str:
    """Add a second hop to v1.36.4 with the same stages."""
    hop = text[text.index("- from: v1.34.4") :]
    further = hop.replace("v1.35.4", "v1.36.4").replace("v1.34.4", "v1.35.4")
    return text.replace("to: v1.35.4}", "to: v1.36.4}", 1) + further
