"""Imports what lab runs have recorded: `python -m tests.traces.collect DIRECTORY`."""

import sys
from pathlib import Path

from tests.traces.trace import FOLDER, append, load_all
from tests.traces.unproved import unrecorded


def collect(source: Path, target: Path = FOLDER) -> list[str]:
    """Import one successful run of each action that lacks a recording. Returns them."""
    missing = set(unrecorded(load_all(target)))
    imported = []
    # The duration of a run on a busy machine says little.
    for trace in sorted(load_all(source), key=lambda trace: trace.load):
        if trace.action in missing and trace.exit_code == 0 and trace.after and trace.cluster_before:
            append(target / "collected.jsonl", trace)
            missing.remove(trace.action)
            imported.append(trace.action)
    return imported


if __name__ == "__main__":
    sys.stdout.write(f"imported: {', '.join(collect(Path(sys.argv[1]))) or 'nothing'}\n")
    sys.stdout.write(f"still missing: {', '.join(unrecorded(load_all())) or 'nothing'}\n")
