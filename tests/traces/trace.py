"""A recorded action on a real node: its arguments, result and duration, and the facts before and after it."""

import json
import os
import shutil
from collections.abc import Mapping
from dataclasses import asdict, dataclass
from pathlib import Path

from kubectl_upgrade.facts.hosts import FACTS
from kubectl_upgrade.model.facts import HostFacts, ManifestFiles
from kubectl_upgrade.world import FactOutput

FOLDER = Path(__file__).parents[1] / "data" / "traces"


@dataclass(frozen=True, slots=True, kw_only=True)
class Trace:
    """One line of JSON in tests/data/traces."""

    node: str
    control_plane: bool
    action: str
    args: tuple[str, ...]
    exit_code: int | None
    """None if the node went down during the action"""
    seconds: float
    cluster_before: str
    """kubernetesVersion in kubeadm-config"""
    cluster_after: str
    before: Mapping[str, str]
    """the output of each fact's script"""
    after: Mapping[str, str]
    load: float = 0
    """the machine's load average per core when the action ended"""


def facts(outputs: Mapping[str, str]) -> HostFacts:
    """Parse the output of the scripts."""
    parsed = {name.replace("-", "_"): _parse(name, text) for name, text in outputs.items()}
    return HostFacts(**parsed)  # type: ignore[arg-type]


def _parse(name: str, text: str) -> object:
    if name != "manifests" or text.startswith("directory "):
        return FACTS[name].parse(FactOutput(0, text))
    # Older recordings have `manifest COMPONENT HASH IMAGE` in place of the files.
    rows = [line.split()[1:] for line in text.splitlines() if line.startswith("manifest ")]
    return ManifestFiles(hashes={row[0]: row[1] for row in rows}, images={row[0]: row[2] for row in rows})


def load(path: Path) -> list[Trace]:
    """Load all traces of a file."""
    found = (json.loads(line) for line in path.read_text().splitlines())
    return [Trace(**{**entry, "args": tuple(entry["args"])}) for entry in found]


def keep(recorded: Path, name: str) -> None:
    """Copy the recording to tests/data/traces if UPDATE_TRACES is set."""
    if "UPDATE_TRACES" in os.environ:
        shutil.copyfile(recorded, FOLDER / f"{name}.jsonl")


def load_all(directory: Path = FOLDER) -> list[Trace]:
    """Load the traces of all files in a directory."""
    return [trace for path in sorted(directory.glob("*.jsonl")) for trace in load(path)]


def append(path: Path, trace: Trace) -> None:
    """Add one action as a line of JSON."""
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("a") as file:
        file.write(json.dumps(asdict(trace), sort_keys=True) + "\n")
