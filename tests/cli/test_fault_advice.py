"""If a fault of a rehearsal never fires, the error suggests one that does."""

import re
from pathlib import Path

import pytest

from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.simulation import loop
from kubectl_upgrade.simulation.sample import sample
from tests.cli.program import run_program
from tests.support.operator import Operator

PLAN = Path(__file__).parents[2] / "plans" / "single-control-plane.yaml"


@pytest.mark.slow
@pytest.mark.parametrize("fault", ["node-stays-away,node=w1", "kubeadm-killed,node=w1", "api-unreachable,node=w1"])
def test_the_suggested_fault_fires(fault):
    missed = run_program("rehearse", PLAN, "--pace", "0", "--fault", fault)
    assert missed.returncode == 2
    suggested = re.search(r"`--fault (\S+)`", missed.stderr)[1]
    followed = run_program("rehearse", PLAN, "--pace", "0", "--fault", suggested)
    assert followed.returncode == 0, followed.stderr
    assert f"fault {suggested}: fired" in followed.stdout


@pytest.mark.slow
@pytest.mark.parametrize(("fault", "cause"), [("drain-blocked", "drain"), ("workload-crashes", "CrashLoopBackOff")])
def test_a_broken_application_stops_one_apply(fault, cause, tmp_path):
    plan = tmp_path / "p.yaml"
    plan.write_text(write(loop.run(Operator(sample(1, 2)).plan())))
    assert run_program("rehearse", plan, "--fault", f"{fault},node=w1").returncode == 2
    done = run_program("rehearse", plan, "--pace", "0", "--fault", fault)
    assert done.returncode == 0, done.stderr
    (error,) = re.findall(r"(?s)\nerror: .*?   -> ", done.stdout)
    assert "shop/web" in error
    assert cause in error


def test_a_rehearsal_names_no_file_that_it_has_not_written():
    plan = Path(__file__).parents[2] / "plans/single-control-plane.yaml"
    done = run_program("rehearse", plan, "--fault", "action-fails,node=cp1,action=pull-images")
    output = done.stdout + done.stderr
    assert (done.returncode, "error:" in output, ".txt" in output) == (0, True, False)
