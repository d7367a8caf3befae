"""The documentation matches the code: generated pages, flags and output of commands."""

import json
import re
import shlex
from pathlib import Path
from types import ModuleType

import pytest

from kubectl_upgrade.cli.app import COMMANDS, command
from kubectl_upgrade.model import errors
from kubectl_upgrade.rules import known_minors
from kubectl_upgrade.steps import CURRENT_STEPS
from tests.cli.program import run_program
from tools import commands_page, plan_page, rules_page, steps_page

ROOT = Path(__file__).parents[2]
DOCS = ROOT / "docs"
PAGES = sorted(DOCS.rglob("*.md"))
CONSOLE = [
    block
    for file in (ROOT / "README.md", *PAGES)
    for block in re.findall(r"```console\n\$ (.*?)```", file.read_text(), re.DOTALL)
]


@pytest.mark.parametrize("made", [commands_page, rules_page, steps_page])
def test_generated_pages_are_current(made: ModuleType) -> None:
    assert made.PUBLISHED.read_text() == made.page(), "run make docs"


@pytest.mark.parametrize("page", plan_page.PUBLISHED, ids=lambda page: page.name)
def test_generated_tables_of_fields_are_current(page: Path) -> None:
    assert page.read_text() == plan_page.with_tables(page.read_text(), plan_page.tables()), "run make docs"


def test_the_page_of_commands_has_every_flag_that_is_meant_to_be_used() -> None:
    text = commands_page.page()
    assert re.findall(r"^## (.+)$", text, re.MULTILINE) == [*COMMANDS]
    assert [flag for flag in ("--no-drain", "--ssh-jump", "--repair", "--take-over") if flag not in text] == []


def test_every_step_and_minor_has_its_section() -> None:
    assert re.findall(r"^## (.+)$", steps_page.page(), re.MULTILINE) == [*CURRENT_STEPS]
    assert re.findall(r"^## (.+)$", rules_page.page(), re.MULTILINE) == [*reversed(known_minors())]


def test_steps_describe_their_action_and_how_to_undo_it() -> None:
    section = steps_page.page().partition("\n## install-kubeadm\n")[2].partition("\n## ")[0]
    assert "(../../kubectl_upgrade/node/actions/apt-install-kubeadm.sh)" in section
    assert "| `version` | required |" in section
    assert "[drain-node](#drain-node) | cordon and drain | uncordon-node |" in steps_page.page()


def test_the_plan_reference_is_complete() -> None:
    text = plan_page.tables()["plan-fields"]
    linked = set(re.findall(r"\]\(#(\w+)\)", text))
    assert linked == {name.lower() for name in re.findall(r"^### (\w+)$", text, re.MULTILINE)} - {"plan"}
    assert "| `maxFailures` | 0 to 10000 |" in text


def test_tests_named_in_the_documentation_exist() -> None:
    pages = [*PAGES, *(ROOT / name for name in ("README.md", "SECURITY.md", "CONTRIBUTING.md"))]
    named = {path for page in pages for path in re.findall(r"`(tests/[\w/]+\.py)`", page.read_text())}
    assert [path for path in named if not (ROOT / path).exists()] == []
    assert "tests/world/test_payloads.py" in named


def test_pages_named_in_comments_and_outside_the_site_exist() -> None:
    """mkdocs checks only the links within the site."""
    sources = [*ROOT.glob("*.md"), *ROOT.glob("kubectl_upgrade/**/*.py"), *ROOT.glob("kubectl_upgrade/**/*.sh")]
    link = re.compile(r"(?<!/)docs/([\w/-]+\.md)(?:#([\w-]+))?")
    named = {found for source in sources for found in link.findall(source.read_text())}
    existing = {("hosts.md", "")}  # containerd's page
    for page in PAGES:
        name = page.relative_to(DOCS).as_posix()
        headings = ["", *re.findall(r"^#+ (.+)$", page.read_text(), re.MULTILINE)]
        existing |= {(name, re.sub(r"[^\w -]", "", one).lower().replace(" ", "-")) for one in headings}
    assert ("reference/output.md", "") in named
    assert named - existing == set()


