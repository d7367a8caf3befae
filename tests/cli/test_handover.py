"""Every command closes this machine's record of a run that another client has ended, but only on evidence."""

import asyncio
import json
import ssl
from base64 import b64encode
from hashlib import sha256
from pathlib import Path
from shutil import copytree

import pytest

from kubectl_upgrade.engine.run_state.history import History
from kubectl_upgrade.model.names import LOCK_NAME, REPAIR_RUN_SUFFIX, RUN_LABEL
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.repair.plans.plan import state_key
from kubectl_upgrade.repair.plans.plan_file import write_repair
from kubectl_upgrade.simulation.resources.api_paths import LEASES
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.world.state.directory import DirectoryState, default_root
from tests.cli.program import run_program
from tests.repair.model import BACKUP, CA, Cluster
from tests.repair.world import Site
from tests.support import golden, harm
from tests.support.commands import kubelets, run
from tests.support.simulated_program import connected_to

FROM, PATCH, MINOR = "v1.36.3", "v1.36.4", "v1.37.3"
PAUSE = ("--yes", "--pause-after", "first-control-plane")


@pytest.fixture
def model(tmp_path, monkeypatch):
    """A cluster whose run of p.yaml has paused on the machine `first`."""
    monkeypatch.chdir(tmp_path)
    use(monkeypatch, "first")
    with connected_to(sample(1, 1, FROM, pods_per_worker=1), monkeypatch) as connected:
        run("plan", "--to", PATCH, "--no-availability-probe", "-o", "p.yaml")
        run("apply", "p.yaml", *PAUSE, code=8)
        yield connected


def use(monkeypatch, machine):
    monkeypatch.setenv("XDG_STATE_HOME", str(Path(machine).resolve()))


def states():
    """Of this machine's runs, by their IDs."""
    return {one["run"][:8]: one["state"] for one in json.loads(run("runs", "-o", "json").stdout)}


def hand_over(monkeypatch, how="apply"):
    """A colleague finishes or aborts the run, and plans the next upgrade. Returns the run's ID."""
    (run_id,) = states()
    use(monkeypatch, "second")
    run(how, "p.yaml", "--yes", "--take-over" if how == "apply" else "--run", run_id)
    run("plan", "--to", MINOR if how == "apply" else PATCH, "--no-availability-probe", "-o", "next.yaml")
    use(monkeypatch, "first")
    return run_id


def delete_lock(model):
    harm.delete(model, LEASES, model.store.find(LEASES, LOCK_NAME, "kube-system"))


@pytest.mark.repeated
@pytest.mark.parametrize("how", ["apply", "abort"])
def test_the_first_operator_applies_the_next_plan(model, monkeypatch, how):
    run_id = hand_over(monkeypatch, how)
    seconds = json.loads(run("report", "-o", "json").stdout)["seconds"]
    run("apply", "next.yaml", "--yes")
    assert set(kubelets(model).values()) == {MINOR if how == "apply" else PATCH}
    assert states()[run_id] == "ended elsewhere"
    report = json.loads(run("report", run_id, "-o", "json").stdout)
    assert (report["state"], report["seconds"]) == ("ended elsewhere", seconds)


@pytest.mark.slow
def test_every_command_closes_the_record_and_changes_nothing_in_the_cluster(model, monkeypatch):
    run_id = hand_over(monkeypatch)
    commands = [
        (0, "status"),
        (0, "status", "p.yaml"),
        (0, "check", "--to", MINOR),
        (0, "plan", "--to", MINOR, "-o", "other.yaml"),
        (0, "rollback", "-o", "back.yaml"),
        (0, "diff", "next.yaml"),
        (0, "backups"),
        (0, "host-keys"),
        (0, "abort"),
        (3, "apply", "p.yaml", "--yes"),
    ]
    actions = len(model.trace)
    for number, (code, *words) in enumerate(commands):
        use(monkeypatch, copytree("first", f"copy-{number}"))
        said = run(*words, code=code).stderr
        assert states() == {run_id: "ended elsewhere"}, words
        assert "unfinished" not in said
        golden.check_lines(said, run_id, "ended")
    assert len(model.trace) == actions
    use(monkeypatch, "first")
    run("plan", "--to", MINOR, "-o", "p.yaml")  # the file is no longer protected


