"""The directories of node/lib are layers: a library loads only libraries of its own layer and of lower ones."""

from collections.abc import Iterator
from pathlib import Path

from tools.shell_files import scripts_in
from tools.shell_interfaces import Script
from tools.shell_syntax import ShellSyntaxError, scopes_of

# lowest first
LAYERS = {
    "base": "Loading libraries, time limits, and helpers for facts, actions and `helper.sh`.",
    "formats": "Readers and writers of file formats.",
    "action": "What every action has: output, errors, argument checks and crash-safe writes.",
    "kubelet": "The kubelet's settings and health, and the API servers that the node uses.",
    "runtime": "The container runtime, its images and their registries.",
    "etcd": "Members, quorum and snapshots.",
    "host": "The machine: its resources, file access and host names.",
    "packages": "Package managers, repositories, plain binaries and operating system updates.",
    "restart": "Exchanging a node's files, restarting its components, and reverting both.",
    "containerd": "Upgrading containerd.",
    "kubeadm": "Running kubeadm, and preserving settings that it would overwrite.",
    "trial": "Trials on a copy of the cluster, and the test pod.",
    "repair": "Repairing a control plane without the API.",
}


def problems(node: Path) -> list[str]:
    """Every library that is in no layer, has another one's name, or loads a higher layer, as `PATH:LINE: message`."""
    scripts = scripts_in(node)
    return [
        f"{file.relative_to(node)}:1: {problem}"
        for file in sorted(node.glob("lib/**/*.sh"))
        for problem in _problems_of(file, scripts, node)
    ]


def _problems_of(file: Path, scripts: dict[str, Path], node: Path) -> Iterator[str]:
    layers, layer = list(LAYERS), str(file.parent.relative_to(node / "lib"))
    if layer not in layers:
        yield f"is in no layer: move it to lib/LAYER/{file.name}. The layers are, lowest first: {', '.join(layers)}"
        return
    if (namesake := scripts[f"lib/{file.name}"]) != file:
        yield f"has the same name as {namesake.relative_to(node)}, and nodes get both in one directory: rename one"
    try:
        includes = Script(scopes_of(file.read_text())).includes
    except ShellSyntaxError:
        return  # the check of the interfaces reports it
    higher = layers[layers.index(layer) + 1 :]
    for included in sorted(scripts[path] for path in includes & scripts.keys()):
        if included.parent.name in higher:
            yield (
                f"includes {included.stem} from the higher layer {included.parent.name}: "
                "move one of them, or the code that both need. tools/shell_layers.py has the order"
            )
