"""The configuration file, drop-ins and flags that a node's kubelet reads, and kubeadm's patches for that file."""

import re
from collections.abc import Iterable, Mapping
from typing import Any

from kubectl_upgrade.facts.hosts.files import NodeFile, files, kubelet_patches
from kubectl_upgrade.facts.hosts.lines import Lines, parser
from kubectl_upgrade.facts.kubeadm.kubelet_config import image_verification
from kubectl_upgrade.model.host.kubelet_config import KubeletConfig, ManagerState, Setting
from kubectl_upgrade.text.parse_errors import ParseError

_WORD = re.compile(r"[A-Za-z]{1,16}")
# flag → the field that it overrides
_BOOLEAN_FLAGS = {"fail-swap-on": "failSwapOn", "fail-cgroupv1": "failCgroupV1"}
_FLAGS = {**_BOOLEAN_FLAGS, "cpu-manager-policy": "cpuManagerPolicy", "memory-manager-policy": "memoryManagerPolicy"}
# Go's strconv.ParseBool
_FALSE = frozenset({"false", "False", "FALSE", "f", "F", "0"})


@parser
def kubelet_config(lines: Lines) -> KubeletConfig:
    """What a node's kubelet reads when it starts."""
    (config,) = files(lines, "config")
    overrides = _settings((file, file.mapping()) for file in files(lines, "drop-in"))
    hostname = ""
    for line in lines.all("kubelet-flag"):
        # `NAME VALUE FILE`, where `-` stands for an empty value
        name, value, source = line.split(" ", 2)
        if name == "hostname-override":
            hostname = "" if value == "-" else value
        elif name in _BOOLEAN_FLAGS:
            overrides[_FLAGS[name]] = Setting("false" if value in _FALSE else "true", source)
        elif name in _FLAGS:
            overrides[_FLAGS[name]] = Setting("" if value == "-" else value, source)
    from_kubeadm = lines.yes("from-kubeadm")
    return KubeletConfig(
        path=config.path,
        from_kubeadm=from_kubeadm,
        values={name: setting.value for name, setting in _settings([(config, config.mapping())]).items()},
        patches=_settings(kubelet_patches(lines)) if from_kubeadm else {},
        overrides=overrides,
        hostname_override=hostname,
        managers=tuple(map(_manager, lines.all("manager"))),
    )


def _settings(layers: Iterable[tuple[NodeFile, Mapping[str, Any]]]) -> dict[str, Setting]:
    """Merge configurations; the last one that has a field wins."""
    settings: dict[str, Setting] = {}
    for file, configuration in layers:
        texts = {str(name): _harmless(value) for name, value in configuration.items()}
        texts |= image_verification(configuration)
        settings |= {name: Setting(text, file.path) for name, text in texts.items() if text is not None}
    return settings


def _harmless(value: object) -> str | None:
    """The value as text, or None if it may be a secret. Null selects the kubelet's default."""
    if value is None or value == "":
        return ""
    if isinstance(value, int | float):
        return str(value).lower()
    if isinstance(value, str) and _WORD.fullmatch(value):
        # the kubelet does not accept a string for a boolean
        return f'"{value}"' if value in {"true", "false"} else value
    return None


def _manager(line: str) -> ManagerState:
    resource, policy, file = line.split(" ", 2)
    if resource not in {"cpu", "memory"}:
        raise ParseError(f"a manager of {resource!r}")
    return ManagerState(resource=resource, policy=policy, file=file)
