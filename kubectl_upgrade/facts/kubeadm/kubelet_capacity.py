"""Finds the changes of a KubeletConfiguration after which a node may no longer hold the pods that it runs.

A kubelet that starts admits all of its pods again, and fails those that it would not accept now.
"""

import json
from collections.abc import Callable, Mapping
from typing import Any

from kubectl_upgrade.text.units import amount

# defaults from pkg/kubelet/apis/config/v1beta1/defaults.go and pkg/kubelet/eviction/defaults_linux.go
_MAX_PODS = 110
_EVICTION_HARD = {
    "memory.available": "100Mi",
    "nodefs.available": "10%",
    "nodefs.inodesFree": "5%",
    "imagefs.available": "15%",
    "imagefs.inodesFree": "5%",
}
# Any change of these can make the kubelet reject, evict or restart pods, and their values have no order.
_UNORDERED = (
    *("reservedSystemCPUs", "reservedMemory", "enforceNodeAllocatable", "localStorageCapacityIsolation"),
    *("cpuManagerPolicy", "cpuManagerPolicyOptions", "memoryManagerPolicy"),
    *("topologyManagerPolicy", "topologyManagerPolicyOptions", "topologyManagerScope"),
    *("cgroupDriver", "cgroupRoot", "cgroupsPerQOS", "mergeDefaultEvictionSettings"),
)


def shrinking_fields(before: Mapping[str, str], after: Mapping[str, str]) -> tuple[str, ...]:
    """Names of the fields whose change can cost a node pods. Both configurations are as `kubelet_config.fields` returns
    them. Values that cannot be compared count as such a change.
    """
    changed = (name for name in _SHRINKS if before.get(name) != after.get(name))
    return tuple(sorted(name for name in changed if _shrinks(name, before, after)))


def _shrinks(name: str, before: Mapping[str, str], after: Mapping[str, str]) -> bool:
    try:
        return _SHRINKS[name](_value(name, before), _value(name, after))
    except ValueError, TypeError:
        return True


def _value(name: str, configuration: Mapping[str, str]) -> object:
    """The value that the kubelet uses. Signals that evictionHard omits are off, unless defaults are merged."""
    value = json.loads(configuration.get(name, "null"))
    if name == "evictionHard" and (value is None or configuration.get("mergeDefaultEvictionSettings") == "true"):
        return {**_EVICTION_HARD, **(value or {})}
    return value


def _any_higher(before: Mapping[str, object] | None, after: Mapping[str, object] | None) -> bool:
    """Is any resource or eviction signal higher than before? One that is missing is zero."""
    old = dict(before or {})
    return any(_is_higher(str(old.get(key, 0)), str(new)) for key, new in dict(after or {}).items())


def _is_higher(before: str, after: str) -> bool:
    if before == after:
        return False
    old, new = amount(before.removesuffix("%")), amount(after.removesuffix("%"))
    # a percentage and a size cannot be compared without the node's capacity
    return new > old or (new > 0 and before.endswith("%") != after.endswith("%"))


def _limit_is_lower(before: int | None, after: int | None) -> bool:
    """Whether a limit is new or lower than before. A limit that is missing or negative is off."""
    return after is not None and after > 0 and (before is None or before < 0 or after < before)


# field → a function that takes its old and its new value, and says whether the change can cost a node pods
_SHRINKS: Mapping[str, Callable[[Any, Any], bool]] = {
    **dict.fromkeys(("kubeReserved", "systemReserved", "evictionHard", "evictionSoft"), _any_higher),
    **dict.fromkeys(("podsPerCore", "podPidsLimit"), _limit_is_lower),
    "maxPods": lambda before, after: (after or _MAX_PODS) < (before or _MAX_PODS),
    "allowedUnsafeSysctls": lambda before, after: not set(before or ()) <= set(after or ()),
    **dict.fromkeys(_UNORDERED, lambda _before, _after: True),
}
