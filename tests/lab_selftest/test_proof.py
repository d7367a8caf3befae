"""`make proof` with real git and pytest, in a repository of tiny scenarios and suites."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from tools.proof import checkout, page
from tools.proof.items import SUITES, Item, read_items
from tools.proof.labs import can_pair
from tools.proof.results import RESULTS, CarryOver, Results, Run, read_results, write_results
from tools.proof.runner import LOGS, busy_first, pending
from tools.proof.scenarios import DIRECTORY, DeclarationError, read_scenarios
from tools.proof.verdict import report

ROOT = Path(__file__).parents[2]
PRODUCT = "kubectl_upgrade/main.py"
SCENARIO = """\
import os, pathlib, signal, time, pytest

SCENARIO = {{
    "proves": "The claim of {name}.",
    "nodes": ["{nodes}"],
    "versions": "v1.36",
    "has": {has},
}}

def meet(other):
    # Returns once the other scenario has started too.
    pathlib.Path(".git/started-{name}").touch()
    while not pathlib.Path(".git/started-" + other).exists():
        time.sleep(0.01)

def test_it(request):
    request.addfinalizer(pathlib.Path(".git/torn-down-{name}").touch)
    print("output of {name} in lab", os.environ.get("LAB", "1"))
    {body}
"""
# Stands in for tests/lab/cli.py. A command fails if .git has a file with its name.
LAB = """\
import os, sys

if sys.argv[1] == "second":
    os.execve(sys.argv[3], sys.argv[3:], os.environ | {"LAB": "2"})
with open(".git/lab-commands", "a") as log:
    print(os.environ.get("LAB", "1"), *sys.argv[1:], file=log)
sys.exit(os.path.exists(".git/" + sys.argv[1]))
"""


@pytest.fixture(autouse=True)
def repository(tmp_path, monkeypatch):
    (tmp_path / "first").mkdir()
    monkeypatch.chdir(tmp_path / "first")
    for name in [name for name in os.environ if name.startswith("GIT_")]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("GIT_CONFIG_GLOBAL", os.devnull)
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    for file in (RESULTS, SUITES, PRODUCT, *page.PUBLISHED, "tests/__init__.py", "tests/lab/__init__.py"):
        write(file, "")
    write("tests/lab/__main__.py", LAB)
    write(page.PAGE, "<!-- generated: scenarios -->\n<!-- end -->\n")
    write("pyproject.toml", "[project]\ndependencies = []\n")
    write(".gitignore", "__pycache__\n")
    git("init", "--quiet")


def write(file, text):
    Path(file).parent.mkdir(parents=True, exist_ok=True)
    Path(file).write_text(text)


def git(*words):
    identity = ("-c", "user.name=test", "-c", "user.email=test@example.org")
    return subprocess.check_output(["git", *identity, *words], text=True)


def commit():
    """Returns the hash of the product's code."""
    git("add", ".")
    git("commit", "--allow-empty", "-m", "Change something")
    return checkout.product_code("HEAD")


def scenario(name, body="pass", has=(), nodes="1+1"):
    write(DIRECTORY / f"test_{name}.py", SCENARIO.format(name=name, body=body, has=list(has), nodes=nodes))


def suites(**scripts):
    """Each suite appends its name to .git/ran, and then runs its shell script."""
    commands = {name: f"sh -c 'echo {name} >>.git/ran; {script}'" for name, script in scripts.items()}
    write(SUITES, yaml.safe_dump({name: {"proves": name, "command": command} for name, command in commands.items()}))
    return commit()


def ran():
    """The suites that have run since the last call."""
    log = Path(".git/ran")
    names = log.read_text().split() if log.exists() else []
    log.write_text("")
    return names


def proof(*words, code=0):
    """Returns the lines of its output."""
    command, environment = [sys.executable, "-m", "tools.proof", *words], os.environ | {"PYTHONPATH": str(ROOT)}
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout.splitlines()


def outcomes():
    return {name: [run.outcome for run in runs] for name, runs in read_results().runs.items()}


def besides():
    return {name: [run.beside for run in runs] for name, runs in read_results().runs.items()}


