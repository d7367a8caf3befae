"""Commands do not overwrite a file that only happens to be in their way."""

from pathlib import Path

import pytest

from tests.cli.program import run_program
from tests.support import golden

PLAN = Path(__file__).parents[2] / "plans/three-control-planes.yaml"


def test_a_report_does_not_replace_a_plan(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    plan = PLAN.copy("p.yaml")
    done = run_program("rehearse", "--pace", "0", "--report", "p.yaml")
    assert (done.returncode, plan.read_text()) == (2, PLAN.read_text())
    golden.check(done.stderr, "--report p.yaml")


@pytest.mark.slow
def test_a_report_replaces_an_earlier_one(tmp_path):
    page = tmp_path / "r.html"
    page.write_text("<!doctype html>\n")
    assert run_program("rehearse", "--pace", "0", str(PLAN), "--report", str(page)).returncode == 0
    assert "REHEARSAL" in page.read_text()


def test_completion_replaces_only_its_own_script(tmp_path):
    def install():
        return run_program("completion", "install", "--to", str(tmp_path)).returncode

    assert (install(), install()) == (0, 0)
    (script,) = tmp_path.glob("kubectl_complete-*")
    script.unlink()
    binary = tmp_path / "plugin"
    binary.write_text("mine")
    script.symlink_to(binary)
    assert (install(), binary.read_text()) == (2, "mine")
