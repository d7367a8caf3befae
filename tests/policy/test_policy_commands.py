"""`plan -f` and `check -f` on a simulated cluster, and files of the wrong kind."""

import json
import re
from pathlib import Path

import pytest

from kubectl_upgrade.cli.connecting.connection import Connection
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.simulation.world import simulated_world
from tests.cli.program import run_program
from tests.support import golden
from tests.support.label_pools import HEADER, label, labelled, write_policy
from tests.support.stages import pool_stage_names

PLANS = Path(__file__).parents[2] / "plans"
WEB = "pools: [{name: web, selector: tier=web}]\n"


@pytest.fixture(autouse=True)
def model(monkeypatch):
    """The cluster to which every command connects."""
    made = labelled("ceph", "web", "", "web", "database", version="v1.36.3")
    monkeypatch.setattr(Connection, "world", lambda _: simulated_world(made))
    return made


@pytest.mark.slow
def test_the_example_makes_a_plan_that_passes_a_strict_validation(monkeypatch):
    model = labelled("ceph", "web", "", "web", "database", "web", version="v1.36.3")
    monkeypatch.setattr(Connection, "world", lambda _: simulated_world(model))
    done = run_program("plan", "-f", PLANS / "policy/upgrade.yaml", "-o", "p.yaml")
    assert done.returncode == 0, done.stderr
    golden.check([line for line in done.stderr.splitlines() if line.startswith("pool ")], "w2, w4, w6", "gpu", "w3")
    plan = load_checked(Path("p.yaml").read_bytes(), "p.yaml")
    assert pool_stage_names(plan.hops[0]) == ["web-canary", "web", "storage", "workers"]
    assert run_program("validate", "--strict", "p.yaml").returncode == 0


@pytest.mark.slow
def test_a_file_without_pools_makes_the_same_plan_as_its_flags():
    piped = run_program("plan", "-f", "-", stdin=HEADER + "to: 1.37\ncanary: 1\n")
    assert piped.returncode == 0, piped.stderr
    typed = run_program("plan", "--to", "v1.37", "--canary", "1").stdout
    assert piped.stdout.replace(origin(piped.stdout), origin(typed)) == typed
    assert origin(piped.stdout).endswith("plan -f -")


def origin(plan):
    return next(line for line in plan.splitlines() if line.startswith("# Generated "))


@pytest.mark.slow
def test_the_header_names_the_policy_and_the_flags_but_nothing_of_this_machine():
    write_policy("to: 1.37\nsurge: true")
    flags = ["--surge=false", "--soak=10m", "--canary=1", "--restart-once=false"]
    first = run_program("plan", "-f", Path("upgrade.yaml").absolute(), *flags, "--ssh-user=ann", "-o", "p.yaml")
    assert first.returncode == 0, first.stderr
    text = Path("p.yaml").read_text()
    golden.check(origin(text), "-f upgrade.yaml", "--soak 10m", "--surge=false", "--no-restart-once")
    assert run_program("plan", *reversed(flags), "-f", "upgrade.yaml").stdout == text
    assert run_program(*origin(text).partition("upgrade-cp ")[2].split()).stdout == text


@pytest.mark.slow
def test_a_file_name_cannot_leave_the_header():
    Path("a\nsurge: [x]").write_text(HEADER)
    done = run_program("plan", "-f", "a\nsurge: [x]")
    assert load_checked(done.stdout.encode(), "p").surge == ()


@pytest.mark.slow
def test_check_takes_the_target_the_waivers_and_the_exclusions(model):
    def blockers(text):
        write_policy(f"to: v1.37.1\n{text}")
        report = json.loads(run_program("check", "-f", "upgrade.yaml", "-o", "json").stdout)
        assert report["to"] == "v1.37.1"
        return {one["check"] for one in report["checks"] if one["result"] == "blocker"}

    model.nodes["w1"].cgroup = "v1"
    label(model, "w2", "kubeone.io/upgrade-in-progress", "")
    assert blockers("") == {"cgroup-v1", "no-upgrade-in-process"}
    waiver = "waivers: [{check: no-upgrade-in-process, reason: left over, until: 2999-01-31}]"
    assert blockers(f"exclude: [w1]\n{waiver}") == set()