@pytest.mark.slow
def test_the_record_is_closed_while_the_colleague_runs_the_next_plan(model, monkeypatch):
    run_id = hand_over(monkeypatch)
    use(monkeypatch, "second")
    run("apply", "next.yaml", *PAUSE, code=8)
    use(monkeypatch, "first")
    run("status")
    assert states() == {run_id: "ended elsewhere"}
    assert model.store.find(LEASES, LOCK_NAME, "kube-system")


@pytest.mark.slow
def test_a_deleted_lock_is_no_evidence(model):
    delete_lock(model)
    run("status")
    assert [*states().values()] == ["unfinished"]
    run("apply", "p.yaml", "--yes")


@pytest.mark.slow
def test_nothing_is_closed_while_a_node_is_silent_or_another_process_has_the_record(model, monkeypatch):
    run_id = hand_over(monkeypatch)
    model.nodes["cp1"].cut_until = float("inf")
    run_program("status")
    model.nodes["cp1"].cut_until = 0
    journal = asyncio.run(DirectoryState(default_root()).resume(next(default_root().glob("*/unfinished")).parent.name))
    run("status")
    asyncio.run(journal.close())
    assert states() == {run_id: "unfinished"}


@pytest.mark.slow
def test_a_run_whose_label_remains_is_left_to_abort(model, monkeypatch):
    run_id = hand_over(monkeypatch, "abort")
    labels = model.node_object(model.nodes["w1"])["metadata"]["labels"]
    labels[RUN_LABEL] = run_id
    run("status")
    golden.check_lines(run("apply", "p.yaml", "--yes", code=3).stderr, "abort")
    run("abort")
    assert RUN_LABEL not in model.node_object(model.nodes["w1"])["metadata"]["labels"]


@pytest.mark.slow
@pytest.mark.usefixtures("model")
def test_prepare_closes_the_record(monkeypatch):
    run_id = hand_over(monkeypatch)
    run("prepare", "next.yaml")
    assert states() == {run_id: "ended elsewhere"}


@pytest.mark.slow
def test_a_run_that_only_lacks_the_end_of_its_cleanup_keeps_its_result(model, monkeypatch):
    (run_id,) = states()

    async def finish_steps():
        journal = await DirectoryState(default_root()).resume(next(default_root().glob("*/unfinished")).parent.name)
        await (await History.load(journal, simulated_world(model).clock)).record(journal_event.RunEnding("done"))
        await journal.close()

    hand_over(monkeypatch)
    asyncio.run(finish_steps())
    run("status")
    report = json.loads(run("report", "-o", "json").stdout)
    assert (states(), report["state"], report["shared"]) == ({run_id: "done"}, "done", False)


@pytest.mark.slow
def test_the_abort_of_a_repair_that_has_ended_elsewhere_does_not_end_the_paused_upgrade(model, monkeypatch):
    ca = b"any certificate"
    server = {"server": "https://prod.invalid"}
    server["certificate-authority-data"] = b64encode(ssl.DER_cert_to_PEM_cert(ca).encode()).decode()
    contexts = [{"name": "prod", "context": {"cluster": "prod"}}]
    config = {"clusters": [{"name": "prod", "cluster": server}], "contexts": contexts, "current-context": "prod"}
    Path("kubeconfig").write_text(json.dumps(config))
    monkeypatch.setenv("KUBECONFIG", "kubeconfig")
    ca_hash = f"sha256:{sha256(ca).hexdigest()}"

    async def begin_repair():
        plan = write_repair(await Site(Cluster(1)).plan(restore=BACKUP, trial=False)).replace(CA, ca_hash)
        journal = await DirectoryState(default_root()).adopt(
            state_key(ca_hash), REPAIR_RUN_SUFFIX.rjust(32, "1"), "digest"
        )
        begins = journal_event.RunBegins("digest", plan=plan, to=FROM, cluster="prod")
        await (await History.load(journal, simulated_world(model).clock)).record(begins)
        await journal.close()

    (run_id,) = states()
    asyncio.run(begin_repair())
    run("abort")
    assert states() == {run_id: "unfinished", "11111111": "ended elsewhere"}
    run("abort")
    assert states()[run_id] == "aborted"
