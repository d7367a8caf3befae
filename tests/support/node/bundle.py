"""The scripts as a node has them, with all libraries in one directory."""

from pathlib import Path

from kubectl_upgrade import node


def write_bundle(directory: Path) -> None:
    for path, content in node.bundle().items():
        file = directory / path
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(content)
