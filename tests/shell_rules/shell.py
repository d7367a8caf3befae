"""Runs libraries and actions in a sandbox, with stand-ins that record their calls and fail on request."""

import base64
import io
import re
import tarfile
from dataclasses import dataclass
from pathlib import PurePath
from shlex import quote

from tests.shell_rules.sandbox import Sandbox

KEEP = "/var/lib/upgrade-cp/keep-0123abcd"
BACKUPS = "/var/backups/upgrade-cp"
MANIFESTS = "/etc/kubernetes/manifests"
_RECORD = 'record() { echo "$*" >>/calls; case "$*" in ${FAILING-}) return 1 ;; esac; }'
# Time passes only in pauses, and each takes five seconds.
_CLOCK = """
clock=0
seconds_since_boot() { echo "$clock"; }
measure_slowness() { :; }
sleep() { clock=$((clock + 5)); [ "$clock" -lt 1000 ] || exit 99; }
"""
_SHELL_ERROR = re.compile(r": not found|parameter not set|Illegal number|unexpected operator|Syntax error")


@dataclass(frozen=True)
class Result:
    code: int
    text: str
    calls: list[str]

    @property
    def failed(self) -> bool:
        """Whether the script has ended with an error for the operator."""
        return self.code == 1 and "Failed: " in self.text

    @property
    def called(self) -> list[str]:
        """The calls without their arguments."""
        return [call.split()[0] for call in self.calls]


class Shell:
    def __init__(self, sandbox: Sandbox) -> None:
        self._sandbox = sandbox
        self._libraries = ""
        self._definitions = f"{_RECORD}\n{_CLOCK}"
        self.programs(sync='record sync "$@"', systemctl='[ "$1" = show ] || record systemctl "$@"')

    def include(self, libraries: str) -> None:
        self._libraries += f" {libraries}"

    def define(self, code: str) -> None:
        """Run this code after the libraries are loaded, in every later script."""
        self._definitions += f"\n{code}"

    def stub(self, functions: str) -> None:
        """Replace these functions by ones that only record their calls."""
        for name in functions.split():
            self.define(f'{name}() {{ record {name} "$@"; }}')

    def spy(self, commands: str) -> None:
        """Record the calls of these commands, and run them unless they are to fail."""
        for name in commands.split():
            self.define(f'{name}() {{ record {name} "$@" && command {name} "$@"; }}')

    def programs(self, **scripts: str) -> None:
        self.write({f"/stand-ins/{name}": f"#!/bin/sh\n{_RECORD}\n{script}\n" for name, script in scripts.items()})
        self.must("chmod +x /stand-ins/*")

    def run(self, code: str, failing: str = "") -> Result:
        """Run code as part of an action. Recorded calls that match the shell pattern `failing` return 1."""
        return self._result(f"{self._prelude()}\n: >/calls\n{code}", failing)

    def act(self, action: str, *arguments: str, failing: str = "") -> Result:
        """Run a copy of the action, whose action.sh loads its libraries and then the stand-ins."""
        source = f"/bundle/actions/{action}.sh"
        self.write({"/copy/lib/action.sh": self._prelude(f"$(sed -n 's/^include //p' {source})")})
        self.must(f"install -D -t /copy/actions {source} && : >/calls")
        return self._result(f"sh /copy/actions/{action}.sh {' '.join(map(quote, arguments))}", failing)

    def must(self, script: str) -> str:
        """Run a script without any library."""
        code, text = self._sandbox.run(script)
        assert code == 0, f"{script}\n{text}"
        return text

    def write(self, files: dict[str, str]) -> None:
        directories = " ".join(quote(str(PurePath(path).parent)) for path in files)
        writes = (f"printf %s {quote(text)} >{quote(path)}" for path, text in files.items())
        self.must(" && ".join([f"mkdir -p {directories}", *writes]))

    def exists(self, path: str) -> bool:
        return self._sandbox.run(f"[ -e {quote(path)} ] || [ -h {quote(path)} ]")[0] == 0

    def names(self, directory: str) -> set[str]:
        return set(self.must(f"ls -A {directory}").splitlines())

    def files(self, directory: str) -> dict[str, str]:
        """The content of each file below the directory, or `-> TARGET` for a symbolic link."""
        archive = base64.b64decode(self.must(f"cd {directory} && tar -c --numeric-owner . | base64"))
        with tarfile.open(fileobj=io.BytesIO(archive)) as tar:
            return {
                entry.name[2:]: f"-> {entry.linkname}" if entry.issym() else tar.extractfile(entry).read().decode()
                for entry in tar
                if not entry.isdir()
            }

    def _prelude(self, libraries: str = "") -> str:
        return f"lib=/bundle/lib\n. $lib/action.sh\ninclude {self._libraries} {libraries}\n{self._definitions}\n"

    def _result(self, script: str, failing: str) -> Result:
        code, text = self._sandbox.run(f"export UPGRADE_CP_KEEP={KEEP} FAILING={quote(failing)}\n{script}")
        assert not _SHELL_ERROR.search(text), text
        return Result(code, text.strip(), self.must("cat /calls").splitlines())
