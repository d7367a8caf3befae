"""Drafts `kubectl_upgrade/rules/1.N.yaml`: what a minor has removed, and what it requires."""

import re
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import urlsplit

from release.minor.features import (
    APIS,
    GATES,
    KUBEADM_GATES,
    PLUGINS,
    Gate,
    apis_of,
    flags_of,
    gates_of,
    kernel_of,
    kubeadm_gates_of,
    plugins_of,
)
from release.minor.source import CONSTANTS, Source

_TAGS = ("DefaultEtcdVersion", "CoreDNSVersion", "PauseVersion")


def draft(old: Source, new: Source) -> str:
    """Return the text of the rules for the new release's minor."""
    sections = (_head(old, new), _images(old, new), _kernel(new), _flags(old, new), _gates(old, new))
    parts = ["\n".join(section) for section in (*sections, _locked(old, new), _plugins(old, new), _apis(old, new))]
    return _with_anchors("\n\n".join(part for part in parts if part) + "\n")


def _head(old: Source, new: Source) -> Iterator[str]:
    minor = new.version.line.removeprefix("v")
    yield f"# Rules for upgrades to v{minor}. A minor is known to upgrade-cp when it has such a file."
    yield f"# Read from the sources of {old.version} and {new.version}."
    yield f'minor: "{minor}"'
    defaults = (new.modules["k8s.io/kubernetes"] / "pkg/kubelet/apis/config/v1beta1/defaults.go").read_text()
    yield f"cgroupV1: {'refused' if 'obj.FailCgroupV1 = ptr.To(true)' in defaults else 'supported'}"


def _images(old: Source, new: Source) -> Iterator[str]:
    """Image tags. If etcd's minor changes, a comment points to its upgrade guide."""
    if old.etcd.rpartition(".")[0] != new.etcd.rpartition(".")[0]:
        yield f"# etcd goes from {old.etcd} to {new.etcd}: add `etcd:` with what its upgrade guide requires first"
    etcd, coredns, pause = (new.line(CONSTANTS, rf'\b{name} = "(.*)"') for name in _TAGS)
    yield "images:"
    yield f"- first: {new.version.bare}"
    yield f"  last: {new.version.bare}"
    yield f"  etcd: {etcd.match[1]}"
    yield f"  coredns: {coredns.match[1]}"
    yield f"  pause: {pause.match[1]}"
    yield f"  source: {etcd.url}"


def _kernel(new: Source) -> Iterator[str]:
    kernel = kernel_of(new)
    yield "kernel:"
    yield f'  minimum: "{kernel.minimum}"'
    yield f"  kubeadm: {kernel.kubeadm}"
    yield f"  source: {kernel.url}"


def _flags(old: Source, new: Source) -> Iterator[str]:
    """Removed flags. Each links to its definition in the previous release."""
    before, now = flags_of(old), flags_of(new)
    gone = sorted(before.keys() - now.keys())
    if gone:
        yield "removedFlags:"
    for component, flag in gone:
        yield f"- {{component: {component}, flag: {flag}, fix: remove it, source: {before[component, flag]}}}"


def _gates(old: Source, new: Source) -> Iterator[str]:
    lines = [
        *_removed_gates(gates_of(old), gates_of(new), f"source: {new.url(GATES)}"),
        *_removed_gates(
            kubeadm_gates_of(old), kubeadm_gates_of(new), f"components: [kubeadm], source: {new.url(KUBEADM_GATES)}"
        ),
    ]
    if lines:
        yield "removedGates:"
    yield from lines


def _removed_gates(before: dict[str, Gate], now: dict[str, Gate], rest: str) -> Iterator[str]:
    """The value of a locked gate becomes permanent. Any other gate may have been merged, renamed or made permanent."""
    for name in sorted(before.keys() - now.keys()):
        gate = before[name]
        value = f'value: {str(gate.default).lower()}, defaultSince: "{gate.default_since}"'
        if not gate.locked:
            yield f"# {name} was not locked: if its default becomes permanent, add `{value}`"
        yield f"- {{gate: {name}, {value}, {rest}}}" if gate.locked else f"- {{gate: {name}, {rest}}}"


def _locked(old: Source, new: Source) -> Iterator[str]:
    before = {name for name, gate in gates_of(old).items() if gate.locked}
    locked = {name: gate.default for name, gate in gates_of(new).items() if gate.locked and name not in before}
    if locked:
        yield "lockedGates:"
    for name, value in sorted(locked.items()):
        yield f"- {{gate: {name}, value: {str(value).lower()}, source: {new.url(GATES)}}}"


def _plugins(old: Source, new: Source) -> Iterator[str]:
    gone = sorted(plugins_of(old) - plugins_of(new))
    if gone:
        yield "removedAdmissionPlugins:"
    yield from (f"- {{plugin: {plugin}, source: {new.url(PLUGINS)}}}" for plugin in gone)


def _apis(old: Source, new: Source) -> Iterator[str]:
    """Removed API versions, with resources whose stored objects the new release cannot read."""
    before, now = apis_of(old), apis_of(new)
    gone = sorted(before.keys() - now.keys())
    if gone:
        yield "removedApis:"
    for api in gone:
        group, _, version = api.partition("/")
        elsewhere = {
            name for other, names in before.items() if other != api and other.startswith(f"{group}/") for name in names
        }
        readable = (new.modules["k8s.io/api"] / group.partition(".")[0] / version).is_dir()
        stored = [] if readable else sorted(before[api] - elsewhere)
        only = f"stored: [{', '.join(stored)}], " if stored else ""
        yield f"- {{groupVersion: {api}, {only}source: {new.url(APIS)}}}"


def _with_anchors(text: str) -> str:
    """Replace repeated URLs by YAML aliases of the first one."""
    found = Counter(re.findall(r"source: (https://[^\s}]+)", text))
    for url in (url for url, times in found.items() if times > 1):
        anchor = re.sub(r"[^a-z0-9]+", "-", Path(urlsplit(url).path).stem)
        first, _, rest = text.partition(f"source: {url}")
        text = f"{first}source: &{anchor} {url}{rest.replace(f'source: {url}', f'source: *{anchor}')}"
    return text
