"""A mistyped command line is never accepted silently with another meaning, and its error says what to type."""

import re
from pathlib import Path

import pytest

from kubectl_upgrade.cli.app import COMMANDS, command
from kubectl_upgrade.cli.completion import complete
from kubectl_upgrade.model.errors import UsageError
from kubectl_upgrade.planfile.plan import digest
from kubectl_upgrade.planfile.read import load_checked
from tests.cli.program import run_program
from tests.support import golden

PLAN = Path(__file__).parents[2] / "plans" / "single-control-plane.yaml"
DIGEST = digest(load_checked(PLAN.read_bytes(), "p"))


@pytest.fixture(autouse=True)
def _no_cluster(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for variable in ("KUBECONFIG", "XDG_CONFIG_HOME", "XDG_STATE_HOME"):
        monkeypatch.setenv(variable, str(tmp_path / "missing"))


def parse(line):
    name, *words = line.split()
    return command(name).make_context(name, words)


@pytest.mark.repeated
@pytest.mark.parametrize(
    ("line", "advice"),
    [
        ("plan -out=p.yaml", "--output"),
        ("plan -out p.yaml", "--output"),
        ("plan --out p.yaml", "--output"),
        ("plan -output p.yaml", "--output"),
        ("plan -no-trial", "--no-trial"),
        ("plan -var-file=upgrade.yaml", "-f FILE"),
        ("plan -force", "--force"),
        ("plan -no-color", "NO_COLOR"),
        ("plan -state=terraform.tfstate", "--help"),
        ("plan -ssh-key id_rsa", "IdentityFile"),
        ("plan -kubeconfig config", "--kubeconfig"),
        ("plan -only w1", "`apply`"),
        ("-kubeconfig config status", ": --kubeconfig"),
        ("-version", "--version"),
        ("status -help", "--help"),
        ("status -select w1", "`plan`"),
        ("apply p.yaml -auto-approve", "--yes"),
        ("apply p.yaml -yes", "--yes"),
        ("plan --skip w1", "--exclude"),
        ("plan --ssh-key id_rsa", "IdentityFile"),
        ("--ssh-port 2222 plan", "Port"),
        ("plan --exlude w1", "--exclude"),
        ("plan --ssh-password x", "options"),
        ("plan -o --to v1.35", "plan --help"),
        ("plan --ssh-jump", "options"),
        ("plan --surge=maybe", "plan --help"),
        ("plan --no-trial=maybe", "upgrade-cp options"),
        ("status --cache-dir", "remove --cache-dir"),
        ("apply", "PLAN"),
        ("apply p.yaml q.yaml", "PLAN"),
        ("abort f93dad6d", "--run f93dad6d"),
        ("runs delete", "ACTION"),
        ("resume", "apply PLAN"),
        ("upgrade apply v1.35.4", "plan -o"),
        ("logs", "runs output"),
        ("uninstall", "guides/install/uninstall"),
        ("frobnicate", "--help"),
        ("--", "COMMAND"),
    ],
)
def test_an_error_ends_with_what_to_type(line, advice):
    done = run_program(*line.split())
    assert (done.returncode, done.stdout) == (2, "")
    error, fix = done.stderr.splitlines()
    assert error.startswith("error: ")
    assert fix.startswith("   -> ")
    assert advice in fix
    golden.check(done.stderr)


@pytest.mark.repeated
@pytest.mark.parametrize("name", COMMANDS)
def test_no_long_flag_is_accepted_with_one_dash(name):
    parser = command(name)
    for flag in (flag for one in parser.params for flag in one.opts if re.match("--..", flag)):
        for words in ([flag[1:]], [f"{flag[1:]}=x"]):
            with pytest.raises(UsageError, match=f"^unknown flag {flag[1:]}$") as refused:
                parser.make_context(name, words)
            assert refused.value.fix.endswith(flag)


@pytest.mark.repeated
@pytest.mark.parametrize(
    ("line", "name", "value"),
    [
        ("plan -op.yaml", "output", "p.yaml"),
        ("plan -oout.yaml", "output", "out.yaml"),
        ("plan -o=out", "output", "out"),
        ("plan -o/srv/a=b", "output", "/srv/a=b"),
        ("plan -o -out", "output", "-out"),
        ("plan -o-", "output", "-"),
        ("plan --output=--to", "output", "--to"),
        ("status -ojson", "output", "json"),
        ("status -wojson", "output", "json"),
        ("status -wo json", "output", "json"),
        ("status -nkube-system", "namespace", "kube-system"),
        ("status -slocalhost:6443", "server", "localhost:6443"),
        ("status -v6", "level", "6"),
        ("apply -- -out", "file", "-out"),
    ],
)
def test_short_flags_keep_their_meaning(line, name, value, capsys):
    parsed = parse(line).params[name]
    assert str(getattr(parsed, "value", parsed)) == value
    assert capsys.readouterr().err == ""


def test_an_ambiguous_word_is_a_short_flag_with_a_warning(capsys):
    assert str(parse("plan -overwrite").params["output"]) == "verwrite"
    golden.check(capsys.readouterr().err, "-o verwrite")


def test_the_command_that_is_suggested_for_logs_exists():
    suggested = run_program("logs").stderr.rpartition("kubectl upgrade-cp ")[2]
    assert parse(suggested).info_name == "runs"


def test_the_value_of_a_wrong_flag_is_not_printed():
    done = run_program("status", "-token=s3cr3t")
    assert "--token" in done.stderr
    assert "s3cr3t" not in done.stderr


def test_completion_ignores_mistakes(capsys):
    assert complete(["plan", "-overwrite", "-out=p.yaml", "--excl"])[0].startswith("--exclude")
    assert capsys.readouterr().err == ""


@pytest.mark.repeated
@pytest.mark.parametrize("typed", [DIGEST, DIGEST.removeprefix("sha256:"), DIGEST.upper(), f" {DIGEST}\r\n"])
def test_a_whole_digest_is_accepted_in_any_spelling(typed):
    done = run_program("apply", PLAN, "--digest", typed)
    assert done.returncode == 2
    assert "--yes" in done.stderr  # the next thing that apply requires


@pytest.mark.repeated
@pytest.mark.parametrize(
    ("typed", "named"),
    [
        pytest.param(DIGEST[:19], "abbreviated", id="as in a report"),
        pytest.param(DIGEST[7:19] + "…", "abbreviated", id="with an ellipsis"),
        pytest.param("sha256:...", "hexadecimal", id="the placeholder"),
        pytest.param(" ", "hexadecimal", id="blank"),
        pytest.param("0" * 64, "checksum", id="another"),
    ],
)
def test_any_other_digest_is_refused_with_its_cause(typed, named):
    done = run_program("apply", PLAN, "--digest", typed)
    assert done.returncode == 3
    assert named in done.stderr
    assert DIGEST in done.stderr


def test_an_empty_digest_is_not_ignored_silently():
    assert run_program("apply", PLAN, "--digest", "").stderr.startswith("warning: --digest")


def test_a_node_after_the_plan_gets_its_flag():
    flag = re.search(r"--node \S+", run_program("show", PLAN, "w1").stderr)[0]
    assert run_program("show", PLAN, *flag.split()).returncode == 0
    assert "--node" not in run_program("show", PLAN, "other.yaml").stderr
