"""A run that finishes with an application down exits with 9, and its campaign keeps doing so."""

import json
import re

import pytest

from kubectl_upgrade.model.names import LOCK_NAME
from kubectl_upgrade.simulation.resources.api_paths import LEASES
from kubectl_upgrade.simulation.sample import sample
from tests.cli.program import run_program
from tests.support import golden
from tests.support.apps import App, break_by_release
from tests.support.health_gate import crash, repair
from tests.support.simulated_program import connected_to

UPGRADE = ("plan", "--to", "v1.36.4")
CAMPAIGN = ("--campaign", "jan")


@pytest.fixture
def model(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    with connected_to(sample(1, 2, "v1.36.3", pods_per_worker=1), monkeypatch) as connected:
        yield connected


def apply(*flags):
    return run_program("apply", "p.yaml", "--yes", *flags)


def approval_in(done):
    assert "--approve" in done.stderr, done.stderr
    return "--approve", re.search(r"--approve (\S+@\w+)", done.stderr)[1]


def finish_with_outage(model, planning=UPGRADE, *flags):
    """While the run is paused, the owners of shop/checkout break it, which does not stop the run."""
    app = App(model, "checkout", "w1", "w2", space="shop")
    assert run_program(*planning, "-o", "p.yaml").returncode == 0
    paused = apply("--only", "w1", *flags)
    assert paused.returncode == 8, paused.stderr
    break_by_release(app)
    return app, apply(*flags, *(approval_in(paused) if "--campaign" in flags else ()))


def test_the_run_cleans_up_and_tells_the_operator_and_the_report(model):
    _, done = finish_with_outage(model, UPGRADE, "--progress=json")
    assert done.returncode == 9
    golden.check_lines(done.stderr, "shop/checkout")
    last = json.loads(done.stdout.splitlines()[-1])
    assert (last["event"], last["exitCode"], "shop/checkout" in last["message"]) == ("ends", 9, True)
    assert model.store.find(LEASES, LOCK_NAME, "kube-system") is None
    assert not any(node.fence for node in model.nodes.values())
    report = json.loads(run_program("report", "-o", "json").stdout)
    assert (report["state"], [one["name"] for one in report["comparison"]["leftDown"]]) == ("done", ["shop/checkout"])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("planning", "flags", "exit_code"),
    [
        ((*UPGRADE, "--may-lose", "shop"), (), 9),
        (("plan", "--reboot", "always"), (), 9),
        (UPGRADE, ("--ignore-workload", "shop/checkout"), 0),
    ],
)
def test_only_ignoring_the_workload_excuses_its_outage(model, planning, flags, exit_code):
    _, done = finish_with_outage(model, planning, *flags)
    assert done.returncode == exit_code, done.stderr


@pytest.mark.slow
def test_a_rollback_exits_with_9_too(model):
    run_program(*UPGRADE, "-o", "up.yaml")
    assert run_program("apply", "up.yaml", "--yes").returncode == 0
    app = App(model, "checkout", "w1", "w2", space="shop")
    assert run_program("rollback", "-o", "p.yaml").returncode == 0
    assert apply("--pause-after", "workers").returncode == 8
    break_by_release(app)
    done = apply()
    assert done.returncode == 9, done.stderr


@pytest.mark.repeated
@pytest.mark.parametrize("end", ["recovery", "approval", "deletion"])
def test_a_campaign_exits_with_9_on_every_machine_until_the_outage_is_settled(model, monkeypatch, tmp_path, end):
    app, done = finish_with_outage(model, UPGRADE, *CAMPAIGN)
    actions = len(model.trace)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "next-job"))
    again = apply(*CAMPAIGN, "--approve", "result@00000000")
    assert (done.returncode, again.returncode, approval_in(again)) == (9, 9, approval_in(done))
    golden.check(again.stderr, "shop/checkout")

    if end == "recovery":
        repair(model, "checkout")
    if end == "deletion":
        app.delete()
    assert apply(*CAMPAIGN, *(approval_in(again) if end == "approval" else ())).returncode == 0

    # a later failure has nothing to do with the campaign
    if end == "recovery":
        crash(model, "checkout")
    assert apply(*CAMPAIGN).returncode == 0
    assert len(model.trace) == actions
