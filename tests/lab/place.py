"""Paths of the lab's files. They are all in one directory, of which `down` keeps only the cache."""

from dataclasses import dataclass
from os import environ
from pathlib import Path

DEFAULT = "/var/tmp/upgrade-cp-lab"  # noqa: S108 - a folder that survives reboots, made for root alone


@dataclass(frozen=True)
class Place:
    """The paths in the lab's directory."""

    root: Path

    @classmethod
    def default(cls) -> Place:
        """The directory in $UPGRADE_CP_LAB, or the usual one, as a real path, since runc refuses links."""
        return cls(Path(environ.get("UPGRADE_CP_LAB", DEFAULT)).resolve())

    @property
    def cache(self) -> Path:
        """Build results, named after the hash of their inputs."""
        return self.root / "cache"

    @property
    def registry(self) -> Path:
        """The registry's images. They are named after their content, so `down` keeps them, like the cache."""
        return self.root / "registry"

    @property
    def failures(self) -> Path:
        """The logs of the clusters on which tests have failed. `down` keeps them."""
        return self.root / "failures"

    @property
    def effects(self) -> Path:
        """What the plugin changed on the last cluster of each scenario (tests/effects). `down` keeps it."""
        return self.root / "effects"

    @property
    def lock(self) -> Path:
        """Locked by the one command that is changing the lab."""
        return self.root / "lock"

    @property
    def hold(self) -> Path:
        """Locked by whoever holds the lab for several commands."""
        return self.root / "held"

    @property
    def lab(self) -> Path:
        """Everything that `down` removes."""
        return self.root / "lab"

    @property
    def disk_image(self) -> Path:
        """The sparse file with the disk of all nodes."""
        return self.lab / "disk.img"

    @property
    def disk(self) -> Path:
        """Where the nodes' disk is mounted."""
        return self.lab / "disk"

    @property
    def slow_disks(self) -> Path:
        """A sparse file for each node that has a disk of its own."""
        return self.lab / "slow-disks"

    @property
    def nodes(self) -> Path:
        """A directory for each node."""
        return self.disk / "nodes"

    @property
    def snapshots(self) -> Path:
        """A directory for each snapshot."""
        return self.disk / "snapshots"

    @property
    def run(self) -> Path:
        """Logs and configuration of the lab's services, and runc's state."""
        return self.lab / "run"

    @property
    def www(self) -> Path:
        """The files that the package repository serves."""
        return self.lab / "www"

    @property
    def keys(self) -> Path:
        """The keys for ssh and for the package repository."""
        return self.lab / "keys"

    @property
    def authority(self) -> Path:
        """The lab's certificate authority, and the certificates of its services."""
        return self.keys / "authority"

    @property
    def spec(self) -> Path:
        """The spec of the running cluster."""
        return self.lab / "spec.json"

    @property
    def timings(self) -> Path:
        """The duration of each step, as lines of JSON."""
        return self.root / "timings.jsonl"

    @property
    def kubeconfig(self) -> Path:
        """The administrator's kubeconfig."""
        return self.lab / "kubeconfig"

    @property
    def ssh_config(self) -> Path:
        """The configuration for `ssh -F`."""
        return self.lab / "ssh_config"

    @property
    def known_hosts(self) -> Path:
        """The host keys of all nodes."""
        return self.lab / "known_hosts"

    @property
    def rootfs(self) -> Path:
        """The root file system below the overlays of all nodes."""
        return self.lab / "rootfs"

    @property
    def kubectl(self) -> Path:
        """The kubectl of the cluster's first version."""
        return self.lab / "kubectl"
