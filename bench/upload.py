"""Compares the upload of a worker's files with scp, through one sshd on loopback. It needs root."""

import asyncio
import os
import resource
from pathlib import Path
from tempfile import TemporaryDirectory

from bench.figures import MIB, median_seconds, print_figure, run_measured
from kubectl_upgrade.model.host.download_index import DownloadedFile
from kubectl_upgrade.world import Fence
from kubectl_upgrade.world.downloads_directory import checksum_of
from kubectl_upgrade.world.nodes.bundle import Bundle
from kubectl_upgrade.world.nodes.helper_client import SshNodes
from kubectl_upgrade.world.ssh.client import Ssh
from kubectl_upgrade.world.ssh.options import SshOptions
from tests.support.local_node import running_sshd

_FENCE = Fence("1" * 32, 1, "1" * 16)
# about those of a worker with apt: six packages, three images, and the indexes and keys
_SIZES = (*(mib * MIB for mib in (12, 13, 13, 11, 16, 37, 25, 22)), 300_000, *[4_000] * 9)
_LARGE = 1024 * MIB
# without root's login scripts, which depend on the machine
_SSHD_SETTINGS = "Subsystem sftp internal-sftp\nSetEnv HOME=/nonexistent"


def _create(directory: Path, name: str, size: int) -> DownloadedFile:
    with (directory / name).open("wb") as file:
        for start in range(0, size, MIB):
            file.write(os.urandom(min(MIB, size - start)))
    return DownloadedFile(path=name, size=size, sha256=checksum_of(directory / name))


def main() -> None:
    """Print the durations, and how much a large file adds to this process's memory."""
    with (
        TemporaryDirectory() as name,
        running_sshd(Path(name, "sshd"), _SSHD_SETTINGS) as sshd,
        asyncio.Runner() as loop,
    ):
        directory, keep = Path(name), Path(name, "node", f"keep-{_FENCE.run}")
        *files, large = (_create(directory, f"file{number}", size) for number, size in enumerate((*_SIZES, _LARGE)))
        os.sync()
        nodes = SshNodes(Ssh(SshOptions(config=sshd.config)), Bundle.ours(), str(keep.parent))

        def upload(*chosen: DownloadedFile) -> None:
            for file in chosen:
                loop.run(nodes.upload(sshd.machine, _FENCE, file, directory / file.path))

        def scp() -> None:
            target = f"{sshd.machine.address}:{keep}"
            run_measured(["scp", "-qF", sshd.config, *(directory / one.path for one in files), target])

        try:
            loop.run(nodes.install(sshd.machine))
            loop.run(nodes.raise_fence(sshd.machine, _FENCE))
            keep.mkdir()
            (keep / "upload-list").write_text(
                "".join(f"{one.sha256} {one.size} {one.path}\n" for one in (*files, large))
            )
            ours, theirs, flush, checksums, sessions = median_seconds(
                lambda: upload(*files),
                scp,
                os.sync,
                lambda: run_measured(["sha256sum", *(directory / one.path for one in files)]),
                lambda: upload(*[files[-1]] * len(files)),
                rounds=3,
            )
            before = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
            upload(large)
            grown = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss - before
        finally:
            loop.run(nodes.close())
    print_figure("upload", ours, "s", "")
    print_figure("upload-scp", theirs, "s", "")
    print_figure("upload-ratio", ours / theirs, "times scp", "<= 1.3")
    for part, seconds in (("flush", flush), ("checksums", checksums), ("sessions", sessions)):
        print_figure(f"upload-part-{part}", seconds, "s", "")
    print_figure("upload-memory-growth", grown / 1024, "MiB for a file of 1 GiB", "<= 1")


if __name__ == "__main__":
    main()