def started(output):
    return re.findall(r"^== (\S+) at ", "\n".join(output), re.MULTILINE)


def old_run(outcome="passed", code="old", year=2001, seconds=1, **fields):
    return Run(outcome, code, "0123456789ab", f"{year}-01-01T00:00:00Z", seconds, **fields)


def test_the_elapsed_time_counts_parallel_runs_once_and_omits_pauses():
    minutes = {"after-a-pause": (50, 55), "long": (0, 20), "within": (5, 10), "overlapping": (10, 30)}
    results = Results()
    for name, (start, end) in minutes.items():
        results.add(name, Run("passed", "code", "0123456789ab", f"2001-01-01T00:{end}:00Z", 60 * (end - start)))
    *_, last_line = report([Item(name, "", "") for name in minutes], results, "code")
    assert last_line.endswith("total time 0:50:00, elapsed time 0:35:00")


@pytest.mark.slow
def test_scenarios_are_recorded_and_those_of_ci_are_not_repeated(monkeypatch):
    scenario("bad", "assert False")
    scenario("good")
    scenario("impossible", "pytest.skip()")
    scenario("daily", "assert False  # mark.ci_cluster")
    code = commit()
    monkeypatch.setenv("PYTEST_ADDOPTS", "-k nothing")
    assert proof(code=1)[-1].startswith(f"FAILED for code {code}")
    assert outcomes() == {"bad": ["failed", "failed"], "good": ["passed"], "impossible": ["skipped"]}
    assert git("rev-parse", "HEAD").startswith(read_results().runs["good"][0].commit)
    claimed = [name for name in ("bad", "good", "impossible", "daily") if f"claim of {name}" in page.PAGE.read_text()]
    assert claimed == ["good", "daily"]


@pytest.mark.slow
def test_the_verdict_shows_the_skipped_tests_of_an_item_that_has_passed():
    scenario("partial", "pass\n\ndef test_more():\n    pytest.skip('the kernel has no IPVS')")
    commit()
    proof()
    assert "Skipped tests of partial: 1 (the kernel has no IPVS)" in proof("--verdict")


@pytest.mark.slow
def test_an_interrupted_proof_continues_in_another_clone(monkeypatch):
    suites(a="true", b="test ! -e .git/interrupt || { kill $PPID; exec sleep 60; }", c="true")
    write(".git/interrupt", "")
    proof(code=130)
    assert proof("--verdict", code=1)[-1].startswith("INCOMPLETE")
    write("docs/new.md", "text")
    commit()
    git("clone", "--quiet", "--depth=1", Path.cwd().as_uri(), "../second")
    monkeypatch.chdir("../second")
    assert proof()[-1].startswith("PASSED")
    assert ran() == ["b", "c"]


@pytest.mark.slow
def test_sigterm_tears_both_scenarios_down_and_records_nothing():
    scenario("a", "meet('b'); os.kill(os.getppid(), signal.SIGTERM); time.sleep(60)")
    scenario("b", "meet('a'); time.sleep(60)")
    commit()
    proof("tests/e2e/test_a.py", "b", code=130)
    assert Path(".git/torn-down-a").exists()
    assert Path(".git/torn-down-b").exists()
    assert Path(".git/lab-commands").read_text().endswith("2 down\n")
    assert outcomes() == {}


@pytest.mark.slow
def test_a_failure_in_one_of_two_labs_is_repeated_alone_at_the_end():
    scenario("a", "meet('b')", nodes="3+1")
    scenario("b", "meet('a'); assert 'LAB' not in os.environ")
    suites(suite="true")
    output = proof("a", "suite", "b", code=1)
    assert started(output) == ["a", "b", "suite", "b"]
    assert besides() == {"a": ["b"], "b": ["a", ""], "suite": [""]}
    assert outcomes()["b"] == ["failed", "passed"]
    assert "1 unexplained" in output[-1]
    assert "1 space 6" in Path(".git/lab-commands").read_text()
    logs = sorted(LOGS.absolute().glob("[ab]-*.log"))
    assert [re.findall(r"output of (.) in lab (\d)", log.read_text()) for log in logs] == [
        [("a", "1")],
        [("b", "2")],
        [("b", "1")],
    ]
    assert all(str(log) in "".join(output) for log in logs)


