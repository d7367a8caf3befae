"""Extracts a release's flags, feature gates, admission plugins, APIs and minimum Linux kernel from its source."""

import json
import re
from pathlib import Path
from typing import NamedTuple

import yaml

from kubectl_upgrade.model.versions import Version
from release.minor.modules import MinorError, go
from release.minor.source import Source

GATES = "test/compatibility_lifecycle/reference/versioned_feature_list.yaml"
KUBEADM_GATES = "cmd/kubeadm/app/features/features.go"
PLUGINS = "pkg/kubeapiserver/options/plugins.go"
APIS = "api/discovery/aggregated_v2.json"
_PROGRAM = Path(__file__).with_name("flags.go")
_COMPONENTS = {
    f"k8s.io/kubernetes/cmd/{name}": name
    for name in ("kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy", "kubelet")
} | {"go.etcd.io/etcd/server/v3": "etcd"}
_VALIDATORS = "k8s.io/system-validators"
_RELEASES = [(major, minor) for major in range(3, 9) for minor in range(30)]


def flags_of(source: Source) -> dict[tuple[str, str], str]:
    """Return where each flag is registered, by component and flag."""
    modules = [f"{module}={folder}" for module, folder in source.modules.items()]
    found: dict[tuple[str, str], str] = {}
    for line in go("run", str(_PROGRAM), *_COMPONENTS, *modules).splitlines():
        program, flag, module, file, number = line.split()
        found.setdefault((_COMPONENTS[program], flag.replace("_", "-")), source.url(file, int(number), module))
    return found


class Gate(NamedTuple):
    """A feature gate in one release."""

    default: bool
    locked: bool
    default_since: str
    """the earliest minor that is known to have this default: `1.33`"""


def gates_of(source: Source) -> dict[str, Gate]:
    """Return all feature gates."""
    found = {}
    for gate in yaml.safe_load(_text(source, GATES)):
        specs = [spec for spec in gate["versionedSpecs"] if _minor(spec["version"]) <= source.version.minor]
        specs.sort(key=lambda spec: _minor(spec["version"]))
        if specs:
            last = specs[-1]
            since = max((n + 1 for n, spec in enumerate(specs) if spec["default"] != last["default"]), default=0)
            found[gate["name"]] = Gate(last["default"], last["lockToDefault"], specs[since]["version"])
    return found


def kubeadm_gates_of(source: Source) -> dict[str, Gate]:
    """Return kubeadm's own feature gates. Its source does not say since when a default applies."""
    listed = re.search(r"^var InitFeatureGates = .*?^}", _text(source, KUBEADM_GATES), re.MULTILINE | re.DOTALL)
    _, *parts = re.split(r"^\t([A-Z]\w+): ", listed[0] if listed else "", flags=re.MULTILINE)
    minor = source.version.line.removeprefix("v")
    return {
        name: Gate(bool(re.search(r"\bDefault: +true", spec)), bool(re.search(r"LockToDefault: +true", spec)), minor)
        for name, spec in zip(parts[::2], parts[1::2], strict=True)
    }


def plugins_of(source: Source) -> set[str]:
    """Return the API server's admission plugins. The source names each in a comment beside its constant."""
    return set(re.findall(r"^\t\w+\.PluginName, +// (\w+)", _text(source, PLUGINS), re.MULTILINE))


def apis_of(source: Source) -> dict[str, set[str]]:
    """Return the resources of each group version that the API server can serve, including alpha versions."""
    return {
        f"{group['metadata']['name']}/{version['version']}": {entry["resource"] for entry in version["resources"]}
        for group in json.loads(_text(source, APIS))["items"]
        for version in group["versions"]
    }


def _text(source: Source, file: str) -> str:
    return (source.modules["k8s.io/kubernetes"] / file).read_text()


def _minor(text: str) -> int:
    return Version.parse(f"{text}.0").minor


class Kernel(NamedTuple):
    """The kernel that kubeadm's preflight check SystemVerification requires."""

    minimum: str
    kubeadm: str
    """`refuses` or `warns`, if the kernel is older"""
    url: str


def kernel_of(source: Source) -> Kernel:
    """Find the oldest kernel that matches the library's patterns."""
    listed = source.line("validators/types_unix.go", r"Versions: +\[\]string\{(.*)\}", _VALIDATORS)
    patterns = re.findall(r"`([^`]+)`", listed.match[1])
    good = (f"{major}.{minor}" for major, minor in _RELEASES if _matches(f"{major}.{minor}.0-generic", patterns))
    minimum = next(good, None)
    if minimum is None:
        raise MinorError(f"no kernel matches {patterns} of {listed.url}: read it, then adapt this program")
    check = source.line("validators/kernel_validator.go", r"if (\w+) :?= k\.validateKernelVersion\(", _VALIDATORS)
    return Kernel(minimum, "warns" if check.match[1].startswith("warn") else "refuses", listed.url)


def _matches(kernel: str, patterns: list[str]) -> bool:
    return any(re.search(pattern, kernel) for pattern in patterns)
