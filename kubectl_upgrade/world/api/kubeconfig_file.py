"""Reads one kubeconfig file. Like client-go, it is strict: a number is not accepted as a string."""

import os
from base64 import b64decode, b64encode
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from kubectl_upgrade.documents.guarded_yaml import first_document
from kubectl_upgrade.documents.limits import MAX_KUBECONFIG_BYTES, read_limited
from kubectl_upgrade.text.parse_errors import ParseError

type Entry = dict[str, Any]


KINDS = {"clusters": "cluster", "users": "user", "contexts": "context"}
# https://kubernetes.io/docs/concepts/configuration/organize-cluster-access-kubeconfig/#file-references
_PATHS = ("certificate-authority", "client-certificate", "client-key", "tokenFile")
_BYTES = ("certificate-authority-data", "client-certificate-data", "client-key-data")
_BOOLEANS = ("insecure-skip-tls-verify", "disable-compression")
_TEXTS = {*_PATHS, *_BYTES, "server", "tls-server-name", "proxy-url", "token", "username", "password", "as", "as-uid"}
_TEXTS |= {"cluster", "user", "namespace"}


@dataclass(frozen=True, slots=True)
class KubeconfigFile:
    """The contents of a file, with absolute paths."""

    current: str
    entries: dict[str, dict[str, Entry]]
    """by kind and name"""


def read_file(path: Path) -> KubeconfigFile:
    """Read the first YAML document, in any encoding that YAML allows. ValueError says what is wrong."""
    content = first_document(read_limited(path, MAX_KUBECONFIG_BYTES), MAX_KUBECONFIG_BYTES) or {}
    if not isinstance(content, dict):
        raise ParseError("it is not a mapping")
    current = _text("current-context", content.get("current-context"))
    directory = path.absolute().parent
    return KubeconfigFile(current, {kind: _named(content.get(kind), key, directory) for kind, key in KINDS.items()})


def _named(listed: object, key: str, directory: Path) -> dict[str, Entry]:
    entries: dict[str, Entry] = {}
    for item in _mappings(f"{key}s", listed):
        name = _text(f"the name of a {key}", item.get("name"))
        if name in entries:
            raise ParseError(f'duplicate name "{name}" in list of {key}s')
        entries[name] = _entry(f'{key} "{name}"', item.get(key) or {}, directory)
    return entries


def _entry(where: str, given: object, directory: Path) -> Entry:
    if not isinstance(given, dict):
        raise ParseError(f"{where} is not a mapping")
    entry = dict(given)
    for key, value in given.items():
        if key in _TEXTS:
            entry[key] = _text(f"{key} of {where}", value)
        elif key in _BOOLEANS and not isinstance(value, bool | None):
            raise ParseError(f"{key} of {where} has to be true or false, without quotes")
        if key in _BYTES:
            entry[key] = _base64(f"{key} of {where}", entry[key])
        if key in _PATHS and value:
            entry[key] = str(directory / value)
    for key in ("exec", "auth-provider"):
        if not isinstance(entry.get(key), dict | None):
            raise ParseError(f"{key} of {where} is not a mapping")
    if plugin := entry.get("exec"):
        entry["exec"] = _exec(where, plugin, directory)
    return entry


def _exec(where: str, plugin: Entry, directory: Path) -> Entry:
    command = _text(f"the plugin's command of {where}", plugin.get("command"))
    if not isinstance(plugin.get("args"), list | None):
        raise ParseError(f"the plugin's args of {where} are not a list")
    for argument in plugin.get("args") or []:
        _text(f"an argument of the plugin of {where}", argument)
    for variable in _mappings(f"the plugin's env of {where}", plugin.get("env")):
        _text(f"a variable of the plugin of {where}", variable.get("value"))
    return plugin | {"command": str(directory / command) if os.sep in command else command}


def _text(what: str, value: object) -> str:
    """Reject a value that YAML did not parse as a string, because the token `007` would become 7.

    The message does not include the value, which may be secret.
    """
    if not isinstance(value, str | None):
        raise ParseError(f"{what} must be a string, not {type(value).__name__}: put it in quotes")
    return value or ""


def _mappings(what: str, listed: object) -> list[Entry]:
    if not isinstance(listed, list | None) or not all(isinstance(item, dict) for item in listed or []):
        raise ParseError(f"{what}: a list of mappings is expected")
    return listed or []


def _base64(what: str, text: str) -> str:
    """Validate base64, and remove any line breaks in it."""
    try:
        return b64encode(b64decode("".join(text.split()), validate=True)).decode()
    except ValueError as error:
        raise ParseError(f"{what} is not base64") from error
