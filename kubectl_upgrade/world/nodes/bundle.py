"""Builds the shell scripts that are piped to a node: one installs the bundle, the other runs facts.

The *bundle* is the set of our scripts that a node needs for a run. A *fact* is a script that only reads the node's
state.
"""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from hashlib import sha256
from importlib.resources import files
from shlex import quote

from kubectl_upgrade import node

# the allowed arguments of actions and facts; the scripts on the node check them again
ARGUMENT = re.compile(r"[A-Za-z0-9][A-Za-z0-9._,:=+/-]{0,255}")
# the line of lib/binary-location.sh that takes the setting binariesUrl
_NO_BINARIES_URL = "binaries_url_setting=''"
# and the line of lib/containerd-service.sh for containerdUrl
_NO_CONTAINERD_URL = "containerd_url_setting=''"


@dataclass(frozen=True, slots=True)
class Bundle:
    """The scripts that are installed on a node, by their path in the bundle (`actions/kubeadm-apply.sh`)."""

    files: Mapping[str, bytes]
    binaries_url: str = ""
    """where nodes download plain binaries from, unless they have their own URL configured"""
    containerd_url: str = ""
    """the same for the tarball of containerd"""

    @classmethod
    def ours(cls, binaries_url: str = "", containerd_url: str = "") -> Bundle:
        """The bundle of this version of the tool. A run installs and removes it."""
        files = {
            path: _configured(text.decode(), binaries_url, containerd_url).encode()
            for path, text in node.bundle().items()
        }
        return cls(files, binaries_url, containerd_url)

    @classmethod
    def lasting(cls) -> Bundle:
        """The bundle that an administrator installs permanently on nodes. It does not depend on any setting."""
        return cls(node.lasting_bundle())

    @property
    def sha256(self) -> str:
        """What `find . -type f | LC_ALL=C sort | xargs sha256sum | sha256sum` prints in the bundle's directory."""
        lines = (f"{sha256(self.files[path]).hexdigest()}  ./{path}\n" for path in sorted(self.files))
        return sha256("".join(lines).encode()).hexdigest()

    @property
    def name(self) -> str:
        """The name of its directory on a node."""
        return f"bundle-{self.sha256[:16]}"

    def installation(self, base: str, *, persistent: bool = False) -> bytes:
        """A script that installs the bundle under `base` on a node, or verifies an existing one. It prints one word.

        With `persistent`, the bundle is not removed when a run ends.
        """
        lines = [f"begin {base} {self.name} {self.sha256}"]
        lines += [f"file {path} {quote(content.decode())}" for path, content in self.files.items()]
        return _program("install.sh", [*lines, "commit stays" if persistent else "commit"])


def probe(facts: Sequence[str], binaries_url: str = "", containerd_url: str = "") -> bytes:
    """A script that runs these facts on a node, and prints `NAME BASE64` for each.

    Raises ValueError for an argument that is not allowed, because arguments become part of the script.
    """
    return _program("probe.sh", [_fact_line(binaries_url, containerd_url, *fact.split(" ")) for fact in facts])


def for_pipe(script: bytes) -> bytes:
    """Prepare a script for a shell's stdin. bash reads a pipe one byte at a time, so it takes the script from cat."""
    return b'! command -v shopt >/dev/null || eval "$(command -p cat)"\n' + script


def _fact_line(binaries_url: str, containerd_url: str, name: str, *arguments: str) -> str:
    for argument in arguments:
        if not ARGUMENT.fullmatch(argument):
            raise ValueError(f"{argument!r} is not allowed as an argument of the fact {name}")
    return " ".join(("fact", name, quote(_configured(node.fact(name), binaries_url, containerd_url)), *arguments))


def _configured(script: str, binaries_url: str, containerd_url: str) -> str:
    script = script.replace(_NO_CONTAINERD_URL, f"containerd_url_setting={quote(containerd_url)}")
    return script.replace(_NO_BINARIES_URL, f"binaries_url_setting={quote(binaries_url)}")


def _program(start: str, lines: Sequence[str]) -> bytes:
    """Return the script node/`start` with its libraries, followed by `lines`, which call its functions."""
    # One compound command: the shell reads all of it before running any of it, so a truncated script does nothing.
    text = node.inline_libraries(files(node).joinpath(start).read_text())
    return "\n".join(["{", text, *lines, "}", ""]).encode()
