"""The wheel is complete and works without the checkout."""

import json
import re
import subprocess
import sys
import sysconfig
import tomllib
import venv
from pathlib import Path
from zipfile import ZipFile

import pytest
from packaging.requirements import Requirement

from kubectl_upgrade import full_version
from kubectl_upgrade.cli import manual

ROOT = Path(__file__).parents[2]


@pytest.fixture(scope="module")
def wheel(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("wheel")
    words = [sys.executable, "-m", "hatchling", "build", "--target", "wheel", "--directory", folder]
    subprocess.run(words, cwd=ROOT, check=True, timeout=300)
    (made,) = folder.iterdir()
    return made


@pytest.mark.slow
def test_the_wheel_works_in_a_clean_environment(wheel: Path, tmp_path: Path) -> None:
    """The dependencies are those that are installed here."""
    venv.create(tmp_path / "venv", symlinks=True)
    (packages,) = (tmp_path / "venv/lib").glob("python*/site-packages")
    ZipFile(wheel).extractall(packages)
    (packages / "dependencies.pth").write_text(sysconfig.get_path("purelib"))

    def run(*words: str) -> str:
        start = "import kubectl_upgrade.cli.main as program; program.main()"
        command: list[str | Path] = [tmp_path / "venv/bin/python", "-c", start, *words]
        return subprocess.run(command, cwd=tmp_path, check=True, capture_output=True, text=True, timeout=120).stdout

    (tmp_path / "p.yaml").write_text(run("rehearse", "--pace", "0"))
    assert run("--version") == f"{full_version()}\n"
    assert "valid" in run("validate", "p.yaml")
    assert "===== helper.sh =====" in run("show", "--text", "p.yaml")
    assert "on nodes: host, kubelet-config" in run("explain", "cgroup-v1")
    assert "plan --repair" in run("explain", "guides/recovery")
    assert run("explain", "hop").startswith("hop (term)")

    read = "from kubectl_upgrade.cli import manual; print(json.dumps({n: manual.read(n) for n in manual.titles()}))"
    pages = json.loads(
        subprocess.check_output([tmp_path / "venv/bin/python", "-c", f"import json; {read}"], cwd=tmp_path)
    )
    assert pages.keys() == manual.titles().keys()
    # contributors have a checkout
    text = "".join(page for name, page in pages.items() if not name.startswith(("internals/", "contributing")))
    assert re.findall(r"\((\S+) in the repository\)", text) == []
    assert f"({packages}/kubectl_upgrade/share/docs/samples/rbac.yaml)" in text


@pytest.mark.slow
def test_a_wheel_that_is_built_from_the_sdist_has_the_manual(tmp_path: Path) -> None:
    build = [sys.executable, "-m", "hatchling", "build", "--directory", tmp_path, "--target"]
    subprocess.run([*build, "sdist"], cwd=ROOT, check=True, timeout=300)
    subprocess.run(["tar", "-xf", *tmp_path.glob("*.tar.gz")], cwd=tmp_path, check=True)
    (source,) = (path for path in tmp_path.iterdir() if path.is_dir())
    subprocess.run([*build, "wheel"], cwd=source, check=True, timeout=300)
    packed = {name for name in ZipFile(*tmp_path.glob("*.whl")).namelist() if name.startswith("kubectl_upgrade/share/")}
    pages = [
        *ROOT.glob("docs/*/*.md"),
        *ROOT.glob("docs/samples/*.*"),
        *ROOT.glob("plans/*.yaml"),
        ROOT / "SECURITY.md",
    ]
    assert packed >= {f"kubectl_upgrade/share/{page.relative_to(ROOT)}" for page in pages}


def test_the_wheel_contains_the_schema_and_the_licence(wheel: Path) -> None:
    ends = ("share/kubectl-upgrade-cp/schemas/plan.v2.schema.json", "licenses/LICENSE", "entry_points.txt")
    names = ZipFile(wheel).namelist()
    assert len(names) == len(set(names))
    assert all(any(name.endswith(end) for name in names) for end in ends)


def test_build_requirements_fit_the_dependencies() -> None:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())
    wanted = [*project["project"]["dependencies"], *project["dependency-groups"]["dist"]]
    lines = (ROOT / "release/requirements.txt").read_text().splitlines()
    locked = dict(line.split()[0].split("==") for line in lines if "==" in line)
    for requirement in map(Requirement, wanted):
        name = requirement.name.lower().replace(".", "-")
        assert locked.get(name, "0") in requirement.specifier, f"{requirement} is not what is locked: run make lock"
