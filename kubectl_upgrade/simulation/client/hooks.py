"""The operator's hooks in a simulation. None is run: each is recorded, and succeeds unless a fault says otherwise."""

from collections.abc import Callable, Mapping, Sequence

from kubectl_upgrade.model.errors import PlanError
from kubectl_upgrade.simulation.client.process import Client
from kubectl_upgrade.simulation.faults import HOOK_CALL, HookFailedError, Point
from kubectl_upgrade.world import HookCall, Hooks

_SECONDS = 1.0


class SimulatedHooks(Hooks):
    """`files`: name of each hook that the operator's machine has → its hash; None: it has those of every plan."""

    def __init__(self, client: Client, files: Mapping[str, str] | None) -> None:
        self._client = client
        self._files = files

    async def found(self, names: Sequence[str]) -> Mapping[str, str]:
        return {name: file for name, file in (self._files or {}).items() if name in names}

    async def require(self, name: str, file: str) -> None:
        if self._files is not None and self._files.get(name) != file:
            raise PlanError(f"the plan runs the hook {name} ({file}), but this machine has no such file")

    async def run(self, call: HookCall, progress: Callable[[str], None]) -> int | None:
        await self.require(call.name, call.file)
        self._client.cluster.hook_calls.append(call)
        try:
            async with self._client.call(Point(call=HOOK_CALL, node=call.node, action=call.name), _SECONDS):
                progress("hooks are not run in a rehearsal\n")
        except HookFailedError as failed:
            progress(f"{failed}\n")
            return failed.exit_code
        return 0
