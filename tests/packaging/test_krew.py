"""The archive and the manifest, which real krew validates and installs."""

import re
import subprocess
from collections.abc import Iterator
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread

import pytest
import yaml

from kubectl_upgrade import __version__
from release.address import image_name
from release.archive import ROOT, glibc, name, pack
from release.krew import MANIFEST, manifest
from tests.packaging import real_krew

PLATFORMS = {f"{system}_{architecture}" for system in ("linux", "darwin") for architecture in ("amd64", "arm64")}


@pytest.fixture
def program(tmp_path: Path) -> Path:
    """A folder like the one that PyInstaller builds."""
    folder = tmp_path / "upgrade-cp"
    (folder / "_internal").mkdir(parents=True)
    (folder / "kubectl-upgrade_cp").write_text("#!/bin/sh\n")
    (folder / "kubectl-upgrade_cp").chmod(0o700)
    (folder / "_internal/library.so").write_text("")
    return folder


@pytest.fixture
def archives(program: Path, tmp_path: Path) -> list[Path]:
    found = [tmp_path / f"kubectl-upgrade_cp_{platform}.tar.gz" for platform in PLATFORMS]
    for archive in found:
        pack(program, archive, 0)
    return found


@pytest.fixture
def run(tmp_path: Path):
    """Runs a command as a user who has krew."""
    environment = real_krew.set_up(tmp_path)
    return lambda *words: subprocess.run(
        words, env=environment, input="", capture_output=True, text=True, timeout=300, check=False
    )


@pytest.fixture
def published(archives: list[Path], tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """The manifest of a release on a local server."""
    downloads = tmp_path / f"releases/download/v{__version__}"
    downloads.mkdir(parents=True)
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=tmp_path)) as server:
        monkeypatch.setenv("REPOSITORY_URL", f"http://127.0.0.1:{server.server_port}")
        (tmp_path / MANIFEST.name).write_text(manifest(file.rename(downloads / file.name) for file in archives))
        Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        yield tmp_path / MANIFEST.name
        server.shutdown()


@pytest.fixture
def install(run, program: Path, tmp_path: Path):
    """Installs a plugin that prints `text`, as `make krew-install` does after its build."""

    def install(text: str, *, damaged: bool = False):
        archive = tmp_path / name()
        (program / "kubectl-upgrade_cp").write_text(f"#!/bin/sh\necho {text}\n")
        pack(program, archive, 0)
        (tmp_path / MANIFEST.name).write_text(manifest([archive]))
        if damaged:
            archive.write_bytes(archive.read_bytes()[:-1])
        return run(ROOT / "release/krew-install.sh", tmp_path / MANIFEST.name, archive)

    return install


@pytest.mark.root
def test_krew_validates_and_installs_every_platform(run, published: Path) -> None:
    done = run("validate-krew-manifest", "-manifest", published)
    assert done.returncode == 0, done.stderr
    assert "all 4 spec.platforms installed" in done.stderr


@pytest.mark.root
@pytest.mark.parametrize(
    ("old", "new", "reason"),
    [
        ("version: v", "version: ", "plugin version"),
        ("arch: amd64", "cpu: amd64", '"cpu"'),
        ("arch: arm64", "arch: amd64", "overlapping platform"),
        ("sha256: ", "sha256: 0", "`sha256`"),
        ("bin: kubectl-", "bin: ", "source binary"),
        ("upgrade-cp/*", "upgrade-cp/kubectl-*", "LICENSE (or alike)"),
    ],
)
def test_krew_rejects_a_wrong_manifest(run, published: Path, old: str, new: str, reason: str) -> None:
    published.write_text(published.read_text().replace(old, new))
    done = run("validate-krew-manifest", "-manifest", published)
    assert done.returncode != 0
    assert reason in done.stderr


@pytest.mark.root
def test_a_new_build_replaces_the_installed_one_unless_krew_rejects_it(run, install) -> None:
    for text in ("first", "second"):
        done = install(text)
        assert done.returncode == 0, done.stderr
        assert "pipx" not in done.stderr
        assert run("kubectl", "upgrade-cp").stdout == f"{text}\n"
    assert install("third", damaged=True).returncode == 1
    assert run("kubectl", "upgrade-cp").stdout == "second\n"


@pytest.mark.root
def test_an_installation_that_comes_first_on_the_path_is_reported(install, tmp_path: Path) -> None:
    other = tmp_path / "bin/kubectl-upgrade_cp"
    other.touch(0o755)
    assert str(other) in install("new").stderr


def test_the_conventions_that_krew_does_not_check(archives: list[Path]) -> None:
    plugin = yaml.safe_load(manifest(archives))
    assert re.fullmatch(r"[a-z0-9-]+", plugin["metadata"]["name"])
    assert len(plugin["spec"]["shortDescription"]) <= 50
    assert max(map(len, plugin["spec"]["description"].splitlines())) <= 80
    for entry in plugin["spec"]["platforms"]:
        assert entry["uri"].endswith("_{os}_{arch}.tar.gz".format(**entry["selector"]["matchLabels"]))


def test_the_image_is_named_after_the_repository(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("REPOSITORY_URL", raising=False)
    assert image_name() == ""
    monkeypatch.setenv("REPOSITORY_URL", "https://example.org/Ops/upgrade-cp/")
    assert image_name() == "ghcr.io/ops/upgrade-cp"


def test_only_a_release_supplies_the_address(archives: list[Path], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("REPOSITORY_URL", raising=False)
    assert set(re.findall(r"https://([^/\s]+)", manifest(archives))) == {"unpublished.invalid"}
    assert not yaml.safe_load(manifest(archives))["spec"]["homepage"]
    monkeypatch.setenv("REPOSITORY_URL", "https://example.org/ops/upgrade-cp/")
    assert "uri: https://example.org/ops/upgrade-cp/releases/download/v" in manifest(archives)


def test_the_same_files_make_the_same_archive(program: Path, tmp_path: Path) -> None:
    first = pack(program, tmp_path / "first.tar.gz", 1_700_000_000)
    for file in program.rglob("*"):
        file.touch()
    (program / "_internal/library.so").chmod(0o600)
    assert pack(program, tmp_path / "second.tar.gz", 1_700_000_000) == first
    (program / "_internal/library.so").write_text("another")
    assert pack(program, tmp_path / "third.tar.gz", 1_700_000_000) != first


def test_an_archive_with_a_link_is_refused(program: Path, tmp_path: Path) -> None:
    (program / "_internal/link.so").symlink_to("library.so")
    with pytest.raises(ValueError, match="is a link, which krew"):
        pack(program, tmp_path / "linked.tar.gz", 0)


def test_the_required_glibc_version_is_found(program: Path) -> None:
    assert glibc(program) == ()
    (program / "_internal/a.so").write_bytes(b"\x7fELF\0GLIBC_2.9\0GLIBC_2.28\0GLIBC_PRIVATE\0")
    (program / "_internal/b.so").write_bytes(b"\x7fELF\0GLIBC_2.3.4\0")
    (program / "_internal/text").write_bytes(b"\0GLIBC_2.99\0")
    assert glibc(program) == (2, 28)
