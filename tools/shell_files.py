"""The shell scripts for nodes have two paths: `lib/etcd/etcd-member.sh` here is `lib/etcd-member.sh` on a node."""

import re
from pathlib import Path

NODE = Path(__file__).parents[1] / "kubectl_upgrade/node"
_LIBRARY_ON_NODE = re.compile(r"\blib/[\w-]+\.sh\b")


def scripts_in(node: Path) -> dict[str, Path]:
    """The source file of every script, by its path on a node."""
    scripts = {}
    for file in node.rglob("*.sh"):
        path = file.relative_to(node)
        scripts[f"lib/{file.name}" if path.parts[0] == "lib" else str(path)] = file
    return dict(sorted(scripts.items()))


def with_source_paths(messages: list[str], node: Path) -> list[str]:
    """Replace the paths on a node with those that an editor can open."""
    sources = {path: str(file.relative_to(node)) for path, file in scripts_in(node).items()}
    return [_LIBRARY_ON_NODE.sub(lambda path: sources.get(path[0], path[0]), message) for message in messages]