@pytest.mark.slow
@pytest.mark.parametrize("command", ["check", "plan"])
@pytest.mark.parametrize(
    ("text", "name"),
    [
        ("pools: [{name: web, selector: teir=web}]", "optional"),
        ("pools: [{name: web, selector: tier=web}, {name: gpu, selector: gpu}]", "w4"),
        ("exclude: [w9]", "w9"),
    ],
)
def test_a_policy_that_does_not_fit_the_cluster(model, command, text, name):
    label(model, "w4", "gpu", "true")
    write_policy(text)
    done = run_program(command, "-f", "upgrade.yaml")
    assert (done.returncode, done.stdout) == (2, "")
    golden.check(done.stderr[done.stderr.index("error: ") :], "upgrade.yaml:3:", name)


def both(text):
    """The exit code and the error on which `check -f` and `plan -f` agree."""
    write_policy(text)
    results = (run_program(command, "-f", "upgrade.yaml") for command in ("check", "plan"))
    checked, planned = ((done.returncode, done.stderr.partition("error: ")[2]) for done in results)
    assert checked == planned
    return checked


@pytest.mark.slow
@pytest.mark.parametrize(
    ("more", "names"),
    [
        ("", ("control planes",)),
        (WEB.replace("}", ", drainTimeout: 2h}"), ("upgrade.yaml:4:", "web")),
        ("drainTimeout: 24h", ("upgrade.yaml:4:", "00:00-24:00")),
    ],
    ids=["control planes", "pool", "day"],
)
def test_a_short_window_is_refused_with_advice_that_works(more, names):
    code, error = both(f"window: Sat 23:00-23:20 UTC\n{more}")
    assert code == 4
    golden.check(error, "upgrade.yaml:3:", *names)
    longer = re.search("to '(.*)'", error)[1]
    assert both(f"window: {longer}\n{more}") == (0, "")


@pytest.mark.slow
def test_a_lower_drain_timeout_makes_a_short_window_fit():
    assert both("window: Sat 23:00-23:20 UTC\ndrainTimeout: 2m") == (0, "")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("text", "code"), [("to: v1.99", 4), ("twoStep: true\nto: latest-patch", 2), ("via: [v1.35.1]", 2)]
)
def test_check_refuses_what_only_planning_reveals(text, code):
    found, error = both(text)
    assert found == code
    assert "upgrade.yaml:3:" in error


@pytest.mark.slow
@pytest.mark.parametrize("command", ["check", "plan"])
def test_a_blocked_target_names_its_line(command):
    write_policy("to: v1.35.1")
    done = run_program(command, "-f", "upgrade.yaml")
    assert done.returncode == 4
    golden.check_lines(done.stderr, "upgrade.yaml:3:")


@pytest.mark.slow
def test_too_many_stages_are_refused_with_advice_that_works(monkeypatch):
    large = labelled(*(f"p{number // 2}" for number in range(200)), version="v1.36.3")
    monkeypatch.setattr(Connection, "world", lambda _: simulated_world(large))
    pools = [f"- {{name: p{number}, selector: tier=p{number}}}\n" for number in range(100)]
    top = "canary: 1\nprobeWorkers: none\npools:\n"
    write_policy(top + "".join(pools))
    done = run_program("check", "-f", "upgrade.yaml")
    assert done.returncode == 4
    error = done.stderr.partition("error: ")[2]
    golden.check(error, "upgrade.yaml:6:", "canary: 0")
    excess = int(re.search(r"save (\d+)", error)[1])
    write_policy(top + "".join(pools).replace("}", ", canary: 0}", excess))
    assert run_program("plan", "-f", "upgrade.yaml").returncode == 0


