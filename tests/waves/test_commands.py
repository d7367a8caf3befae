"""`apply`, `prepare` and `status` on a directory: real processes and signals, simulated clusters."""

import asyncio
import io
import json
import os
import pty
import signal
import subprocess
import sys

import pytest

from kubectl_upgrade.cli.waves.counter import Counter, quiet_seconds
from kubectl_upgrade.cli.waves.survey import ask_each
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.state import Folder
from tests.cli.operator_shell import copied
from tests.cli.program import PROGRAM
from tests.support.health_gate import repair
from tests.support.operator import Operator, assert_upgraded, unfinished_run
from tests.waves.kills import campaign_with_kills
from tests.world.api_server import certificate, serving


def _actions(fleet):
    return sum(len(site.model.trace) for site in fleet.sites.values())


@pytest.mark.slow
def test_a_campaign_survives_random_kills(fleet):
    campaign = campaign_with_kills(fleet, clusters=5, parallel=2, kills=4, seed=1, say=print)
    assert campaign.interrupted


@pytest.mark.slow
def test_prepare_apply_and_status_name_each_context(fleet):
    fleet.add("eu-1"), fleet.add("eu-2", "canary")
    prepared = fleet.run("prepare", fleet.plans, "--parallel=2")
    assert prepared.returncode == 0, prepared.stderr
    assert "eu-2  ready   w2" in prepared.stderr
    assert "eu-2      + kubernetesVersion: v1.35.4" in prepared.stderr
    assert prepared.stderr.endswith("2 clusters: 2 ready\n")

    applied = fleet.run("apply", fleet.plans, "--campaign=c", "--yes", "--parallel=2", "--progress=json")
    first, *events, last = map(json.loads, applied.stdout.splitlines())
    assert (applied.returncode, first["event"], last["event"], last["exitCode"]) == (8, "wave-begins", "wave-ends", 8)
    assert {event["context"] for event in events} == {"eu-1", "eu-2"}
    approval = last["clusters"][1]["approval"]
    assert approval.startswith("canary@")
    assert last["fix"].endswith(f"to continue 1 paused cluster, add: --approve {approval}")

    status = json.loads(fleet.run("status", fleet.plans, "-o", "json").stdout)
    for clusters in (status["clusters"], last["clusters"]):
        rows = [(one["context"], one["state"], one["at"], one["approval"]) for one in clusters]
        assert rows == [("eu-1", "done", "", ""), ("eu-2", "paused", "v1.35.4/canary", approval)]
        assert ["healthy" in one["health"] for one in clusters] == [True, False]
    assert [one["nodesAtTarget"] for one in status["clusters"]] == [1, 2]


@pytest.mark.slow
def test_an_outage_halts_a_campaign_until_the_application_recovers(fleet):
    site = fleet.add("eu-1", "upgrade")
    fleet.add("eu-2")
    fleet.break_during_run(site, "checkout")

    def states(done):
        return [one["state"] for one in json.loads(done.stdout.splitlines()[-1])["clusters"]]

    apply, status = (
        ("apply", fleet.plans, "--campaign=c", "--yes", "--progress=json"),
        ("status", fleet.plans, "-ojson"),
    )
    for _ in range(2):
        done = fleet.run(*apply)
        assert (done.returncode, states(done)) == (9, ["outage", "pending"]), done.stderr
        assert "--approve result@" in done.stderr.splitlines()[-2]
    assert states(fleet.run(*status)) == ["outage", "pending"]
    tolerant = fleet.run(*apply, "--max-failures=1")
    assert (tolerant.returncode, states(tolerant)) == (9, ["outage", "done"])

    repair(site.model, "checkout")
    assert states(fleet.run(*status)) == ["done", "done"]
    assert fleet.run(*apply).returncode == 0


@pytest.mark.slow
def test_a_wrong_or_unknown_context_stops_the_whole_wave(fleet):
    for context in ("a", "b", "c", "d"):
        fleet.add(context)
    fleet.plan_of("b").rename(fleet.plan_of("typo"))
    fleet.plan_of("c").rename(fleet.plan_of("b"))
    done = fleet.run("apply", fleet.plans, "--yes")
    assert (done.returncode, fleet.started) == (3, [])
    assert "b.upgrade.yaml: the plan is for the cluster" in done.stderr
    assert "typo.upgrade.yaml: reading kubeconfig" in done.stderr


