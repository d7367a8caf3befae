"""What kubeadm would change in its API objects, and who set the current values."""

import json
import re
from typing import Any

from kubectl_upgrade.decisions.kept_settings import ABSENT
from kubectl_upgrade.facts.hosts.lines import Lines, parser
from kubectl_upgrade.facts.hosts.rendered import displayed_values
from kubectl_upgrade.model.host.configuration import Difference
from kubectl_upgrade.world import Json

# field managers that are not users: kubeadm, and the components that write defaults and annotations
_SYSTEM_MANAGERS = frozenset({"kubeadm", "kube-apiserver", "kube-controller-manager"})
# their values may be secrets, or are long texts
_HIDDEN = (".env", ".annotations.", "/data.", ".args", ".command")
_KUBECONFIG = "configmaps/kube-proxy/data.kubeconfig.conf"
# a URL without credentials or a path
_SERVER = re.compile(r"server: https://[\w.:\[\]-]+$", re.MULTILINE)


@parser
def kubeadm_objects(lines: Lines) -> tuple[Difference, ...]:
    """The settings that kubeadm would change, in the order of the script, and then the objects that it would create.

    For an absent Service, `later` is the address that it would get if another Service has that address.
    """
    # `managed RESOURCE/NAME {"managedFields": […],`: the JSON lacks its closing brace, and may lack the field
    managed = dict(line.split(" ", 1) for line in lines.all("managed"))
    managers = {name: json.loads(f"{text.rstrip(',')}}}").get("managedFields", ()) for name, text in managed.items()}
    # A line `lost SETTING PATH VALUE` has a current value, and a line `back …` has one that kubeadm would write. Tabs
    # separate the keys of PATH and the VALUE, which is JSON. `changes` has both lists of values for each setting.
    changes: dict[str, tuple[list[str], list[str]]] = {}
    keys: dict[str, list[str]] = {}
    for side, word in enumerate(("lost", "back")):
        for line in lines.all(word):
            name, setting = line.split(" ", 1)
            *path, value = setting.split("\t")
            changes.setdefault(name, ([], []))[side].append(value)
            keys.setdefault(name, path)
    # a different kubeadm version adds its own fields, so their absence is not a manual edit
    exact = not lines.all("other-version")
    absent = (line.partition(" ") for line in lines.all("absent"))
    changed = tuple(
        _difference(name, now, later, _last_manager(keys[name], managers["/".join(name.split("/")[:2])]) if now else "")
        for name, (now, later) in changes.items()
        if now or exact
    )
    return (*changed, *(Difference(what=f"{name}{ABSENT}", now=None, later=taken) for name, _, taken in absent))


def _difference(name: str, now: list[str], later: list[str], by: str) -> Difference:
    if name == _KUBECONFIG and (servers := _only_servers_differ(_plain(now), _plain(later))):
        return Difference(what=name, now=servers[0], later=servers[1], by=by)
    reveal = not any(part in name for part in _HIDDEN)
    old, new = displayed_values(name, _plain(now), _plain(later), reveal=reveal)
    return Difference(what=name, now=old, later=new, by=by)


def _only_servers_differ(now: list[str] | None, later: list[str] | None) -> tuple[str, str] | None:
    """The `server` lines of two kubeconfigs that are otherwise equal."""
    old, new = "".join(now or ()), "".join(later or ())
    first, second = _SERVER.search(old), _SERVER.search(new)
    if first and second and old.replace(first[0], second[0]).strip() == new.strip():
        return first[0], second[0]
    return None


def _plain(values: list[str]) -> list[str] | None:
    """Values in JSON, with strings unquoted. None if there are none."""
    return [str(part) if isinstance(part := json.loads(value), str) else value for value in values] or None


def _last_manager(path: list[str], managers: list[Json]) -> str:
    """The last field manager that set this field, with the date; empty if only cluster components did. The API server
    does not record field managers for all objects.
    """
    if not managers:
        return "unknown user"
    for manager in sorted(managers, key=lambda entry: str(entry.get("time")), reverse=True):
        if manager["manager"] not in _SYSTEM_MANAGERS and _sets(manager.get("fieldsV1") or {}, path):
            return f"{manager['manager']}, {str(manager.get('time'))[:10]}"
    return ""


def _sets(fields: Any, path: list[str]) -> bool:
    """Whether a field manager's `fieldsV1` contains this path.

    In the path, `[NAME]` is the list entry with that name, and `[]` is an entry without one, which counts for the whole
    list.
    """
    if not fields:
        return False
    for key in path:
        if key == "[]" or not fields:  # a field without parts is set as a whole
            return True
        fields = fields.get(f'k:{{"name":"{key[1:-1]}"}}' if key[0] == "[" else f"f:{key}")
        if fields is None:
            return False
    return True