def test_check_of_many_clusters_says_where_the_policy_does_not_fit():
    Path("kubeconfig").write_text("contexts: [{name: prod, context: {cluster: prod}}]")
    words = ("check", "-f", "upgrade.yaml", "--all-contexts", "--kubeconfig", "kubeconfig", "-o", "json")
    short = "window: 22:00-22:20 UTC"
    for text, state in (WEB, "ready"), (WEB.replace("=web", "=gpu"), "invalid"), (short, "blocked"):
        write_policy(text)
        assert json.loads(run_program(*words).stdout)["states"] == {state: 1}
    write_policy("osUpdates: all")
    golden.check(run_program(*words).stderr, "--to")


@pytest.mark.slow
def test_check_of_many_clusters_counts_the_timeouts_of_hooks(model, monkeypatch):
    Path("kubeconfig").write_text("contexts: [{name: prod, context: {cluster: prod}}]")
    write_policy("window: Sat 23:00-23:20 UTC\ndrainTimeout: 2m")
    many = ("check", "-f", "upgrade.yaml", "--all-contexts", "--kubeconfig", "kubeconfig")
    assert run_program(*many).returncode == 0
    hooks = dict.fromkeys(("before-drain", "after-drain"), f"sha256:{'0' * 64}")
    monkeypatch.setattr(Connection, "world", lambda _: simulated_world(model, hooks=hooks))
    assert run_program("plan", "-f", "upgrade.yaml").returncode == 4
    assert run_program(*many).returncode == 4


@pytest.mark.parametrize("command", ["check", "plan"])
@pytest.mark.parametrize("plan", ["single-control-plane.yaml", "repair/lost-quorum.yaml"])
def test_a_plan_is_not_taken_for_a_policy(command, plan):
    Path("p.yaml").write_bytes((PLANS / plan).read_bytes())
    done = run_program(command, "-f", "p.yaml")
    assert done.returncode == 2
    golden.check(done.stderr, "show p.yaml")


@pytest.mark.parametrize("words", ["apply", "apply -f", "show", "diff", "prepare", "rehearse"])
def test_a_policy_is_not_taken_for_a_plan(words):
    write_policy(WEB)
    done = run_program(*words.split(), "upgrade.yaml")
    assert done.returncode == 3
    golden.check(done.stderr, "plan -f upgrade.yaml")


def test_a_policy_in_a_directory_of_plans_is_named():
    write_policy(WEB)
    done = run_program("validate", ".")
    assert done.returncode == 3
    golden.check(done.stderr, "plan -f upgrade.yaml")


@pytest.mark.parametrize("words", ["plan -f upgrade.yaml", "plan", "rollback"])
def test_a_plan_never_overwrites_a_policy(words):
    write_policy(WEB)
    assert run_program(*words.split(), "-o", "upgrade.yaml").returncode == 2
    assert Path("upgrade.yaml").read_text() == HEADER + WEB


@pytest.mark.parametrize("text", ["canary: &one 1\nmaxFailures: *one\n", "pools:\n\t- name: web\n"])
def test_a_policy_with_anchors_or_a_mistake_is_not_overwritten_either(text):
    write_policy(text)
    assert run_program("plan", "-o", "upgrade.yaml").returncode == 2
    assert Path("upgrade.yaml").read_text() == HEADER + text


def test_f_is_not_the_output_file():
    golden.check(run_program("plan", "-f", "p.yaml").stderr.splitlines()[-1], "-o")


@pytest.mark.parametrize("words", ["plan upgrade.yaml", "plan -f upgrade.yaml -f upgrade.yaml"])
def test_a_policy_needs_exactly_one_f(words):
    write_policy(WEB)
    done = run_program(*words.split())
    assert done.returncode == 2
    golden.check(done.stderr, "-f")


def test_a_repair_takes_no_policy():
    write_policy(WEB)
    golden.check(run_program("plan", "--repair", "-f", "upgrade.yaml").stderr, "--filename", "--repair")