@pytest.mark.slow
def test_sigusr1_lets_the_running_items_finish():
    scenario("a", "meet('b'); os.kill(os.getppid(), signal.SIGUSR1); pathlib.Path('.git/started-stop').touch()")
    scenario("b", "meet('stop')")
    scenario("c")
    commit()
    assert proof(code=1)[-1].startswith("INCOMPLETE")
    assert outcomes() == {"a": ["passed"], "b": ["passed"]}


@pytest.mark.slow
@pytest.mark.parametrize("obstacle", ["space", "leftovers", "current_archive"])
def test_the_second_lab_is_left_alone_if_it_cannot_run_the_item(obstacle):
    scenario("a")
    scenario("b", f"pass  # {obstacle}")
    commit()
    write(f".git/{obstacle}", "")
    write(".git/lab-commands", "")
    proof()
    assert besides() == {"a": [""], "b": [""]}
    assert "down" not in Path(".git/lab-commands").read_text()


def test_the_declarations_decide_which_items_are_paired():
    scenario("a_waiting")
    scenario("busy", nodes="3+1")
    scenario("large", nodes="3+3")
    scenario("virtual", has=["cgroup v2 on a worker"])
    counting = (DIRECTORY / "test_a_waiting.py").read_text().replace('"has"', '"alone": True, "has"')
    write(DIRECTORY / "test_counting.py", counting)
    write(SUITES, "suite: {proves: it, command: 'true'}")
    items = list(read_items().values())
    pairs = {(one.name, other.name) for one in items for other in items if can_pair(one, other)}
    assert pairs == {("a_waiting", "a_waiting"), ("a_waiting", "busy"), ("busy", "a_waiting")}
    assert busy_first(items)[0].name == "busy"


def test_a_later_proof_repeats_only_a_failure_beside_another_item():
    beside = old_run("failed", beside="other")
    results = Results({"paired": [beside], "repeated": [beside, old_run("failed")]})
    items = [Item(name, "", "") for name in (*results.runs, "new")]
    assert [item.name for item in pending(items, results, "old")] == ["new", "paired"]


@pytest.mark.slow
def test_a_pass_after_a_failure_counts_once_it_is_explained():
    suites(flaky="test -e .git/healed")
    proof(code=1)
    write(".git/healed", "")
    proof(code=1)
    assert ran() == ["flaky"]
    assert proof("flaky")[-1].startswith("FAILED")
    assert outcomes() == {"flaky": ["failed", "passed"]}
    output = proof("--explain", "flaky", "--because", "The machine: a full disk.")
    assert output[-2].endswith("The machine: a full disk.")
    assert proof("--verdict")[-1].startswith("PASSED")


@pytest.mark.slow
def test_after_a_fix_the_other_results_can_be_carried_over():
    old = suites(affected="true", broken=f"test -s {PRODUCT}", other="true")
    proof(code=1)
    proof("--explain", "broken", "--because", "The product was empty.")
    write(PRODUCT, "fixed")
    commit()
    assert "3 not run" in proof("--verdict", code=1)[-1]
    proof("--carry-over", old, "--repeat", "affected", "broken", "--because", "A small fix.")
    ran()
    output = proof()
    assert sorted(ran()) == ["affected", "broken"]
    assert [line.split()[0] for line in output if line.endswith(f"from code {old}")] == ["other"]
    assert output[-2].endswith("A small fix.")


@pytest.mark.slow
def test_the_time_budget():
    suites(long="true", short="true", slow="exec sleep 60")
    write_results(Results({"long": [old_run(seconds=3600)], "slow": [old_run(seconds=0)]}))
    assert proof("--minutes", "0.05")[-1].startswith("INCOMPLETE")
    assert "long" not in ran()
    assert outcomes() == {"long": ["passed"], "short": ["passed"], "slow": ["passed"]}
    proof("--minutes", "0.001", "slow", code=1)
    assert outcomes()["slow"] == ["passed", "timed-out"]