@pytest.mark.slow
def test_the_real_client_asks_each_context_in_a_forked_child(plans, tmp_path):
    with serving() as api:
        api.answers = [(200, {"metadata": {"uid": "of-another-cluster"}})]
        entries = {
            "clusters": [{"name": "c", "cluster": {"server": api.url, "certificate-authority": str(certificate())}}],
            "users": [{"name": name, "user": {"token": name}} for name in ("eu-1", "eu-2")],
            "contexts": [{"name": name, "context": {"cluster": "c", "user": name}} for name in ("eu-1", "eu-2")],
        }
        (tmp_path / "kubeconfig").write_text(json.dumps(entries))
        argv = [PROGRAM, "apply", plans, "--yes", "--kubeconfig", tmp_path / "kubeconfig"]
        done = subprocess.run(argv, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr.count("of-another-cluster")) == (3, 2), done.stderr
    asked = sorted((request.method, *request.header("Authorization")) for request in api.requests)
    assert asked == [("GET", "Bearer eu-1"), ("GET", "Bearer eu-2")]


@pytest.mark.slow
def test_changed_unreachable_and_unprepared_clusters_hold_up_no_other(fleet):
    changed, dark, no_packages, healthy = (fleet.add(context) for context in ("a1", "b", "c", "d"))
    fleet.add("a0")
    dark.model.api_cut_until = float("inf")
    no_packages.model.withdrawn.add("all")
    program = fleet.start("apply", fleet.plans, "--yes")
    assert fleet.serve(program, lambda: fleet.started)
    fleet.plan_of("a1").write_text(
        fleet.plan_of("a1").read_text().replace("\nhops:", "\nrecoveryLimitSeconds: 1801\nhops:")
    )
    done = fleet.finish(program)
    assert done.returncode == 5
    assert "a1.upgrade.yaml has changed since this command read it" in done.stderr
    assert done.stderr.count("5 clusters: 2 done, 1 invalid, 1 unreachable, 1 failed") == 1, done.stderr
    assert changed.model.trace == []
    assert_upgraded(healthy.model)


@pytest.mark.slow
def test_without_a_campaign_a_failure_halts_the_wave_and_a_repeat_continues_it(fleet):
    sites = [fleet.add("a"), fleet.add("b"), fleet.add("c")]
    sites[1].model.faults.add(Fault(kind="action-fails", action="apt-install-kubeadm"))
    done = fleet.run("apply", fleet.plans, "--yes")
    assert (done.returncode, fleet.started) == (5, ["a", "b"])
    assert "1 did not start, because failures exceed --max-failures" in done.stderr
    assert (fleet.run("apply", fleet.plans, "--yes").returncode, fleet.started) == (0, ["a", "b", "b", "c"])


@pytest.mark.slow
def test_forgetting_the_campaign_reboots_nothing_again_and_is_no_success(fleet):
    _, late = fleet.add("a", "reboot"), fleet.add("b", "reboot")
    assert fleet.run("apply", fleet.plans, "--campaign=c", "--yes", "--parallel=2").returncode == 0
    actions = _actions(fleet)
    late.model.api_cut_until = late.loop.time() + 20  # only while the parent reads the clusters
    done = fleet.run("apply", fleet.plans, "--yes")
    assert (done.returncode, _actions(fleet)) == (5, actions)
    assert "this maintenance has run before" in done.stderr
    assert "b  error: this plan belongs to campaign c" in done.stderr


@pytest.mark.slow
@pytest.mark.parametrize(
    ("number", "code", "message"),
    [(signal.SIGINT, 8, "a  stopping after the running step"), (signal.SIGTERM, 143, "a  detached")],
)
def test_a_signal_reaches_the_running_clusters_and_starts_no_more(fleet, number, code, message):
    first, _ = fleet.add("a"), fleet.add("b")
    program = fleet.start("apply", fleet.plans, "--campaign=c", "--yes")
    assert fleet.serve(program, lambda: first.model.trace)
    program.send_signal(number)
    fleet.wait_for_output(program, "no more clusters will start" if number == signal.SIGINT else "detaching")
    done = fleet.finish(program)
    assert (done.returncode, fleet.started) == (code, ["a"])
    assert message in done.stderr
    assert "2 clusters: 1 stopped, 1 pending" in done.stderr


@pytest.mark.slow
def test_a_killed_child_counts_as_a_failure_and_silence_is_explained(fleet):
    first, _ = fleet.add("a"), fleet.add("b")
    callers = []
    fleet.on_call = lambda pid, *_: callers.append(pid)
    program = fleet.start("apply", fleet.plans, "--yes")
    assert fleet.serve(program, lambda: first.model.trace)
    fleet.wait_for_output(program, "waiting for a; 1 running, 1 queued")
    os.kill(callers[-1], signal.SIGKILL)
    done = fleet.finish(program)
    assert (done.returncode, fleet.started) == (5, ["a"])
    assert "its process was killed by signal 9" in done.stderr


