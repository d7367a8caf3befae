"""Writes the Go modules from which the lab builds a minor: `tests/lab/minors/v1.N/{kubernetes,etcd}`."""

import shutil
from pathlib import Path
from tempfile import TemporaryDirectory

from release.minor.modules import KUBERNETES, fetch, go, read_go_mod
from release.minor.source import Source

MINORS = Path(__file__).parents[2] / "tests/lab/minors"
_PROGRAMS = (
    "kube-apiserver",
    "kube-controller-manager",
    "kube-proxy",
    "kube-scheduler",
    "kubeadm",
    "kubectl",
    "kubelet",
)


def write(source: Source, folder: Path) -> None:
    """Write go.mod and go.sum of each part. If one of them fails, nothing is written."""
    with TemporaryDirectory(dir=folder.parents[1]) as made:
        _parts(source, Path(made))
        shutil.copytree(made, folder)


def _parts(source: Source, folder: Path) -> None:
    version = str(source.version)
    own = {name: path.name.partition("@")[2] for name, path in source.modules.items() if name.startswith("k8s.io/")}
    staged = [f"{name} => {name} {at}" for name, at in own.items() if at == f"v0{version[2:]}"]
    tools = [f"{KUBERNETES}/cmd/{program}" for program in _PROGRAMS]
    _part(folder / "kubernetes", tools, {KUBERNETES: version}, staged)
    etcd = "go.etcd.io/etcd/server/v3"
    _part(folder / "etcd", [etcd], {etcd: source.etcd})


def _part(folder: Path, tools: list[str], needs: dict[str, str], replaced: list[str] | None = None) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    language = max(read_go_mod(path / "go.mod")["Go"] for path in fetch(needs).values())
    required = [f"{module} {version}" for module, version in needs.items()]
    blocks = {"tool": tools, "require": required, "replace": replaced or []}
    lines = [f"module example.invalid/lab/{folder.name}", "", f"go {language}"]
    for directive, entries in blocks.items():
        if len(entries) == 1:
            lines += ["", f"{directive} {entries[0]}"]
        elif entries:
            lines += ["", f"{directive} (", *(f"\t{entry}" for entry in entries), ")"]
    (folder / "go.mod").write_text("\n".join(lines) + "\n")
    go("mod", "tidy", folder=folder)
