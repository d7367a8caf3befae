"""The section of a report about the nodes' operating systems: updated packages, kernels and reboots."""

from kubectl_upgrade.model.run.tagged_lines import Tag, lines_with_tag
from kubectl_upgrade.report.run_report import RunReport, TargetReport
from kubectl_upgrade.text.formatting import duration, some_of

NODE_COLUMNS = ("node", "kernel", "downtime", "left to do")
PACKAGE_COLUMNS = ("package", "from", "to")
_TAGS = (Tag.UPDATE, Tag.HELD, Tag.KERNEL, Tag.DOWNTIME, Tag.NEEDS_REBOOT)


def node_rows(report: RunReport) -> list[tuple[str, ...]]:
    """One row for each node that the run has maintained; see NODE_COLUMNS."""
    return [_row(target) for target in report.targets if lines_with_tag(target.told, *_TAGS)]


def packages(report: RunReport) -> list[tuple[str, list[tuple[str, ...]]]]:
    """Nodes, and their updates as rows of PACKAGE_COLUMNS.

    Nodes with the same updates share an entry. Different updates within a pool mean that the nodes' mirrors differ.
    """
    alike: dict[tuple[tuple[str, ...], ...], list[str]] = {}
    for target in report.targets:
        updates = tuple(Tag.UPDATE.fields(target.told))
        if updates:
            alike.setdefault(updates, []).append(target.name)
    return [(some_of(names, 10), list(updates)) for updates, names in alike.items()]


def _row(target: TargetReport) -> tuple[str, ...]:
    kernels = [" → ".join(dict.fromkeys(words)) for words in Tag.KERNEL.fields(target.told)]
    seconds = [int(words[0]) for words in Tag.DOWNTIME.fields(target.told) if words[0].isdigit()]
    held = [f"{name} is on hold at {old}" for name, old, *_ in Tag.HELD.fields(target.told)]
    reboot = [" ".join(("needs a reboot:", *words)) for words in Tag.NEEDS_REBOOT.fields(target.told)]
    downtime = duration(sum(seconds)) if seconds else ""
    return target.name, "".join(kernels[-1:]), downtime, some_of(list(dict.fromkeys((*reboot, *held))))
