"""The page of what was tested agrees with the scenarios, the suites and their results."""

import re
from pathlib import Path

import pytest

from tools.proof import page
from tools.proof.items import read_items, read_suites
from tools.proof.results import read_results
from tools.proof.scenarios import DIRECTORY, read_scenarios


@pytest.fixture(autouse=True)
def in_checkout(monkeypatch):
    monkeypatch.chdir(Path(__file__).parents[2])


def test_the_generated_tables_are_current():
    tables = page.tables()
    for file in page.PUBLISHED:
        assert file.read_text() == page.with_tables(file.read_text(), tables), "run make docs"
    assert page.GENERATED.findall("".join(file.read_text() for file in reversed(page.PUBLISHED))) == list(tables)


def test_only_the_generated_tables_name_scenarios():
    prose = page.GENERATED.sub("", page.PAGE.read_text())
    assert re.findall(r"`(?:tests/e2e/)?(test_\w+\.py)`", prose) == []


def test_every_result_belongs_to_an_item():
    assert set(read_results().runs) <= set(read_items()), "rename or delete their results too"


def test_scenarios_declare_the_nodes_that_they_create():
    for scenario in read_scenarios():
        source = scenario.file.read_text()
        if "virtual_machines=" not in source:
            created = re.findall(r'(?:cluster|Spec)\(\s*(?:f?"[^"]*",\s*)?(\d),\s*(\d)\b', source)
            assert {"+".join(counts) for counts in created} <= set(scenario.nodes), scenario.name


def test_suites_name_files_and_modules_that_exist():
    for suite in read_suites():
        for word in suite.command.split():
            if word.startswith("tests/"):
                assert Path(word).exists(), suite.name
            if word.startswith("tests."):
                module = Path(*word.split("."))
                assert module.with_suffix(".py").exists() or (module / "__main__.py").exists(), suite.name


def test_the_proof_runs_every_test_that_is_marked_for_a_release():
    paths = [Path(word) for suite in read_suites() for word in suite.command.split() if word.startswith("tests/")]
    for file in Path("tests").rglob("test_*.py"):
        if re.search(r"^(pytestmark = |@).*mark\.before_release", file.read_text(), re.MULTILINE):
            assert any(file.is_relative_to(path) for path in (DIRECTORY, *paths)), f"add {file} to tests/suites.yaml"