@pytest.mark.slow
def test_a_new_parent_waits_for_the_children_of_a_killed_one(fleet):
    first, second = fleet.add("a"), fleet.add("b")
    words = ("apply", fleet.plans, "--campaign=c", "--yes")
    old = fleet.start(*words)
    assert fleet.serve(old, lambda: first.model.trace)
    # while its calls get no answer, the orphaned child cannot exit
    old.kill()
    new = fleet.start(*words)
    fleet.wait_for_output(new, "for another command on this machine")
    assert fleet.finish(new).returncode == 0
    assert (fleet.started, fleet.most_at_work) == (["a", "a", "b"], 1)
    assert_upgraded(second.model)


@pytest.mark.slow
@pytest.mark.parametrize(("answer", "code"), [("y", 8), ("yes", 0)])
def test_one_confirmation_covers_the_wave(fleet, answer, code):
    fleet.add("a"), fleet.add("b")
    keyboard, terminal = pty.openpty()
    os.write(keyboard, f"{answer}\n".encode())
    done = fleet.run("apply", fleet.plans, stdin=terminal)
    os.close(keyboard), os.close(terminal)
    assert (done.returncode, bool(_actions(fleet))) == (code, code == 0)
    assert done.stderr.count("Type `yes`") == 1
    assert "upgrade v1.34.4 -> v1.35.4 (a, b)" in done.stderr


@pytest.mark.slow
def test_finished_and_failed_clusters_say_what_was_down(fleet):
    sites = [fleet.add("a"), fleet.add("b")]
    sites[1].model.faults.add(Fault(kind="action-fails", action="replace-control-plane"))
    applied = fleet.run("apply", fleet.plans, "--campaign=c", "--yes", "--progress=json")
    clusters = json.loads(applied.stdout.splitlines()[-1])["clusters"]
    assert [cluster["state"] for cluster in clusters] == ["done", "failed"]
    assert all("Down during the run: kube-system/coredns" in cluster["health"] for cluster in clusters)
    status = json.loads(fleet.run("status", fleet.plans, "-o", "json").stdout)
    assert status["clusters"][0]["health"] == clusters[0]["health"]


@pytest.mark.slow
def test_a_stopped_directory_prints_the_command_that_continues_it(fleet):
    fleet.add("eu-1"), fleet.add("eu-2")
    stopped = fleet.run("apply", fleet.plans, "--yes", "--parallel=2", "--max-failures=1", "--pause-after=prepare")
    assert copied(stopped.stderr) == ["apply", str(fleet.plans), "--yes", "--parallel", "2", "--max-failures", "1"]
    assert (stopped.returncode, fleet.run(*copied(stopped.stderr)).returncode) == (8, 0)


@pytest.mark.slow
def test_the_command_for_a_paused_directory_has_its_approval(fleet):
    fleet.add("eu-1", "canary")
    paused = fleet.run("apply", fleet.plans, "--yes", "--campaign=c")
    assert (paused.returncode, fleet.run(*copied(paused.stderr)).returncode) == (8, 0)


@pytest.mark.slow
@pytest.mark.parametrize("command", ["status", "check"])
def test_reading_a_fleet_closes_the_record_of_a_run_that_has_ended_elsewhere(fleet, command):
    site = fleet.add("a", "upgrade")
    assert fleet.run("apply", fleet.plans, "--yes", "--pause-after=first-control-plane").returncode == 8
    own = site.model.folder
    colleague = Operator(site.model, Folder(1, "colleague"))
    run = site.loop.run_until_complete(unfinished_run(site.model))
    site.loop.run_until_complete(colleague.apply(load_checked(fleet.plan_of("a").read_bytes(), "a"), take_over=run))
    ((record,),) = own.runs.values()
    assert not record.finished
    fleet.run(command, fleet.plans if command == "status" else "--contexts=a")
    assert record.finished
    # otherwise, each cluster of a large fleet would read the journals of all the others
    assert fleet.reads_of_all_journals == 0


@pytest.mark.slow
@pytest.mark.parametrize("is_terminal", [True, False])
def test_a_log_gets_no_counter_for_work_of_a_few_seconds(monkeypatch, is_terminal):
    stderr = io.StringIO()
    stderr.isatty = lambda: is_terminal
    monkeypatch.setattr(sys, "stderr", stderr)
    counter = Counter("reading plans", 2)
    ask_each(["a"], lambda _: asyncio.sleep(2.5), 1, quiet_seconds())
    counter.advance()
    if is_terminal:
        assert "reading plans: 1 of 2" in stderr.getvalue()
    else:
        assert not stderr.getvalue()
