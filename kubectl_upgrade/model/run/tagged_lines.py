"""The lines in which an action reports a result.

lib/tagged-lines.sh prints them, and only this module parses them. Journals and the records on nodes contain these
lines, so a tag never changes. The text after it may.
"""

from collections.abc import Iterable
from enum import Enum


class Tag(Enum):
    """What a line starts with."""

    WARNING = "Attention: "
    SLOW_API = "Attention: the live API server took "
    """the warning that a trial, a forecast or a backup has slowed it down; `prepare` repeats that at its end"""
    FAILED = "Failed: "
    TRIED = "Tried: "
    NOT_TRIED = "Not tried: "
    """a trial, a forecast or a part of one was skipped"""
    ENDED = "Ended: "
    """why the node has ended a trial, a forecast or a backup early"""
    NOT_SAVED = "Not saved: "
    """a part that a backup lacks"""
    CLEANED = "Cleaned: "
    """what a cleanup has freed, or kept and why"""
    # The others are followed by fields, separated by spaces.
    HEALTH = "Health: "
    """a line of the fact `health`, about a static pod that had failed before kubeadm restored its manifest"""
    DOCUMENT = "Document: "
    """NAME old|new BASE64: a file or ConfigMap. It may hold secrets, so such a line is never shown or saved."""
    NO_DOCUMENT = "No document: "
    """NAME, and why its difference is not known"""
    OBJECTS_READ = "objects-read "
    """PROOF: what a trial has read, which the trials of other nodes compare with their own data"""
    LACKS = "lacks-file "
    """NUMBER: the position of an offered file that has to be uploaded"""
    UPDATE = "update "
    """PACKAGE OLD NEW"""
    HELD = "held "
    """PACKAGE OLD NEW"""
    KERNEL = "kernel "
    """OLD NEW"""
    DOWNTIME = "seconds "
    """how long the kubelet was down during a reboot"""
    NEEDS_REBOOT = "needs-reboot "
    """the reason; a step records this from a fact"""
    REVISION = "etcd-revision "
    """the revision of the data that a repair has copied, or has found on a stopped member"""

    def line(self, text: str) -> str:
        """A line with this tag."""
        return f"{self.value}{text}"

    def text(self, line: str) -> str | None:
        """What follows this tag; None if the line has another tag, or none."""
        return line.removeprefix(self.value) if line.startswith(self.value) else None

    def texts(self, lines: Iterable[str]) -> list[str]:
        """What follows this tag, for each line that has it."""
        return [text for line in lines if (text := self.text(line)) is not None]

    def fields(self, lines: Iterable[str]) -> list[tuple[str, ...]]:
        """The fields of each line with this tag. Truncated lines are skipped."""
        rows = (tuple(text.split(" ")) for text in self.texts(lines))
        return [fields for fields in rows if len(fields) >= _FIELDS.get(self, 1)]


_FIELDS = {Tag.DOCUMENT: 3, Tag.UPDATE: 3, Tag.HELD: 3, Tag.KERNEL: 2}


def lines_with_tag(lines: Iterable[str], *tags: Tag) -> list[str]:
    """The lines that have one of these tags."""
    return [line for line in lines if any(tag.text(line) is not None for tag in tags)]
