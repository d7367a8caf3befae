"""The downloads directory of a rehearsal."""

from pathlib import Path

from kubectl_upgrade.model.host.download_index import DownloadedFile, DownloadIndex, VerifiedDownloads


class SimulatedDownloads:
    """It matches any plan. It has no files, because simulated nodes have their own repository and registry."""

    async def verify(self, pinned: str = "") -> VerifiedDownloads:
        return VerifiedDownloads(digest=pinned, index=DownloadIndex())

    def path(self, file: DownloadedFile) -> Path:
        return Path(file.path)
