"""What a directory of plans may contain, and what its digest covers."""

import json
import os

import pytest

from kubectl_upgrade.cli.waves.directory import read_wave
from kubectl_upgrade.model.errors import PlanError
from tests.cli.program import run_program
from tests.support.site_plans import renamed

COMMANDS = [["show"], ["validate"], ["status"], ["prepare"], ["apply", "--yes"]]


@pytest.fixture(autouse=True)
def _no_cluster(tmp_path, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "none"))


@pytest.mark.parametrize("command", COMMANDS)
def test_an_empty_directory_is_refused(command, tmp_path):
    (tmp_path / "README.md").touch()
    done = run_program(*command, tmp_path)
    assert done.returncode == 2
    assert "contains no plans" in done.stderr
    assert "ignoring" in done.stderr


@pytest.mark.repeated
@pytest.mark.parametrize("command", COMMANDS)
def test_two_plans_for_one_cluster_are_refused(command, plans):
    (plans / "copy.yaml").write_bytes((plans / "eu-1.upgrade.yaml").read_bytes())
    done = run_program(*command, plans)
    assert (done.returncode, done.stdout) == (3, "")
    assert "copy.yaml and" in done.stderr
    assert "are for the same cluster" in done.stderr


def test_two_files_for_one_context_are_refused(plans):
    (plans / "eu-1.yml").write_text(renamed("three-control-planes", 3))
    with pytest.raises(PlanError, match="both for the context eu-1"):
        read_wave(plans)


@pytest.mark.repeated
@pytest.mark.parametrize(
    "name",
    [
        "-oProxyCommand=x",
        "a b",
        "a\nb",
        "$(id)",
        "`id`",
        "a;b",
        "%h",
        "{context}",
        "~",
        "*",
        "\x1b[2J",
        "eu-²",
        "e\u202e",
        "\udcff",
        "a" * 201,
    ],
    ids=ascii,
)
def test_a_hostile_file_name_is_refused_and_printed_harmlessly(name, plans):
    (plans / f"{name}.yaml").write_text(renamed("three-control-planes", 3))
    done = run_program("apply", plans, "--yes")
    assert done.returncode == 3
    assert "cannot be used as a context" in done.stderr
    assert len(done.stderr.splitlines()) == 2
    assert all(line.isascii() and line.isprintable() for line in done.stderr.splitlines())


def test_every_file_that_is_no_plan_is_named(plans):
    os.mkfifo(plans / "fifo.yaml")
    (plans / "directory.yaml").mkdir()
    (plans / "dangling.yaml").symlink_to("nowhere")
    (plans / "empty.yaml").touch()
    (plans / "other.yaml").write_text("kind: Kustomization")
    with (plans / "huge.yaml").open("wb") as huge:
        huge.truncate(2**30)
    with pytest.raises(PlanError) as refused:
        read_wave(plans)
    assert len(refused.value.message.splitlines()) == 6


def test_a_mounted_config_map_is_a_wave(plans, tmp_path):
    volume = tmp_path / "volume"
    volume.mkdir()
    digest = read_wave(plans).digest
    plans.rename(volume / "..2027_01_04")
    (volume / "..data").symlink_to("..2027_01_04")
    for name in ("eu-1.upgrade.yaml", "eu-2.upgrade.yaml"):
        (volume / name).symlink_to(f"..data/{name}")
    assert read_wave(volume).digest == digest


def test_the_digest_covers_contexts_plans_and_their_number_but_not_comments(plans):
    file, digests = plans / "eu-2.upgrade.yaml", [read_wave(plans).digest]
    file.write_text(f"# reviewed\n{file.read_text()}")
    assert read_wave(plans).digest == digests[0]
    file.write_text(file.read_text().replace("do: drain-node", "do: drain-node, with: {timeoutSeconds: 901}"))
    digests.append(read_wave(plans).digest)
    file = file.rename(plans / "eu-3.upgrade.yaml")
    digests.append(read_wave(plans).digest)
    file.unlink()
    digests += [read_wave(plans).digest, read_wave(plans).members[0].digest]
    assert len(set(digests)) == 5


def test_a_wrong_digest_is_refused_with_a_last_event(plans):
    done = run_program("apply", plans, "--yes", "--digest", read_wave(plans).members[0].digest, "--progress", "json")
    event = json.loads(done.stdout)
    assert (done.returncode, event["event"], event["exitCode"]) == (3, "wave-ends", 3)


@pytest.mark.repeated
@pytest.mark.parametrize(
    ("flags", "message"),
    [
        ([], "no terminal to ask"),
        (["--yes", "--context", "eu-1"], "cannot be combined with --context: each"),
        (["--yes", "--token", "secret"], "cannot be combined with --token: each"),
        (["--yes", "--only", "w1", "--take-over", "1a2b3c4d"], "cannot be combined with --take-over, --only"),
        (["--yes", "--pause-after", "canary"], "eu-1.upgrade.yaml: the plan has no stage canary"),
        (["--yes", "--parallel", "0"], "--parallel"),
    ],
)
def test_flags_that_do_not_fit_a_directory_are_refused(flags, message, plans):
    done = run_program("apply", plans, *flags)
    assert done.returncode == 2
    assert message in done.stderr


@pytest.mark.repeated
@pytest.mark.parametrize(
    "command", [["apply", "--max-failures=1"], ["apply", "--parallel=2"], ["prepare", "--parallel=2"]]
)
def test_flags_for_a_directory_are_refused_for_one_plan(command, plans):
    done = run_program(*command, plans / "eu-1.upgrade.yaml")
    assert done.returncode == 2
    assert "directory" in done.stderr
