"""Secrets that are planted in every source reach no output. A failure names the source and the output."""

from contextlib import closing
from itertools import product

import pytest

from kubectl_upgrade.checks.base import diff_of
from kubectl_upgrade.facts.hosts.rendered import displayed_values
from kubectl_upgrade.model.errors import ApiError
from kubectl_upgrade.model.host.configuration import Difference
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.world import FactOutput, UnitStatus
from tests.cli.program import run_program
from tests.cli.stored_runs import store
from tests.support.planted_secrets import LOG_LINES, URLS, made_up_secret
from tests.waves.fleet import Fleet

FLAGS = (
    *(f"--webhook-{number}={url}" for number, url in enumerate(URLS)),
    "--api-key=SECRET",
    "--oidc-client-secret=SECRET",
)


class Planter:
    """Puts a new secret into each text, and remembers where."""

    def __init__(self, seed):
        self.seed, self.sources = seed, {}

    def plant(self, source, *texts):
        planted = []
        for text in texts:
            secret = made_up_secret((self.seed, len(self.sources)))
            self.sources[secret] = f"{source}: {text[:60]}"
            planted.append(text.replace("SECRET", secret))
        return planted

    def leaks(self, outputs):
        # output for a terminal is wrapped
        joined = {name: "".join(text.split()) for name, text in outputs.items()}
        pairs = product(self.sources.items(), joined.items())
        return [(source, name) for (secret, source), (name, text) in pairs if secret in text]


@pytest.mark.parametrize("seed", range(5))
def test_text_is_redacted_where_it_enters(seed):
    planter = Planter(seed)
    log = "\n".join(planter.plant("log", *LOG_LINES))
    error = ApiError(log)
    error.add_note(log)
    entered = (FactOutput(0, log), UnitStatus("running", None, log, 0), Unknown(log), error, error.message, error.args)
    outputs = {str(number): str(one) for number, one in enumerate(entered)}
    for flag in planter.plant("flag", *FLAGS):
        name, _, value = flag.partition("=")
        now, later = displayed_values(name, [value], ["other"], reveal=True)
        outputs[name] = str(diff_of([Difference(what=name, now=now, later=later)]))
    assert planter.leaks(outputs) == []


@pytest.mark.slow
def test_nothing_that_a_failed_upgrade_prints_or_saves_has_a_secret(tmp_path, monkeypatch):
    planter, model, outputs = Planter(0), sample(1, 1, pods_per_worker=1), {}
    node = model.nodes["cp1"]
    node.static_pods["kube-apiserver"].by_hand = planter.plant("manifest", *FLAGS)
    log = "\n".join(planter.plant("action", *LOG_LINES))
    model.faults.add(Fault(kind="action-fails", node="cp1", action="kubeadm-apply", text=log))
    (proxy,) = planter.plant("flag", URLS[2])
    hook = tmp_path / "hooks" / "after-apply"
    hook.parent.mkdir(mode=0o700)
    (tmp_path / "hook-says").write_text("\n".join(planter.plant("hook", *LOG_LINES)))
    hook.write_text(f"#!/bin/sh\nenv >{tmp_path}/hook-environment\ncat {tmp_path}/hook-says\n")
    hook.chmod(0o700)

    with closing(Fleet(tmp_path)) as fleet:
        fleet.add_cluster("eu", model)
        plan = fleet.plan_of("eu")

        def run(name, exit_code, *words):
            done = fleet.run(*words)
            assert done.returncode == exit_code, done.stderr
            outputs[name] = done.stdout + done.stderr

        connection = ("--context=eu", "--proxy-url", proxy)  # a simulated cluster is reached without it
        run("plan", 0, "plan", "--to=v1.35.4", "-o", plan, *connection)
        run("differences", 0, "prepare", plan, *connection)
        node.kubelet.log = planter.plant("kubelet", *LOG_LINES)
        run("apply", 5, "apply", plan, "--yes", f"--hooks={hook.parent}", *connection)
        node.kubelet.active = False
        run("findings", 4, "check", "--to=v1.35.4", "-o", "json", "--context=eu")

    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    (runs,) = model.folder.runs.values()
    store(tmp_path / "state" / "upgrade-cp", runs[-1])
    readers = {
        "review": ("show", plan, "-o", "markdown"),
        "report": ("report", "-o", "html"),
        "output": ("runs", "output"),
    }
    outputs |= {name: run_program(*words).stdout for name, words in readers.items()}
    saved = [plan, tmp_path / "hook-environment", *(tmp_path / "state").rglob("*")]
    outputs |= {file.name: file.read_text() for file in saved if file.is_file()}
    assert planter.leaks(outputs) == []
    # the text around the secrets has arrived
    diagnostics = next(name for name in outputs if name.endswith("kubeadm-apply.txt"))
    reached = ("plan", plan.name, "differences", "apply", "review", "report", "output", "journal.jsonl", diagnostics)
    assert [name for name in (*reached, "hook-environment") if "host.example.org" not in outputs[name]] == []
    assert "--proxy-url https://USER:PASSWORD@host.example.org:3128" in " ".join(outputs["apply"].split())
