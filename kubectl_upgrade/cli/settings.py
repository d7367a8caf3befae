"""The user's settings: which ones exist, and how their values are read.

A flag overrides an environment variable, which overrides the settings file.
"""

import os
import re
from collections.abc import Callable, Iterator
from contextlib import nullcontext, suppress
from dataclasses import dataclass
from difflib import get_close_matches
from pathlib import Path
from typing import Any

from kubectl_upgrade.cli.config_directory import in_config_directory
from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.model.errors import UsageError
from kubectl_upgrade.model.names import (
    HOOK_VARIABLES,
    OFFICIAL_BINARIES_URL,
    OFFICIAL_CONTAINERD_URL,
    OFFICIAL_PACKAGES_URL,
)
from kubectl_upgrade.older_formats.settings import convert_setting
from kubectl_upgrade.text.units import duration_seconds

_CORRECT = "correct the file; it is YAML, such as `ssh: {user: ops}`"


_NAME = r"[A-Za-z0-9_][A-Za-z0-9._-]*"
# also names from a directory service: ann@corp.example, CORP\ann
_USER = r"[A-Za-z0-9_][A-Za-z0-9._@+\\-]*"
_HOST = rf"({_NAME}@)?({_NAME}|\[[0-9A-Fa-f:.]+\])(:[0-9]{{1,5}})?"
# the same as nodes accept in /etc/upgrade-cp/binaries
_BINARIES_URL = r"(?=[A-Za-z0-9._~:/%+{}-]+\Z)(https://[^/]+|file://)/.*\{version\}.*"
_PACKAGES_URL = _BINARIES_URL.replace("version", "minor")
_BUNDLES = "uploaded or installed"


@dataclass(frozen=True, slots=True)
class Setting:
    """A setting's description, parser and default. The parser raises ValueError with the expected format."""

    what: str
    read: Callable[[str], Any]
    default: str | Callable[[], str] | None = None
    """None: there is none, or ssh's own configuration decides"""


@dataclass(frozen=True, slots=True)
class Chosen:
    """The effective value of a setting, as text and parsed, and its source."""

    text: str
    value: Any
    source: str


def seconds(text: str) -> float:
    """Parse a duration as kubectl does: `30`, `10s`, `1m30s`; 0 means no limit."""
    with suppress(ValueError):
        if (length := duration_seconds(f"{text}s" if text.isdecimal() else text)) >= 0:
            return length
    raise ValueError("expected: seconds, or a duration such as 10s or 2m")


def _path(text: str) -> Path:
    path = Path(text).expanduser()
    if not path.is_absolute():  # a relative path would mean another file in each working directory
        raise ValueError("expected: an absolute path, or one that begins with ~/")
    return path


def _matching(pattern: str, expected: str) -> Callable[[str], str]:
    def read(text: str) -> str:
        if re.fullmatch(pattern, text) is None:
            raise ValueError(f"expected: {expected}")
        return text

    return read


def _destinations(text: str) -> str:
    """Validate a value of --ssh-to, and return it unchanged."""
    from kubectl_upgrade.world.login.destination import parse_destinations

    parse_destinations(text)
    return text


def _count(text: str) -> int:
    if re.fullmatch("[1-9][0-9]{0,2}", text) is None:
        raise ValueError("expected: a number from 1 to 999")
    return int(text)


# `ssh.user` in the file is $UPGRADE_CP_SSH_USER in the environment and --ssh-user as a flag
SETTINGS = {
    "ssh.user": Setting("ssh user on the nodes", _matching(_USER, "a name")),
    "ssh.become": Setting("how that user becomes root", _matching("sudo|doas", "sudo or doas"), "sudo"),
    "ssh.bundle": Setting(
        "whether scripts are `uploaded` for each run, or already `installed` on the nodes",
        _matching("uploaded|installed", _BUNDLES),
        "uploaded",
    ),
    "ssh.config": Setting("ssh configuration file", _path),
    "ssh.jump": Setting(
        "ssh jump hosts for reaching the nodes", _matching(f"{_HOST}(,{_HOST})*", "[USER@]HOST[:PORT]")
    ),
    "ssh.to": Setting("the host that ssh connects to for each node", _destinations, "address"),
    "ssh.connections": Setting("maximum number of concurrent ssh connections, across all nodes", _count, "32"),
    "sudoPasswordFile": Setting("file with the sudo password, for unattended runs", _path),
    "binariesUrl": Setting(
        "where nodes download plain binaries, unless they have /etc/upgrade-cp/binaries",
        _matching(_BINARIES_URL, "an https:// or file:/// URL with {version} in its path, and without credentials"),
        OFFICIAL_BINARIES_URL,
    ),
    "containerdUrl": Setting(
        "where nodes download the tarball of containerd, unless they have /etc/upgrade-cp/containerd",
        _matching(_BINARIES_URL, "an https:// or file:/// URL with {version} in its path, and without credentials"),
        OFFICIAL_CONTAINERD_URL,
    ),
    "packagesUrl": Setting(
        "where `download` finds the repositories deb/ and rpm/ of each minor version",
        _matching(_PACKAGES_URL, "an https:// or file:/// URL with {minor} in its path, and without credentials"),
        OFFICIAL_PACKAGES_URL,
    ),
    "downloadsDir": Setting("directory from `download`, whose files are uploaded to the nodes", _path),
    "hooks": Setting(
        "directory of your own scripts that run around each drain and hop, and when apply ends",
        _path,
        lambda: str(in_config_directory("hooks")),
    ),
    "osUpdates": Setting(
        "operating system updates that plans include",
        _matching("security|all|none", "security, all or none"),
        "none",
    ),
    "reboot": Setting(
        "when plans with OS updates reboot a node",
        _matching("needed|always|never", "needed, always or never"),
        "needed",
    ),
    "requestTimeout": Setting("timeout of a single request to the API server; 0 for none", seconds, "30s"),
}