@pytest.mark.slow
def test_a_result_is_recorded_only_for_the_code_that_was_tested():
    commits = "git -c user.name=t -c user.email=t@example.org commit -qam Next"
    suites(a=f"echo text >README.md; {commits}", b=f"echo new >{PRODUCT}; {commits}")
    proof(code=1)
    assert outcomes() == {"a": ["passed"]}
    write(PRODUCT, "uncommitted")
    proof("--verdict", code=2)


@pytest.mark.slow
@pytest.mark.parametrize(
    "words",
    [
        "a typo",
        "--explain a",
        "--explain a --because nothing-failed",
        "--carry-over unknown --because reason",
        "--repeat a",
        "a --verdict",
    ],
)
def test_wrong_arguments_change_nothing(words):
    suites(a="true")
    proof(*words.split(), code=2)
    assert (ran(), RESULTS.read_text()) == ([], "")


@pytest.mark.slow
def test_only_the_product_changes_the_code_and_the_seeds():
    first = commit()
    for file in ("docs/page.md", "kubectl_upgrade/node/README.md", "tests/test_new.py", "release/minor/draft.py"):
        write(file, "text")
    write("pyproject.toml", "[project]\ndependencies = []\n[tool.ruff]\n")
    assert commit() == first
    write("pyproject.toml", "[project]\ndependencies = ['rich']\n")
    second = commit()
    write(PRODUCT, "new")
    seeds = {Item("a", "", "run SEED").words(code)[1] for code in (first, second, commit())}
    assert len(seeds) == 3
    assert all(0 < int(seed) < 2**31 for seed in seeds)


def test_carry_overs_form_a_chain_that_a_repeated_item_breaks():
    runs = {"kept": [old_run(code="1")], "repeated": [old_run(code="1")], "bad": [old_run("failed", code="1")]}
    results = Results(runs, [CarryOver("1", "2", "", "", ["repeated"]), CarryOver("2", "3", "", "", [])])
    assert [results.state(Item(name, "", ""), "3") for name in runs] == ["passed", "not run", "failed"]
    assert results.state(Item("kept", "", ""), "4") == "not run"


def test_neither_new_code_nor_more_runs_hide_a_failure():
    results, item = Results(), Item("a", "", "")
    results.add("a", old_run("failed", code="1"))
    results.add("a", old_run("skipped", code="1"))
    assert results.state(item, "1") == "failed"
    for _ in range(3):
        results.add("a", old_run(code="2"))
    assert results.state(item, "2") == "unexplained"
    assert [run.outcome for run in results.runs["a"]] == ["failed", "passed"]


def test_the_items_that_have_waited_longest_run_first():
    results = Results({"recent": [old_run(year=2003)], "old": [old_run()], "done": [old_run(code="current")]})
    items = [Item(name, "", "") for name in (*results.runs, "new")]
    assert [item.name for item in pending(items, results, "current")] == ["new", "old", "recent"]


def test_a_pass_does_not_vouch_for_a_trait_that_is_declared_later():
    def proxies():
        row = next(line for line in page.tables()["coverage"].splitlines() if "IPVS" in line)
        return row.split("|")[2].strip()

    scenario("a")
    write_results(Results({"a": [old_run(cluster=read_items()["a"].cluster)]}))
    assert proxies() == "iptables"
    scenario("a", has=["IPVS"])
    assert proxies() == ""
    assert read_results().state(read_items()["a"], "old") == "not run"


@pytest.mark.parametrize(("old", "new"), [("SCENARIO", "OTHER"), ("[]", "['BSD']"), ("1+1", "two"), ('"has"', '"is"')])
def test_an_invalid_declaration_is_named(old, new):
    write(DIRECTORY / "test_a.py", SCENARIO.format(name="a", body="pass", has=[], nodes="1+1").replace(old, new))
    with pytest.raises(DeclarationError, match=r"test_a\.py"):
        read_scenarios()


@pytest.mark.slow
def test_a_second_proof_in_the_same_checkout_is_refused_and_records_nothing():
    suites(outer=f'"{sys.executable}" -m tools.proof inner 2>.git/error; test $? = 2', inner="true")
    proof("outer")
    assert "another proof is running" in Path(".git/error").read_text()
    assert outcomes() == {"outer": ["passed"]}
    proof("inner")
    assert ran() == ["outer", "inner"]
