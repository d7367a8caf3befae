"""The version names the commit of this project's code, and never that of another repository."""

import json
import os
import re
import shutil
import subprocess
import sys
import tarfile
from pathlib import Path
from typing import get_args
from zipfile import ZipFile

import pytest
from packaging.version import Version

from kubectl_upgrade import __version__, full_version
from kubectl_upgrade.cli.views.run_report import Form, format_report
from kubectl_upgrade.commit import UNKNOWN, find_commit
from kubectl_upgrade.engine.apply import execute
from kubectl_upgrade.engine.ready_plan import preflight
from kubectl_upgrade.engine.run_state.run import ApplyOptions, Stop
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from release.hatch_build import MANUAL
from tests.cli.program import run_program
from tests.support.operator import Operator

ROOT = Path(__file__).parents[2]
PACKAGE = "kubectl_upgrade"
# all that a build needs
FILES = (
    *("pyproject.toml", "README.md", "LICENSE", ".gitattributes", ".gitignore", "release/hatch_build.py"),
    *(f"{PACKAGE}/__init__.py", f"{PACKAGE}/commit.py", *MANUAL),
)


def git(directory, *words):
    settings = ("-c", "user.name=a", "-c", "user.email=a@example.invalid", "-c", "commit.gpgsign=false")
    environment = {name: value for name, value in os.environ.items() if not name.startswith("GIT_")}
    return subprocess.check_output(["git", *settings, *words], cwd=directory, env=environment, text=True).strip()


def commit_all(directory):
    git(directory, "init", "--quiet")
    git(directory, "add", "--all")
    git(directory, "commit", "--quiet", "--allow-empty", "--message=first")
    return git(directory, "rev-parse", "HEAD")


@pytest.fixture
def theirs(tmp_path):
    """Somebody else's repository, with a Python project."""
    directory = tmp_path / "theirs"
    directory.mkdir()
    (directory / "pyproject.toml").write_text('[project]\nname = "theirs"\n')
    commit_all(directory)
    return directory


@pytest.fixture
def ours(tmp_path):
    directory = tmp_path / "ours"
    for name in FILES:
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (ROOT / name).copy(directory / name)
    (directory / PACKAGE / "COMMIT").write_text("$Format:%H$\n")
    commit_all(directory)
    return directory


def test_the_version_is_one_word_that_version_parsers_accept():
    printed = run_program("--version").stdout
    assert re.fullmatch(rf"{__version__}\+(g[0-9a-f]{{8}}(\.dirty)?|unknown)\n", printed)
    assert Version(printed).base_version == __version__


@pytest.mark.repeated
@pytest.mark.parametrize(
    ("written_file", "suffix"),
    [("p.yaml", ""), (f"{PACKAGE}/__pycache__/x.pyc", ""), (f"{PACKAGE}/new.py", ".dirty"), ("README.md", ".dirty")],
)
def test_a_checkout_names_its_commit_and_its_changes(ours, written_file, suffix):
    (ours / written_file).parent.mkdir(exist_ok=True)
    (ours / written_file).write_text("changed")
    assert find_commit(ours / PACKAGE) == git(ours, "rev-parse", "HEAD") + suffix


def test_a_git_hook_of_another_repository_does_not_mislead(ours, theirs, monkeypatch):
    monkeypatch.setenv("GIT_DIR", str(theirs / ".git"))
    assert find_commit(ours / PACKAGE) == git(ours, "rev-parse", "HEAD")


def test_a_copy_in_another_repository_has_no_commit(ours, theirs):
    shutil.copytree(ours, theirs / "vendor", ignore=shutil.ignore_patterns(".git"))
    shutil.copytree(ours / PACKAGE, theirs / PACKAGE)
    commit_all(theirs)
    assert find_commit(theirs / "vendor" / PACKAGE) == find_commit(theirs / PACKAGE) == UNKNOWN
    (theirs / "vendor/.git").mkdir()
    assert find_commit(theirs / "vendor" / PACKAGE) == UNKNOWN


def test_a_checkout_works_without_git(ours, monkeypatch):
    monkeypatch.setenv("PATH", "/nowhere")
    assert find_commit(ours / PACKAGE) == UNKNOWN


def test_a_source_archive_names_its_commit(ours, theirs):
    git(ours, "archive", "--output", theirs / "source.tar", "HEAD")
    subprocess.run(["tar", "-xf", "source.tar", "--one-top-level"], cwd=theirs, check=True)
    assert find_commit(theirs / "source" / PACKAGE) == git(ours, "rev-parse", "HEAD")


@pytest.mark.slow
def test_a_wheel_that_is_built_from_the_sdist_in_another_repository_names_our_commit(ours, theirs):
    def build(source, target):
        words = [sys.executable, "-m", "hatchling", "build", "--target", target, "--directory", theirs / target]
        subprocess.run(words, cwd=source, check=True, capture_output=True, timeout=120)
        (built,) = (theirs / target).iterdir()
        return built

    sdist = build(ours, "sdist")
    with tarfile.open(sdist) as archive:
        assert len(archive.getnames()) == len(set(archive.getnames()))
    subprocess.run(["tar", "-xf", sdist], cwd=theirs, check=True)
    from_sdist = build(theirs / sdist.name.removesuffix(".tar.gz"), "wheel").read_bytes()
    wheel = build(ours, "wheel")
    assert wheel.read_bytes() == from_sdist
    with ZipFile(wheel) as archive:
        archive.extractall(theirs)  # noqa: S202 - our own wheel
    assert find_commit(theirs / PACKAGE) == git(ours, "rev-parse", "HEAD")
    assert git(ours, "status", "--porcelain") == ""


@pytest.mark.slow
async def test_a_report_names_the_commit_of_the_run_and_a_plan_names_none():
    model = sample(1, 0)
    plan = await Operator(model).plan()
    assert find_commit()[:8] not in write(plan).replace(UNKNOWN, "")
    world = simulated_world(model)
    options = ApplyOptions(who="ann", tool="0.2.0+g0123abcd", watch=lambda _: None, stop=Stop())
    await execute(world, await preflight(world, plan, "", None), options)
    ((run,),) = model.folder.runs.values()
    for form in get_args(Form):
        report = format_report(run.run, [json.loads(entry) for entry in run.entries], form)
        assert options.tool in report
        assert full_version() in report
