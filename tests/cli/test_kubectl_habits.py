"""Command lines that users of kubectl type at first."""

import json
from pathlib import Path

import pytest
import yaml
from typer.main import get_command
from typer.testing import CliRunner

from kubectl_upgrade.cli.app import app, as_pflag, without_file_flag
from kubectl_upgrade.cli.planning.write_plan import write_plan
from kubectl_upgrade.model.errors import UpgradeError
from kubectl_upgrade.planfile.plan import digest
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.write import write
from tests.support import golden

PLAN = Path(__file__).parents[2] / "plans" / "three-control-planes.yaml"
REHEARSAL = "REHEARSAL: nothing was changed"


def _run(*words, code=0, stdin=None):
    """Run the program. Returns stdout, and stderr with the final error message."""
    done = CliRunner().invoke(app, words, input=stdin)
    error, output = done.exception, done.stderr
    if isinstance(error, UpgradeError):
        output += f"{error.message} -> {error.fix}"
    assert (error.exit_code if isinstance(error, UpgradeError) else done.exit_code) == code, output
    return done.stdout, " ".join(output.split())


@pytest.mark.parametrize(
    ("words", "plain"),
    [
        ("-f p.yaml --yes", "p.yaml --yes"),
        ("--filename p.yaml", "p.yaml"),
        ("--filename=p.yaml -f=q.yaml", "p.yaml q.yaml"),
        ("-f -", "-"),
        ("p.yaml --force", "p.yaml --force"),
    ],
)
def test_the_plan_may_follow_dash_f(words, plain):
    assert list(without_file_flag(words.split())) == plain.split()


@pytest.mark.repeated
@pytest.mark.parametrize("command", ["show", "validate"])
def test_a_dash_is_stdin(command):
    named, _ = _run(command, "-f", str(PLAN))
    piped, _ = _run(command, "-", stdin=PLAN.read_bytes())
    assert piped.replace("stdin: valid", f"{PLAN}: valid") == named


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (("apply", "p.yaml", "--dry-run"), "prints"),
        (("apply", "p.yaml", "--canary", "1"), "--canary"),
        (("apply", "-v", "p.yaml"), "--verbose"),
        (("plan", "v1.35", "--to", "v1.36"), "--to"),
        (("plan", "p.yaml"), "-f FILE"),
        (("plan", "-o", "yaml"), "-o"),
        (("plan", "-o", "/nowhere/p.yaml"), "written"),
    ],
)
def test_a_wrong_flag_suggests_the_right_one(words, message):
    out, output = _run(*words, code=2)
    golden.check(output, message)
    assert out == ""


def test_a_version_needs_no_flag():
    _, output = _run("plan", "v1.35", "--kubeconfig", "/nowhere", code=6)
    golden.check(output)


def test_a_failed_plan_keeps_the_existing_file(tmp_path):
    file = tmp_path / "p.yaml"
    file.write_text("what was reviewed")
    _run("plan", "-o", str(file), "--kubeconfig", "/nowhere", code=6)
    assert file.read_text() == "what was reviewed"


def test_a_plan_replaces_the_file_and_follows_a_link(tmp_path, capsys):
    file, link = tmp_path / "p.yaml", tmp_path / "newest.yaml"
    file.write_text("old")
    file.chmod(0o640)
    link.symlink_to(file)
    plan = load_checked(PLAN.read_bytes(), "p")
    write_plan(plan, link, origin=plan.origin)
    text = write(plan)
    assert file.read_text() == text
    assert link.is_symlink()
    assert file.stat().st_mode & 0o777 == 0o640
    assert sorted(tmp_path.iterdir()) == [link, file]
    out, output = capsys.readouterr()
    assert out == ""
    assert f"kubectl upgrade-cp apply {link}" in output


@pytest.mark.slow
def test_a_blocked_plan_is_valid_with_a_warning(tmp_path):
    file = tmp_path / "p.yaml"
    found = "- {check: cgroup-v1, result: blocker, node: cp1, message: the node is on cgroup v1}"
    file.write_text(PLAN.read_text().replace("preflight:\n", f"preflight:\n{found}\n", 1))
    out, _ = _run("validate", str(file))
    assert "[blocker/cgroup-v1]" in out
    assert "warning" not in _run("validate", str(PLAN))[0]


