"""The operator's hooks: executable files in a local directory, each named after the point at which it runs."""

import asyncio
import errno
import hashlib
import json
import os
import stat
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from difflib import get_close_matches
from pathlib import Path
from tempfile import TemporaryDirectory

from kubectl_upgrade.model.errors import PlanError, StepError, UsageError
from kubectl_upgrade.model.names import AFTER_APPLY
from kubectl_upgrade.world import HookCall, Hooks
from kubectl_upgrade.world.api.kubeconfig import KubernetesOptions, for_kubectl
from kubectl_upgrade.world.hooks.process import run_process
from kubectl_upgrade.world.ownership import is_ours

# O_NONBLOCK: do not block if the path is a named pipe
_OPEN_FLAGS = os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC


@dataclass(frozen=True, slots=True)
class HookFile:
    """A hook that may run."""

    path: Path
    size: int
    sha256: str
    """`sha256:…`"""


class HooksDirectory(Hooks):
    """A directory of hooks."""

    def __init__(self, directory: Path, kubernetes: KubernetesOptions | None = None, *, chosen: bool = False) -> None:
        """`kubernetes` selects the cluster, so that `kubectl` in a hook targets the same one. None: no cluster.

        `chosen` means that the operator specified the directory, so it must contain hooks.
        """
        self.path = directory
        self._chosen = chosen
        self._kubernetes = kubernetes

    def find(self, name: str) -> HookFile | None:
        """The hook with this name, or None if there is none. Raises UsageError if the file is not allowed to run."""
        path = self.path / name
        try:
            with open(path, "rb", opener=_open) as file:
                metadata = os.fstat(file.fileno())
                sha256 = f"sha256:{hashlib.file_digest(file, 'sha256').hexdigest()}"
        except FileNotFoundError:
            return None
        except OSError as error:
            if error.errno == errno.ELOOP:
                raise _refused(path, "is a symbolic link", "replace it with a copy of the file") from error
            if error.errno == errno.EISDIR:
                raise _refused(path, "is not a regular file", "replace it with an executable file") from error
            raise _refused(path, f"cannot be read: {error.strerror}", "fix that, or remove it") from error
        for checked, about in ((path, metadata), (self.path, self.path.stat())):
            if not is_ours(about):
                raise _refused(checked, "is owned by another user or writable by others", f"chmod go-w {checked}")
        if not os.access(path, os.X_OK):
            raise _refused(path, "is not executable", f"chmod +x {path}, or rename it if it should not run")
        return HookFile(path, metadata.st_size, sha256)

    def misnamed(self, names: Sequence[str]) -> Iterator[tuple[Path, str]]:
        """Each file that looks meant for a hook that does not exist, with the name of that hook."""
        try:
            files = sorted(path.name for path in self.path.iterdir())
        except OSError:
            return  # there is no directory, or `find` reports why it cannot be read
        for file in files:
            typed = file.lower().partition(".")[0].replace("pre", "before").replace("post", "after")
            for name in get_close_matches(typed, names, n=1, cutoff=0.8):
                if name not in files:
                    yield self.path / file, name

    def required(self, name: str, file: str) -> HookFile:
        """The hook, if it is exactly the file that the plan pins. Raises PlanError otherwise."""
        planned = f"the plan runs the hook {name} ({file})"
        instead = "restore the reviewed file, or pass its directory with --hooks; or review this file and plan again"
        try:
            hook = self.find(name)
        except UsageError as error:
            raise PlanError(f"{planned}, but {error.message}", error.fix) from error
        if hook is None:
            raise PlanError(f"{planned}, but {self.path} has no such file", instead)
        if hook.sha256 != file:
            raise PlanError(f"{planned}, but {hook.path} has different content ({hook.sha256})", instead)
        return hook

    async def found(self, names: Sequence[str]) -> Mapping[str, str]:
        hooks = [(name, await asyncio.to_thread(self.find, name)) for name in names]
        checksums = {name: hook.sha256 for name, hook in hooks if hook is not None}
        after_apply = await asyncio.to_thread(self.find, AFTER_APPLY)
        if self._chosen and not checksums and after_apply is None:
            raise UsageError(
                f"the hooks directory {self.path} contains no hooks",
                f"a hook is an executable file named {', '.join((*names, AFTER_APPLY))}; "
                "use --no-hooks to plan without hooks",
            )
        return checksums

    async def require(self, name: str, file: str) -> None:
        await asyncio.to_thread(self.required, name, file)

    async def run(self, call: HookCall, progress: Callable[[str], None]) -> int | None:
        hook = await asyncio.to_thread(self.required, call.name, call.file)
        with TemporaryDirectory(prefix="upgrade-cp-") as private:
            environment = {**os.environ, **self._kubeconfig(Path(private)), **call.environment}
            try:
                return await run_process(hook.path, environment, call.limit_seconds, progress)
            except OSError as error:
                raise StepError(f"starting {hook.path}: {error.strerror}", "fix that, then run apply again") from error

    def _kubeconfig(self, directory: Path) -> dict[str, str]:
        """Write a kubeconfig that selects our cluster into `directory`, and return the hook's KUBECONFIG variable."""
        if self._kubernetes is None:
            return {}
        first, others = for_kubectl(self._kubernetes)
        if not first["current-context"]:
            return {}  # in a pod, kubectl finds the API server the same way we do
        file = directory / "config"
        file.touch(mode=0o600)
        file.write_text(json.dumps(first))
        return {"KUBECONFIG": os.pathsep.join(map(str, (file, *others)))}


def _open(path: str, flags: int) -> int:
    """Open a regular file. Nothing else is read, because reading a pipe might never finish."""
    file = os.open(path, flags | _OPEN_FLAGS)
    if not stat.S_ISREG(os.fstat(file).st_mode):
        os.close(file)
        raise IsADirectoryError(errno.EISDIR, "not a regular file")
    return file


def _refused(path: Path, why: str, fix: str) -> UsageError:
    return UsageError(f"{path} {why}, so it is not run as a hook", fix)
