"""The local directory for copies of the nodes' backups."""

import re
import tempfile
from dataclasses import dataclass
from pathlib import Path

from kubectl_upgrade.model.errors import StepError, UsageError
from kubectl_upgrade.world import BACKUP_PARTS, BACKUP_SUMS
from kubectl_upgrade.world.state.journal import sync

# The snapshot and etcdutl are missing if an external etcd could not be saved, and etcdutl if the node has none.
_ALWAYS_THERE = ("kubernetes.tar",)


@dataclass(frozen=True, slots=True)
class BackupDirectory:
    """Backups by cluster, run, version and node. Only this user can read them."""

    root: Path

    @classmethod
    def at(cls, path: Path) -> BackupDirectory:
        """Create the directory if it does not exist. Raises UsageError if it is not writable."""
        root = path.absolute()
        try:
            root.mkdir(mode=0o700, parents=True, exist_ok=True)
            with tempfile.TemporaryFile(dir=root) as trial:
                trial.write(b"?")
        except OSError as error:
            raise UsageError(
                f"cannot write backups to {root}: {error.strerror}", "choose a directory that you can write to"
            ) from error
        return cls(root)

    def of(self, cluster: str, short_run_id: str, version: str, node: str) -> NodeBackup:
        """The directory for one node's backup. Characters in the cluster's name that are unsafe in a path are
        replaced.
        """
        plain = re.sub(r"[^A-Za-z0-9._-]|^\.+", "-", cluster)[:100]
        return NodeBackup(self.root / f"{plain}-{short_run_id}-{version}" / node)


@dataclass(frozen=True, slots=True)
class NodeBackup:
    """One node's backup. The files are renamed once all are complete and on disk, the checksum file last."""

    folder: Path

    @property
    def complete(self) -> bool:
        return (self.folder / BACKUP_SUMS).exists()

    def make(self) -> None:
        """Create the directory. Raises StepError if that fails."""
        try:
            for folder in (self.folder.parent, self.folder):
                folder.mkdir(mode=0o700, exist_ok=True)
        except OSError as error:
            raise StepError(f"creating {self.folder}: {error.strerror}", "fix that, then run apply again") from error

    def new(self, name: str) -> Path:
        """The path of a file while it is being copied."""
        return self.folder / f"{name}.partial"

    def sums(self) -> dict[str, str]:
        """Read the checksums that were just copied: name -> sha256. StepError if they are not those of a backup."""
        text = self.new(BACKUP_SUMS).read_text(errors="replace")
        matches = re.findall(r"^([0-9a-f]{64}) [ *](\S+)$", text, re.MULTILINE)
        sums = {name: value for value, name in matches}
        if not set(_ALWAYS_THERE) <= sums.keys() <= set(BACKUP_PARTS):
            raise StepError(
                f"{self.new(BACKUP_SUMS)} lists {', '.join(sums) or 'no file'}; a backup has {', '.join(BACKUP_PARTS)}",
                "inspect the backup on the node; to continue without the copy, omit --backup-to",
            )
        return sums

    def keep(self) -> None:
        """Give all files their final names, when they are complete and their checksums are right."""
        for name in (*self.sums(), BACKUP_SUMS):
            self.new(name).rename(self.folder / name)
        for folder in (self.folder, self.folder.parent):
            sync(folder)