@pytest.mark.parametrize("page", ["architecture.md", "extending.md"])
def test_modules_named_for_contributors_exist(page: str) -> None:
    """Their paths are relative to the repository or to the package. `my-…` is a placeholder."""
    named = re.findall(r"`([\w/]+/(?!my-)[\w-]+\.(?:py|sh))`", (DOCS / "internals" / page).read_text())
    assert [path for path in named if not any((top / path).exists() for top in (ROOT, ROOT / "kubectl_upgrade"))] == []
    assert len(named) > 5


def test_commands_have_the_documented_flags() -> None:
    names = "|".join(COMMANDS)
    indented, quoted = rf"^ +kubectl upgrade-cp ({names})\b([^\n#|>]*)", rf"`(?:kubectl upgrade-cp )?({names}) ([^`]+)`"
    typed = re.compile(f"{indented}|{quoted}", re.MULTILINE)
    known = {
        name: {"--help"}
        | {flag for parameter in command(name).params for flag in (*parameter.opts, *parameter.secondary_opts)}
        for name in COMMANDS
    }
    seen = 0
    for page in (ROOT / "README.md", *PAGES):
        for found in typed.finditer(page.read_text()):
            name, rest = found[1] or found[3], found[2] or found[4] or ""
            flags = set(re.findall(r"(?<!\S)--?[a-z][a-z-]*", rest))
            assert flags <= known[name], f"{page.name}: {found[0].strip()}"
            seen += len(flags)
    assert seen > 30


def test_figures_in_the_readme_come_from_the_benchmarks() -> None:
    figure = re.compile(r"\b[\d.]+ (?:ms|s|min|of [\d,]+)\b")
    quoted = set(figure.findall(re.sub(r"(?s)```console.*?```", "", (ROOT / "README.md").read_text())))
    measured = set(figure.findall((DOCS / "reference/benchmarks.md").read_text()))
    assert quoted
    assert quoted <= measured


def test_no_file_claims_an_address_of_the_project() -> None:
    """A release supplies it: see release/address.py."""
    patterns = ("docs/*/*.md", "docs/*/*.yaml", "plans/**/*.*", "schemas/*", "krew/template.yaml", "mkdocs.yml", "*.md")
    files = [file for pattern in patterns for file in ROOT.glob(pattern)]
    assert [file.name for file in files if "kubectl-upgrade-cp/kubectl-upgrade-cp" in file.read_text()] == []


def test_the_front_page_leads_to_every_page() -> None:
    index = DOCS / "README.md"
    linked = {(index.parent / path).resolve() for path in re.findall(r"\]\(([^)#]+)", index.read_text())}
    assert [page.name for page in PAGES if page != index and page.resolve() not in linked] == []


def test_the_table_of_exit_codes_has_the_code_of_every_error() -> None:
    listed = re.findall(r"^\| (\d+) \|", (DOCS / "reference/output.md").read_text(), re.MULTILINE)
    kinds = [one for one in vars(errors).values() if isinstance(one, type) and issubclass(one, errors.UpgradeError)]
    assert len(kinds) > 5
    assert [kind.__name__ for kind in kinds if str(kind.exit_code) not in listed] == []


@pytest.mark.slow
def test_the_documented_keys_of_show_are_those_that_it_prints() -> None:
    section = (DOCS / "reference/output.md").read_text().partition("\n## show\n")[2].partition("\n## ")[0]
    printed = json.loads(run_program("show", "plans/single-control-plane.yaml", "-o", "json").stdout)
    assert set(re.findall(r"`(\w+)`", section)) == set(printed)


def test_there_is_output_to_check() -> None:
    assert CONSOLE


@pytest.mark.parametrize("block", CONSOLE)
def test_quoted_output_matches_the_command(block: str) -> None:
    """A line … stands for omitted lines."""
    command, *lines = block.splitlines()
    words = shlex.split(command.removeprefix("kubectl upgrade-cp "))
    done = run_program(*words)
    printed = iter((done.stdout + done.stderr).splitlines())
    for line in lines:
        assert line == "…" or line in printed, f"{line!r} is not printed (there)"
