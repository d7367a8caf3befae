"""The program as a whole: exit codes, data on stdout, messages on stderr, and never a traceback."""

import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest
from typer.testing import CliRunner

from kubectl_upgrade.cli.app import COMMANDS, app, command, command_first
from kubectl_upgrade.cli.help_topics import Topic
from kubectl_upgrade.planfile.read import load_unchecked
from tests.cli.program import PROGRAM, run_program
from tests.support.label_pools import write_policy
from tests.support.output import lines_with
from tests.world.api_server import closed_url, kubeconfig


def _run(*words: str, code: int = 0, stdin: str = "") -> subprocess.CompletedProcess[str]:
    done = run_program(*words, stdin=stdin)
    assert done.returncode == code, done.stderr
    assert "Traceback" not in done.stderr
    return done


@pytest.mark.slow
def test_the_program_starts() -> None:
    done = subprocess.run([PROGRAM, "status", "nowhere.yaml"], capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (2, "")
    assert done.stderr == run_program("status", "nowhere.yaml").stderr
    assert done.stderr.startswith("error: ")


def test_help_names_every_command_and_the_exit_codes() -> None:
    out = _run("--help").stdout
    commands = (
        "plan",
        "check",
        "explain",
        "show",
        "diff",
        "validate",
        "apply",
        "status",
        "abort",
        "rehearse",
        "report",
        "runs",
    )
    assert all(f" {command} " in out for command in commands)
    assert "Exit codes" in out
    assert "kubectl upgrade-cp" in out


def test_help_groups_commands_and_flags_by_topic() -> None:
    def headings(*words: str) -> list[str]:
        return re.findall(r"^(\w[\w ]+):$", CliRunner().invoke(app, words).stdout, re.MULTILINE)

    assert headings("--help") == [
        "Upgrade a cluster",
        "During a run",
        "After a run",
        "More ways to review",
        "Setup",
        "Options",
    ]
    assert list(COMMANDS)[:4] == ["plan", "show", "prepare", "apply"]
    assert headings("plan", "--help")[:3] == ["Target version", "Workers", "Drains"]
    assert headings("options") == [
        "Connection to the API server",
        "Access to the nodes",
        "Rarely needed flags of plan",
    ]


def test_the_help_of_plan_has_the_flags_that_its_messages_ask_for() -> None:
    listed = re.findall(r"^  (--[\w-]+)", CliRunner().invoke(app, ["plan", "--help"]).stdout, re.MULTILINE)
    assert {"--repair", "--ssh-user", "--waive-until"} <= set(listed)


def test_the_examples_in_the_help_are_accepted(tmp_path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    write_policy("")
    page = CliRunner().invoke(app, ["plan", "--help"]).stdout.replace("\\\n", "").replace("YYYY-MM-DD", "2999-01-01")
    examples = re.findall(r"^    kubectl upgrade-cp (plan .*)", page, re.MULTILINE)
    assert len(examples) > 3
    for example in examples:
        assert "there is no such file" in _run(*shlex.split(example), "--kubeconfig", "/nowhere", code=6).stderr


def test_help_names_every_flag_in_80_columns() -> None:
    options = CliRunner().invoke(app, ["options"]).stdout
    for name in COMMANDS:
        out = CliRunner().invoke(app, [name, "--help"], env={"COLUMNS": "80"}).stdout
        assert max(map(len, out.splitlines())) <= 80
        assert not re.search(r"<(str|path|list\[)", out)  # Python's names of types
        assert not re.search(r"x[<>]?=\d|x<=|\w-\n", out + options)  # ranges, and words that are broken at a hyphen
        for parameter in command(name).params:
            if getattr(parameter, "rich_help_panel", None) == Topic.UNLISTED:
                continue
            page = options if parameter.hidden else out
            for flag in (flag for flag in parameter.opts if flag.startswith("--")):
                assert re.search(f"{flag}[ ,\n]", page), f"{name} --help does not name {flag}"


@pytest.mark.parametrize(
    ("words", "in_options"),
    [
        ("abort --yes", False),
        ("status --namespace shop", False),
        ("status --cache-dir /tmp", False),
        ("status --disable-compression", False),
        ("plan --restart-once", True),
        ("plan --no-restart-once", True),
        ("plan --two-step", True),
        ("plan --no-trial", True),
        ("rollback --select w1", False),
    ],
)
def test_flags_that_help_leaves_out_are_still_accepted(words: str, *, in_options: bool) -> None:
    name, flag, *rest = words.split()
    listed = re.compile(rf"^  (\S+(,| /) )?{flag}\b", re.MULTILINE)
    assert not listed.search(CliRunner().invoke(app, [name, "--help"]).stdout)
    assert bool(listed.search(CliRunner().invoke(app, ["options"]).stdout)) == in_options
    context = command(name).make_context(name, [flag, *rest])  # parses the flags without running the command
    (parameter,) = (one for one in context.command.params if flag in {*one.opts, *one.secondary_opts})
    assert context.get_parameter_source(parameter.name).name == "COMMANDLINE"


@pytest.mark.parametrize(
    ("words", "ordered"),
    [
        ("--context prod status -w", "status --context prod -w"),
        ("--context=prod -s https://api status", "status --context=prod -s https://api"),
        ("--insecure-skip-tls-verify plan --to v1.35", "plan --insecure-skip-tls-verify --to v1.35"),
        ("--to v1.35 --no-trial plan", "plan --to v1.35 --no-trial"),
        ("--yes aply p.yaml", "aply --yes p.yaml"),
        ("--context prod --help", "--help --context prod"),
        ("--context prod", "--context prod"),
    ],
)
def test_flags_may_stand_before_the_command(words: str, ordered: str) -> None:
    assert command_first(words.split()) == ordered.split()


def test_help_loads_no_command_and_nothing_heavy() -> None:
    script = """if True:
        import sys
        from kubectl_upgrade.cli.main import main
        from kubectl_upgrade.cli.app import COMMANDS
        try:
            main()
        except SystemExit:
            ours = {f"kubectl_upgrade.cli.commands.{name.replace('-', '_')}" for name in COMMANDS}
            print("loaded", *sorted({*sys.modules} & {"asyncio", "kubernetes", "sh", "yaml", *ours}))
    """
    done = subprocess.run([sys.executable, "-c", script, "--help"], capture_output=True, text=True, check=True)
    assert done.stdout.splitlines()[-1] == "loaded"


@pytest.mark.slow
@pytest.mark.parametrize("name", ["check", "plan", "rollback"])
def test_a_refused_connection_is_reported_before_the_checks_are_loaded(tmp_path: Path, name: str) -> None:
    script = """if True:
        import sys
        # main() skips `finally` while the request's thread has not ended yet
        from kubectl_upgrade.cli.main import run_command
        packages = {f"kubectl_upgrade.{package}" for package in ("checks", "steps", "rules")}
        try:
            run_command()
        finally:
            print("loaded", *sorted({*sys.modules} & packages))
    """
    words = [sys.executable, "-c", script, name, "--kubeconfig", kubeconfig(tmp_path, closed_url(), {"token": "t"})]
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (6, "loaded\n")
    assert ": connection refused\n" in done.stderr


@pytest.mark.parametrize(
    ("words", "code", "message"),
    [
        (("plan", "--bogus"), 2, "unknown flag --bogus"),
        (("plan", "--to", "latest"), 2, "neither a version like v1.35.4 nor a minor version like v1.35"),
        (("check", "--to", "v1.35."), 2, "neither a version like v1.35.4 nor a minor version like v1.35"),
        (("check", "-o", "xml"), 2, "'xml' is not one of"),
        (("check", "--kubeconfig", "/nowhere"), 6, "there is no such file"),
        (("plan", "--to", "v1.35.4", "--max-unavailable", "0%"), 2, "would never upgrade a worker"),
        (
            ("plan", "--to", "v1.35.4", "--max-unavailable", "101%"),
            2,
            "neither a number up to 9999 nor a percentage up to",
        ),
        (("plan", "--to", "v1.35.4", "--waive", "nodes-ready=please"), 2, "the check nodes-ready cannot be waived"),
        (("plan", "--waive", "cgroup=soon"), 2, "there is no check 'cgroup' -> did you mean cgroup-v1?"),
        (("plan", "newest"), 2, "the argument VERSION: 'newest' is neither"),
        (("plan", "--os-updates", "al"), 2, "invalid value for '--os-updates'"),
        (("plan", "--os-updates", "all", "--kubeconfig", "/nowhere"), 6, "there is no such file"),
        (("plan", "--to", "v1.35.4", "--waive", "cgroup-v1="), 2, "needs a reason"),
        (("plan", "--to", "v1.35.4", "--waive", "cgroup-v1=soon"), 2, "a waiver needs an expiry date: cgroup-v1"),
        (("plan", "--to", "v1.35.4", "--kubeconfig", "/nowhere"), 6, "there is no such file"),
        (("apply", "nowhere.yaml"), 2, "cannot be read"),
        (("status", "nowhere.yaml"), 2, "cannot be read"),
        (("status", "-o", "xml"), 2, "'xml' is not one of"),
        (("abort", "nowhere.yaml", "--run", "0" * 8), 2, "cannot be read"),
        (("rehearse", "--pace", "0", "--fault", "ssh-cut,node=cp9"), 2, "for example, node=cp1, cp2, cp3, w1, w2, w3"),
        (("rehearse", "--fault", "node-reboot"), 2, "node-reboot needs a node"),
        (("rehearse", "--fault", "action-fails,action=drain"), 2, "there is no action drain"),
        (("rehearse", "--report", "/nowhere/r.html"), 2, "there is no directory /nowhere"),
        (("rehearse", "--fault", "hook-fails"), 2, "this plan runs no hooks"),
        (("rehearse", "--fault", "client-kill,action=before-drain"), 2, "client-kill: this plan runs no hooks"),
        (("rehearse", "--fault", "meteor"), 2, "unknown fault 'meteor'"),
        (("rehearse", "--fault", "client-kill,colour=red"), 2, "is not KEY=VALUE with one of the keys call, node"),
        (("rehearse", "--fault", "client-kill,nth=soon"), 2, "expected a number"),
        (("rehearse", "--fault", "client-kill,moment=later"), 2, "moment must be one of before, after"),
        (("validate", __file__), 3, "test_command_line.py:"),
        (("explain", "cgroup"), 2, "did you mean cgroup-v1?"),
        (("explain", "a", "b"), 2, "unexpected extra argument"),
        (("frobnicate",), 2, "unknown command"),
        (("repair", "--host", "192.0.2.11"), 2, "plan --repair"),
        (("aply", "p.yaml"), 2, "did you mean apply?"),
        (("status", "--contxt", "x"), 2, "--context"),
        (("--kubeconfig", "/nowhere", "status"), 6, "there is no such file"),
        (("--context", "prod"), 2, "--context is a flag of"),
        (("status", "--request-timeout", "soon"), 2, "expected: seconds, or a duration such as 10s or 2m"),
    ],
)
def test_usage_errors_have_their_exit_code(words: tuple[str, ...], code: int, message: str) -> None:
    done = _run(*words, code=code)
    assert message in " ".join(done.stderr.split())
    assert done.stdout == ""


@pytest.mark.slow
@pytest.mark.parametrize(("fault", "ended"), [("client-kill,node=cp1", 1), ("node-reboot,node=w1", 0)])
def test_a_fault_ends_no_more_than_one_apply(fault: str, ended: int) -> None:
    message = _run("rehearse", "--pace", "0", "--fault", fault).stderr
    assert message.count("rehearsing the next apply") == ended
    assert f"fault {fault}: fired" in message


@pytest.mark.slow
def test_a_full_disk_behind_stdout_is_reported() -> None:
    with Path("/dev/full").open("w") as full:
        done = subprocess.run([PROGRAM, "explain"], stdout=full, stderr=subprocess.PIPE, text=True, check=False)
    assert done.returncode == 2
    assert lines_with(done.stderr.splitlines()[0], "error: ", "output", "no space left")
    assert done.stderr.splitlines()[1].startswith("   -> ")
    assert "Exception" not in done.stderr


@pytest.fixture(scope="module")
def rehearsed(tmp_path_factory: pytest.TempPathFactory) -> tuple[Path, str]:
    """The sample plan as a file, and the messages of its simulated run."""
    done = _run("rehearse", "--pace", "0")
    file = tmp_path_factory.mktemp("rehearsal") / "p.yaml"
    file.write_text(done.stdout)
    return file, done.stderr


@pytest.mark.slow
def test_a_simulated_run_that_never_succeeds_fails() -> None:
    done = _run("rehearse", "--pace", "0", "--fault", "client-kill,action=kubeadm-apply,times=99", code=5)
    assert "the client was killed in every apply" in done.stderr


@pytest.mark.slow
def test_rehearse_plans_and_applies_a_sample(rehearsed: tuple[Path, str]) -> None:
    file, message = rehearsed
    assert len(load_unchecked(file.read_bytes(), str(file)).control_planes) == 3
    assert lines_with(message, "ended at v1.37.3", "removed")
    assert lines_with(message, "cp1, cp2, cp3", "/var/backups/upgrade-cp/RUN-v1.37.3", "Secret")
    story = (
        "BLOCKS  disruption-budgets",
        "patch pdb ledger",
        "Upgrade of sample",
        "6 nodes are ready",
        "killed",
        "continuing run",
    )
    assert len(re.findall(r"ok  \d+ check", message)) == 1
    assert [message.count(part) for part in story] == [1] * len(story)
    assert sorted(story, key=message.index) == list(story)
    assert lines_with(message, "API servers", "cp1 v1.37.3", "cp3 v1.36.3")
    assert lines_with(message.splitlines()[-1], "Simulated", "Upgraded 6 nodes")


@pytest.mark.slow
def test_rehearse_takes_a_plan_and_goes_on_after_a_pause(rehearsed: tuple[Path, str], tmp_path: Path) -> None:
    text = rehearsed[0].read_text().replace("- stage: add-ons\n", "- stage: add-ons\n    after: {pause: true}\n")
    paused = tmp_path / "paused.yaml"
    paused.write_text(text)
    message = _run("rehearse", "--pace", "0", str(paused)).stdout
    assert "pauses after v1.37.3/add-ons" in message
    assert "error:" not in message  # a pause is no error
    assert "ended at v1.37.3" in message


@pytest.mark.slow
def test_rehearse_shows_what_faults_do(rehearsed: tuple[Path, str]) -> None:
    """The client is killed, a node reboots and a step fails. Each takes one more apply, and the result is the same."""
    faults = (
        "client-kill,node=cp1,action=kubeadm-apply,phase=etcd",
        "node-reboot,node=cp2,action=kubeadm-node,phase=kube-apiserver",
        "action-fails,node=w1,action=prepare-kubelet,phase=preflight,exit-code=4,text=no image",
        "ssh-cut,node=w1,action=backup-etcd",
    )
    words = [word for fault in faults for word in ("--fault", fault)]
    done = _run("rehearse", "--pace", "0", str(rehearsed[0]), *words, code=2)
    message = done.stdout
    assert lines_with(message, "killed", "next apply")
    assert "prepare-kubelet on w1 exited 4" in message
    assert "    no image\n" in message
    assert lines_with(message, "ended at v1.37.3", "removed")
    assert f"fault {faults[1]}: fired before the kube-apiserver phase of kubeadm-node on cp2" in message
    assert f"fault {faults[3]}: never fired" in message
    assert f"The run succeeded, but --fault {faults[3]} never fired" in done.stderr


@pytest.mark.slow
def test_a_fault_without_a_place_waits_for_the_first_step(rehearsed: tuple[Path, str]) -> None:
    message = _run("rehearse", "--pace", "0", str(rehearsed[0]), "--fault", "client-kill", "--verbose").stdout
    assert message.index("download packages ...") < message.index("the client was killed")


@pytest.mark.parametrize(
    ("flags", "message"),
    [
        (("--pause-after", "lunch"), "the plan has no stage lunch -> its stages: prepare, prepare-etcd, "),
        (("--only", "cp1"), "the plan has no worker cp1"),
        (("--ignore-workload", "shop/web,deployment/shop/db"), "'deployment/shop/db' is not the name of a workload"),
    ],
)
def test_apply_takes_stages_and_workers_of_the_plan(
    flags: tuple[str, ...], message: str, rehearsed: tuple[Path, str]
) -> None:
    done = _run("apply", str(rehearsed[0]), "--yes", *flags, code=2)
    assert message in " ".join(done.stderr.split())


@pytest.mark.slow
def test_backup_to_needs_a_writable_folder(rehearsed: tuple[Path, str], tmp_path: Path) -> None:
    file = tmp_path / "file"
    file.write_text("")
    message = _run("apply", str(rehearsed[0]), "--yes", "--backup-to", str(file), code=2).stderr
    assert f"cannot write backups to {file}" in " ".join(message.split())
    text = rehearsed[0].read_text()
    start = text.index("  # cp1, cp2, cp3, one at a time: back up")
    end = text.index("  # cp1, cp2, cp3, one at a time: test the new control plane")
    without = tmp_path / "without.yaml"
    without.write_text(text[:start] + text[end:])
    message = _run("apply", str(without), "--yes", "--backup-to", str(tmp_path), code=2).stderr
    assert "the plan makes no backups" in " ".join(message.split())
    assert "/var/backups" not in _run("rehearse", "--pace", "0", str(without)).stdout


@pytest.mark.slow
def test_validate_prints_the_digest_that_apply_accepts(rehearsed: tuple[Path, str]) -> None:
    out = _run("validate", str(rehearsed[0])).stdout
    assert "valid, v1.36.3 -> v1.37.3" in out
    wrong = _run("apply", "--yes", "--digest", "sha256:0", str(rehearsed[0]), code=3)
    assert out.split("digest ")[1].strip() in wrong.stderr


def test_apply_asks_only_on_a_terminal(rehearsed: tuple[Path, str]) -> None:
    assert "add --yes" in _run("apply", str(rehearsed[0]), code=2).stderr


@pytest.mark.slow
def test_kubelets_that_no_stage_upgrades_are_reported(rehearsed: tuple[Path, str], tmp_path: Path) -> None:
    text = rehearsed[0].read_text()
    partial = tmp_path / "partial.yaml"
    partial.write_text(text[: text.index("  # Pool workers")] + text[text.index("clusterConfiguration:") :])
    message = "w1, w2, w3. [nodes-left-behind]"
    assert message in _run("validate", str(partial)).stdout
    assert message in _run("show", str(partial)).stdout
    assert "does not upgrade: w1, w2, w3" in _run("rehearse", "--pace", "0", str(partial)).stdout
    assert message not in _run("validate", str(rehearsed[0])).stdout


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (("--waive", "cgroup-v1=soon", "--waive-until", "2020-01-01"), "is in the past"),
        (("--waive", "cgroup-v1=so\u200bon", "--waive-until", "2999-01-01"), "invisible characters"),
        (("--waive", "cgroup-v1=soon@until=2020-01-01", "--waive-until", "2999-01-01"), "is in the past"),
        (("--waive", "cgroup-v1=soon@until=", "--waive-until", "2999-01-01"), "'' is not a date"),
        (("--waive", "cgroup-v1=@until=2999-01-01"), "needs a reason"),
        (
            ("--waive", "cgroup-v1=soon@until=2999-01-01", "--force"),
            "a waiver needs an expiry date: no-upgrade-in-process",
        ),
        (("--waive-until", "soon"), "'soon' is not a date"),
        (("--drain-timeout", "0"), "--drain-timeout"),
    ],
)
def test_flags_that_would_make_an_unusable_plan_are_refused(words: tuple[str, ...], message: str) -> None:
    assert message in " ".join(_run("plan", "--to", "v1.37.3", *words, code=2).stderr.split())


@pytest.mark.slow
def test_a_bug_report_is_written_without_a_home_folder(tmp_path: Path) -> None:
    locked = tmp_path / "file"
    locked.write_text("")
    script = "import kubectl_upgrade.cli.main as m; m.app = lambda **_: 1 / 0; m.main()"
    done = subprocess.run(
        [sys.executable, "-c", script],
        env={"XDG_STATE_HOME": str(locked), "TMPDIR": str(tmp_path)},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 1
    assert "Traceback" not in done.stderr
    (kept,) = tmp_path.glob("upgrade-cp-bug-*.txt")
    assert str(kept) in done.stderr
    assert "ZeroDivisionError" in kept.read_text()
