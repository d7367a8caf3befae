"""Every script for nodes is valid shell and part of the package."""

import re
import subprocess
from pathlib import Path

import pytest

from kubectl_upgrade import node
from kubectl_upgrade.facts.hosts import FACTS

NODE = Path(node.__file__).parent
SCRIPTS = sorted(NODE.rglob("*.sh"))


@pytest.mark.repeated
@pytest.mark.parametrize("script", SCRIPTS, ids=lambda path: str(path.relative_to(NODE)))
def test_dash_can_parse_the_script(script: Path) -> None:
    subprocess.run(["dash", "-n", script], check=True, timeout=10)


def test_no_script_flushes_every_file_system() -> None:
    """The sync of uutils ignores its files unless it has -d."""
    bare = re.compile(r"^[^#]*(?<!-)\bsync\b(?! -d)")
    assert [line for script in SCRIPTS for line in script.read_text().splitlines() if bare.search(line)] == []


def test_every_fact_has_a_script_and_a_parser() -> None:
    topics = ("node", "etcd", "snapshot", "peers", "data", "hash", "ports", "limits")
    parsed_by_repair = {f"repair-{topic}" for topic in topics}
    assert {script.stem for script in SCRIPTS if script.parent.name == "facts"} == {*FACTS, *parsed_by_repair}


@pytest.mark.parametrize("name", node.fact_names())
def test_a_fact_with_its_libraries_is_valid_shell_and_fits_into_one_argument(name: str) -> None:
    """That is how probe.sh passes it. The padding stands for what the client inserts, such as a mirror's URL."""
    subprocess.run(["dash", "-n", "-c", node.fact(name) + "#" * 8192], check=True, timeout=10)


def test_the_bundle_contains_all_included_files() -> None:
    bundle = node.bundle()
    for path, content in bundle.items():
        for names in re.findall(r"\binclude((?: [a-z-]+)+) ?(?:;;|&&|$)", content.decode(), re.MULTILINE):
            assert {f"lib/{name}.sh" for name in names.split()} <= set(bundle), path
    assert "helper.sh" in bundle
    assert not any(path.startswith("facts/") for path in bundle)


@pytest.mark.parametrize(
    ("action", "library"),
    [
        pytest.param("prepare-kubelet", "kubelet-flags", id="in a subshell"),
        pytest.param("install-updates", "rpm-system", id="in a branch"),
        pytest.param("reboot-node", "unit-state", id="by helper.sh"),
        pytest.param("replace-control-plane", "virtual-ip-resume", id="through other libraries"),
    ],
)
def test_the_scripts_of_an_action_contain_what_it_loads(action: str, library: str) -> None:
    assert f"lib/{library}.sh" in node.scripts_for([action])
