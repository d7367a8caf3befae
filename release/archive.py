"""Packs the standalone binary into a reproducible archive: the same files always give the same bytes."""

import gzip
import os
import platform
import re
import sys
import tarfile
from hashlib import sha256
from pathlib import Path

ROOT = Path(__file__).parents[1]
# krew requires a licence. The schemas are for editors that are offline.
ADDED_FILES = ("LICENSE", "schemas/plan.v2.schema.json", "schemas/policy.v1.schema.json")
_ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}


def name() -> str:
    """The name of this platform's archive, such as kubectl-upgrade_cp_linux_amd64.tar.gz."""
    machine = platform.machine()
    return f"kubectl-upgrade_cp_{sys.platform}_{_ARCHITECTURES.get(machine, machine)}.tar.gz"


def pack(folder: Path, archive: Path, moment: int) -> str:
    """Write the archive and return its sha256. `moment` is the Unix time that all files get.

    Raises ValueError if there is a symbolic link, as krew does not install any.
    """
    files = {file.relative_to(folder.parent): file for file in folder.rglob("*") if file.is_symlink() or file.is_file()}
    files |= {Path(folder.name, file): ROOT / file for file in ADDED_FILES}
    with (
        archive.open("wb") as raw,
        gzip.GzipFile("", "wb", fileobj=raw, mtime=moment) as packed,
        tarfile.open(fileobj=packed, mode="w", format=tarfile.GNU_FORMAT) as tar,
    ):
        for path, file in sorted(files.items()):
            if file.is_symlink():
                raise ValueError(f"{path} is a link, which krew does not install")
            entry = tarfile.TarInfo(str(path))
            entry.size, entry.mtime = file.stat().st_size, moment
            entry.mode = 0o755 if os.access(file, os.X_OK) else 0o644
            with file.open("rb") as content:
                tar.addfile(entry, content)
    return sha256(archive.read_bytes()).hexdigest()


def glibc(folder: Path) -> tuple[int, ...]:
    """The glibc version that the directory's binaries and libraries need, or () if they need none."""
    versions = {version for file in folder.rglob("*") if file.is_file() for version in _glibc_of(file.read_bytes())}
    return max(versions, default=())


def _glibc_of(content: bytes) -> set[tuple[int, ...]]:
    if not content.startswith(b"\x7fELF"):
        return set()
    return {tuple(map(int, found.split(b"."))) for found in re.findall(rb"\0GLIBC_([0-9.]+)(?=\0)", content)}


def main(folder: Path, most: str = "") -> None:
    """Write the archive to dist/. Fails if it needs a newer glibc than `most`, such as 2.28."""
    archive = ROOT / "dist" / name()
    archive.parent.mkdir(exist_ok=True)
    digest = pack(folder, archive, int(os.environ["SOURCE_DATE_EPOCH"]))
    archive.with_name(f"{archive.name}.sha256").write_text(f"{digest}  {archive.name}\n")
    needed = glibc(folder)
    words = f", runs with glibc {'.'.join(map(str, needed))} or newer" if needed else ""
    sys.stdout.write(f"dist/{archive.name}: {archive.stat().st_size / 1e6:.1f} MB, sha256 {digest}{words}\n")
    if most and needed > tuple(map(int, most.split("."))):
        raise SystemExit(f"it has to run with glibc {most}: build it on an older system")


if __name__ == "__main__":
    main(Path(sys.argv[1]), *sys.argv[2:])
