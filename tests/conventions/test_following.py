"""tests/support/following fails a test whose advice is faulty, and counts what it has checked."""

from pathlib import Path

import pytest

from tests.support.following.commands import commands_in, problems_of

FLAGS = ["--context", "prod"]
ADVISED = """
import pytest

from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.model.errors import StoppedError
from kubectl_upgrade.simulation import loop
from kubectl_upgrade.simulation.sample import sample
from tests.support.operator import Operator, when_stage_begins


def advise(fix):
    def stop():
        raise StoppedError("stopped", fix)

    operator = Operator(sample(1, 0))
    when_stage_begins(operator, "backup", stop)
    with pytest.raises(StoppedError):
        loop.run(operator.apply(loop.run(operator.plan())))


def test_sound():
    advise("kubectl upgrade-cp abort")


def test_also_sound():
    advise("kubectl get nodes")


def test_unknown_flag():
    advise("kubectl upgrade-cp abort --now")


def test_another_run():
    advise("kubectl upgrade-cp abort --run 0badcafe PLAN")
"""


def test_commands_end_where_a_reader_ends_them():
    text = (
        "run `kubectl get nodes`, or 'kubectl upgrade-cp abort' (see kubectl logs x); kubectl stays at v1.35\n"
        "then: kubectl upgrade-cp plan --waive 'a=b; c', and wait"
    )
    assert [command.words for command in commands_in(text)] == [
        ["get", "nodes"],
        ["abort"],
        ["logs", "x"],
        ["plan", "--waive", "a=b; c"],
    ]


@pytest.mark.parametrize(
    ("command", "is_faulty"),
    [
        ("kubectl --context prod cordon w1", False),
        ("kubectl upgrade-cp plan --context prod -o new.yaml", False),
        ("kubectl upgrade-cp show p.yaml", False),
        ("kubectl cordon w1", True),
        ("kubectl --context prod belongs to a package", True),
        ("kubectl upgrade-cp abort", True),
        ("kubectl upgrade-cp abort --context prod --without", True),
        ("kubectl upgrade-cp abort --context prod a b", True),
        ("kubectl upgrade-cp resume --context prod", True),
        ("kubectl upgrade-cp plan --context prod -o p.yaml", True),
    ],
)
def test_faults_that_need_no_cluster(command, is_faulty, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("p.yaml").touch()
    assert bool([*problems_of(*commands_in(command), FLAGS)]) == is_faulty


@pytest.mark.slow
def test_faulty_advice_fails_its_test_and_workers_add_up_their_counts(pytester, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(Path(__file__).parents[2]))
    pytester.makepyfile(test_advised=ADVISED)
    result = pytester.runpytest_subprocess("-p", "tests.support.following.plugin", "-n", "2")
    result.assert_outcomes(passed=2, failed=2)
    result.stdout.fnmatch_lines(["suggested commands: 4 checked, 3 *"])
    result.stdout.fnmatch_lines_random(["*--now: does not parse*", "*is refused: *--run 0badcafe*"])