def flag_of(key: str) -> str:
    """The flag of a setting: `--ssh-user` for `ssh.user`."""
    return "--" + re.sub("[A-Z]", lambda big: f"-{big[0].lower()}", key.replace(".", "-"))


def variable_of(key: str) -> str:
    """The environment variable of a setting: `UPGRADE_CP_SSH_USER` for `ssh.user`."""
    return "UPGRADE_CP" + flag_of(key)[1:].replace("-", "_").upper()


def config_path() -> Path:
    """The settings file."""
    return in_config_directory("config.yaml")


class Settings:
    """Reads the settings file at `path`, if there is one. Raises UsageError for invalid settings.

    `lenient`: ignore an invalid file and print no warnings, because the command has already reported them.
    """

    def __init__(self, path: Path, *, lenient: bool = False) -> None:
        self._path = path
        self._file: dict[str, str] = {}
        with suppress(UsageError) if lenient else nullcontext():
            self._file = dict(_entries(path)) if path.exists() else {}
        if not lenient:
            _warn_of_variables()

    def chosen(self, key: str, flag: str | None = None) -> Chosen:
        """The effective value of a setting. `flag` is its value on the command line, if any."""
        setting, variable = SETTINGS[key], variable_of(key)
        for text, source, location, fix in (
            (flag, flag_of(key), flag_of(key), "correct the flag, or leave it out"),
            (os.environ.get(variable) or None, f"${variable}", f"${variable}", f"correct it, or run: unset {variable}"),
            (self._file.get(key), str(self._path), f"{self._path}: {key}", "correct the setting, or remove it"),
        ):
            if text is not None:
                try:
                    return Chosen(text, setting.read(text), source)
                except ValueError as error:
                    raise UsageError(f"{location}: {text!r} is not valid; {error}", fix=fix) from error
        if setting.default is None:
            return Chosen("", None, "ssh's own configuration" if key.startswith("ssh.") else "default")
        text = setting.default if isinstance(setting.default, str) else setting.default()
        return Chosen(text, setting.read(text), "default")


def _warn_of_variables() -> None:
    """Warn about unknown UPGRADE_CP_ variables, because a typo would otherwise be ignored silently."""
    known = [variable_of(key) for key in SETTINGS]
    for name in os.environ:
        if name.startswith("UPGRADE_CP_") and name not in {*known, *HOOK_VARIABLES}:
            close = _similar(name.removeprefix("UPGRADE_CP_"))
            notify(f"warning: ${name} is not a setting" + (f"; did you mean ${variable_of(close)}?" if close else ""))


def _similar(typed: str) -> str:
    """The setting of which `typed` is probably a misspelling; empty if there is none. A common prefix is not enough."""

    def letters(name: str) -> str:
        return re.sub("[^a-z]", "", name.lower()).removeprefix("ssh")

    keys = {letters(key): key for key in SETTINGS}
    close = get_close_matches(letters(typed), keys, n=1, cutoff=0.75)
    return keys[close[0]] if close else ""


def _instead_of(key: str) -> str:
    """What to do about a key that is not a setting."""
    from kubectl_upgrade.cli.app import command

    if close := _similar(key):
        return f"did you mean {close}?"
    if any(flag_of(key) in parameter.opts for parameter in command("plan").params):
        return f"pass {flag_of(key)} to `plan` instead"
    ssh = "; other options of ssh belong in ~/.ssh/config" if key.startswith("ssh.") else ""
    return f"the settings are {', '.join(SETTINGS)}{ssh}"


def _document(path: Path) -> dict[str, Any]:
    """The content of the settings file."""
    from kubectl_upgrade.documents.limits import read_limited
    from kubectl_upgrade.documents.yaml import DocumentError, read_yaml
    from kubectl_upgrade.world.ownership import is_ours

    # the file can point to an ssh configuration, which can run commands; ssh protects its own file in the same way
    if not is_ours(path.stat()):
        raise UsageError(f"{path}: other users can write to it", fix=f"check its owner, then run: chmod go-w {path}")
    try:
        data = read_yaml(read_limited(path), own=True).data
    except DocumentError as error:
        line, column = error.position
        raise UsageError(f"{path}:{line}:{column}: {error.message}", fix=error.fix or _CORRECT) from error
    except OSError as error:
        fix = "make it a file that you can read, or remove it to use the default settings"
        raise UsageError(f"{path} cannot be read: {error.strerror}", fix=fix) from error
    if not isinstance(data, dict | None):
        raise UsageError(f"{path} is not a YAML mapping", fix="for example: `ssh: {user: ops}`")
    return data or {}


def _entries(path: Path) -> Iterator[tuple[str, str]]:
    """The settings in the file: keys of SETTINGS and their values as text."""
    for outer, value in _document(path).items():
        if value is None and any(key.startswith(f"{outer}.") for key in SETTINGS):
            continue  # all of its settings are commented out
        inner = {f"{outer}.{key}": text for key, text in value.items()} if isinstance(value, dict) else {outer: value}
        for key, text in inner.items():
            if key not in SETTINGS:
                raise UsageError(f"{path}: there is no setting {key!r}", fix=_instead_of(key))
            if isinstance(text, dict | list | None):
                raise UsageError(f"{path}: {key} needs a single value", fix="give it one, or remove the setting")
            yield key, convert_setting(key, str(text))
