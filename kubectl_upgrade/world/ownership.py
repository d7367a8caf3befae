"""Checks whether a file or directory can be trusted to be the operator's own."""

import os

_OTHERS_WRITE = 0o022


def is_ours(metadata: os.stat_result) -> bool:
    """Whether it is owned by this user or root, and not writable by anyone else."""
    return metadata.st_uid in {os.geteuid(), 0} and not metadata.st_mode & _OTHERS_WRITE