@pytest.mark.parametrize(
    "text",
    [
        "",
        "apiVersion: v1\nkind: Config\nclusters: []\n",
        "apiVersion: apps/v1\nkind: Deployment\n",
    ],
)
def test_a_file_that_is_no_plan_is_recognised(text, tmp_path):
    file = tmp_path / "p.yaml"
    file.write_text(text)
    for command in ("show", "validate"):
        golden.check(_run(command, str(file), code=3)[1])


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_plan_saved_on_windows_has_the_same_digest(encoding):
    saved = PLAN.read_text().replace("\n", "\r\n").encode(encoding)
    assert digest(load_checked(saved, "p")) == digest(load_checked(PLAN.read_bytes(), "p"))


@pytest.mark.slow
def test_a_simulated_run_is_marked_as_one(tmp_path):
    page = tmp_path / "r.html"
    output = " ".join(_run("rehearse", "--pace", "0", str(PLAN), "--report", str(page))[0].split())
    assert output.startswith("REHEARSAL")
    golden.check(output[:200])
    apply = f"kubectl upgrade-cp apply {PLAN} --digest {digest(load_checked(PLAN.read_bytes(), 'p'))}"
    assert f"{REHEARSAL}. Next: kubectl upgrade-cp prepare {PLAN} {apply} Simulated: Upgraded 6" in output
    assert "etcd member down" in page.read_text()
    assert "Not upgraded" not in output
    assert f'<p class="rehearsal">{REHEARSAL}</p>' in page.read_text()
    assert "<td>only simulated</td>" in page.read_text()  # its backups


@pytest.mark.slow
def test_a_failed_simulated_run_is_marked_too():
    _, output = _run("rehearse", "--pace", "0", "--fault", "client-kill,action=kubeadm-apply,times=99", code=5)
    assert f"{REHEARSAL}. It failed: the client was killed" in output


@pytest.mark.slow
@pytest.mark.parametrize(
    ("words", "names"),
    [
        (("show", str(PLAN)), {"digest", "findings", "stages", "waivers"}),
        (("validate", str(PLAN)), {"file", "valid", "digest", "notes"}),
        (("explain",), {"name", "kind", "what"}),
        (("explain", "drain-node"), {"name", "kind", "what"}),
        (("config",), {"setting", "value", "from"}),
    ],
)
def test_every_list_is_available_as_json(words, names):
    data = json.loads(_run(*words, "-o", "json")[0])
    assert yaml.safe_load(_run(*words, "-o", "yaml")[0]) == data
    assert names <= (data[0] if isinstance(data, list) else data).keys()


def test_an_empty_list_of_runs_is_valid_json(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    assert json.loads(_run("runs", "-o", "json")[0]) == []
    message = "this machine's state directory has no runs yet -> `apply` starts one"
    assert message in _run("report", code=2)[1]


def test_version_and_help_are_commands():
    assert _run("version") == _run("--version")
    assert _run("help") == _run("--help")
    assert _run("help", "show") == _run("show", "--help")


def test_shell_completion_points_to_kubectl():
    assert "`kubectl completion zsh`" in _run("completion", "zsh", code=2)[1]


def test_the_rights_are_printed_for_kubectl_apply():
    documents = list(yaml.safe_load_all(_run("rbac")[0]))
    assert {"ClusterRole", "ClusterRoleBinding"} <= {document["kind"] for document in documents}


def test_an_unknown_environment_variable_is_reported(monkeypatch):
    monkeypatch.setenv("UPGRADE_CP_SSH_USR", "ops")
    message = "warning: $UPGRADE_CP_SSH_USR is not a setting; did you mean $UPGRADE_CP_SSH_USER?"
    assert message in _run("config")[1]


@pytest.mark.parametrize("kind", ["context", "cluster", "user"])
def test_an_unknown_kubeconfig_name_lists_the_known_ones(kind, tmp_path):
    file = tmp_path / "config"
    entries = {f"{one}s": [{"name": f"the-{one}", one: {}}] for one in ("context", "cluster", "user")}
    file.write_text(json.dumps(entries))
    _, output = _run("status", "--kubeconfig", str(file), f"--{kind}", "nope", code=6)
    golden.check(output, kind)


def test_a_label_selector_may_look_like_an_argument():
    parameters = get_command(app).commands["plan"].params
    assert list(as_pflag(["--select", "version=blue"], parameters)) == ["--select", "version=blue"]


def test_a_dash_is_stdout_for_a_plan(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    _run("plan", "-o", "-", "--kubeconfig", "/nowhere", code=6)
    assert not list(tmp_path.iterdir())


def test_explaining_an_unknown_name_as_json_is_an_error():
    _run("explain", "nosuch", "-o", "json", code=2)
