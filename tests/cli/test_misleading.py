"""Small things that misled people who met the tool for the first time."""

from pathlib import Path

import pytest

from kubectl_upgrade.cli.flags.workers import whole_seconds
from kubectl_upgrade.cli.rehearsal.faults import parse_faults
from tests.cli.program import run_program
from tests.support import golden

PLAN = Path("plans/three-control-planes.yaml")


def test_a_killed_kubeadm_is_kubeadm_and_a_step_may_stand_for_its_action() -> None:
    assert [fault.action for fault in parse_faults(["kubeadm-killed,node=cp2"])] == ["kubeadm-apply", "kubeadm-node"]
    assert "apt-install-kubelet" in {fault.action for fault in parse_faults(["action-fails,action=install-kubelet"])}


@pytest.mark.parametrize(("text", "seconds"), [("600", 600), ("10m", 600), ("1h30m", 5400), (900, 900)])
def test_durations_are_typed_as_in_kubernetes(text: str | int, seconds: int) -> None:
    assert whole_seconds(text) == seconds


@pytest.mark.parametrize("text", ["0", "1.5s", "25h", "soon"])
def test_a_duration_that_no_plan_can_hold_is_refused(text: str) -> None:
    with pytest.raises(ValueError, match="expected: "):
        whole_seconds(text)


@pytest.mark.parametrize(
    "words",
    [
        "status -o wide",
        "plan --canary x",
        f"apply {PLAN} --auto-approve",
    ],
)
def test_wrong_flags_are_explained_in_our_own_words(words: str) -> None:
    ended = run_program(*words.split())
    assert ended.returncode == 2
    golden.check(ended.stderr)
    assert "Value error" not in ended.stderr
