"""Steps as they are written in a plan file."""

import pytest

from kubectl_upgrade.documents.codec import decoder, encode
from kubectl_upgrade.documents.problem import format_location
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.plan import PlannedStep
from kubectl_upgrade.steps.components.kubeadm import KubeadmApply
from kubectl_upgrade.steps.run_label import MarkNode
from tests.support import golden


def _decode(entry):
    problems = []
    planned = decoder(PlannedStep)(entry, (), problems)
    return planned, [f"{format_location(problem.where)}: {problem.message}" for problem in problems]


@pytest.mark.parametrize(
    ("planned", "entry"),
    [
        (PlannedStep(MarkNode()), {"do": "mark-node"}),
        (
            PlannedStep(KubeadmApply(version=Version(1, 35, 4), ignore_preflight_errors=("Swap",)), "again"),
            {
                "do": "kubeadm-apply",
                "with": {"version": "v1.35.4", "ignorePreflightErrors": ["Swap"]},
                "as": "again",
            },
        ),
    ],
)
def test_a_step_survives_the_round_trip(planned, entry):
    assert encode(planned) == entry
    assert _decode(entry) == (planned, [])


@pytest.mark.parametrize(
    ("entry", "message"),
    [
        ({"do": "rm"}, "after-drain"),
        ({"do": ["rm"]}, "list"),
        ({"with": {}}, "required"),
        ({"do": "wait-etcd"}, "required"),
        ({"do": "wait-etcd", "with": [3]}, "expected"),
        ({"do": "wait-etcd", "with": {"members": True}}, "with.members"),
        ({"do": "wait-etcd", "with": {"members": 3, "command": "sh"}}, 'with.command: unknown field "command"'),
        ({"do": "kubeadm-apply", "with": {"version": "v1.35.4; reboot"}}, "with.version"),
        (
            {"do": "kubeadm-apply", "with": {"version": "v1.35.4", "ignorePreflightErrors": ["All"]}},
            "with.ignorePreflightErrors",
        ),
    ],
)
def test_a_wrong_step_is_refused(entry, message):
    _, problems = _decode(entry)
    golden.check(problems[0].splitlines()[0], message)
