"""Applies plans that update and reboot nodes and run hooks, and kills the client at the worst moments."""

import re
import signal
from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import Path
from subprocess import Popen
from typing import Any

from kubectl_upgrade.steps.hooks import MOMENTS, AfterHop, BeforeHop
from tests.e2e.support.operator import Operator, edit
from tests.lab.maintenance import Reboots
from tests.lab.until import until

LIMIT = 1800
BOOT_LIMIT = 120
# the lab mounts folders of a node whenever it starts it
MOUNTED = ("--waive", "survives-reboot=the lab mounts /var/lib/kubelet and /var/lib/containerd")
INSTALLS = "pgrep -f '^/bin/sh /var/lib/upgrade-cp/[^ ]*/actions/install-updates.sh' || true"


class Hooks:
    """The operator's own scripts, which write down when they run. On cp1, before-drain takes a while, so that its
    client can be killed in it.
    """

    def __init__(self, folder: Path) -> None:
        self.folder, self._calls = folder / "hooks", folder / "calls"
        self.folder.mkdir()
        own = {"before-drain": '[ "$UPGRADE_CP_NODE" != cp1 ] || sleep 10'}
        for moment in MOMENTS:
            file = self.folder / moment.NAME
            note = f'echo "${{UPGRADE_CP_NODE:-cluster}} $UPGRADE_CP_MOMENT" >>{self._calls}'
            file.write_text(f"#!/bin/sh\n{note}\n{own.get(moment.NAME, '')}\n")
            file.chmod(0o755)

    @property
    def calls(self) -> list[str]:
        """Node and moment of each call, in their order."""
        return self._calls.read_text().splitlines() if self._calls.exists() else []

    def assert_called(self, nodes: Iterable[str]) -> None:
        """Check that each hook ran once for the hop or for each node, and the interrupted one twice."""
        first, *calls, last = self.calls
        assert (first, last) == ("cluster before-hop", "cluster after-hop"), self.calls
        expected = [f"{node} {hook.NAME}" for node in nodes for hook in MOMENTS if hook not in {BeforeHop, AfterHop}]
        assert Counter(calls) == Counter([*expected, "cp1 before-drain"]), calls


@dataclass(frozen=True)
class Client:
    """Applies one plan again and again."""

    operator: Operator
    plan: Path
    hooks: Hooks

    def start(self) -> Popen[str]:
        return self.operator.start("apply", str(self.plan), "--yes", "--hooks", str(self.hooks.folder))

    def run(self, code: int = 0) -> str:
        """Apply the plan, and return what it told."""
        return self.operator.end(self.start(), code).stderr

    def kill_in_hook(self) -> None:
        self._kill_when("a hook", lambda: self._uncalled("cp1 before-drain"))
        assert re.search(r"node   cp1 .*at the hook before-drain", self.operator.run("status").stdout)

    def kill_in_installation(self, node: str) -> None:
        """Kill the client while the node installs updates."""
        lab = self.operator.lab

        def missing() -> str:
            # the node is only asked when it is about to happen
            return self._uncalled(f"{node} after-drain") or ("" if lab.run(node, INSTALLS).out else "not yet")

        self._kill_when(f"install-updates on {node}", missing)

    def kill_in_reboot(self, node: str, reboots: Reboots) -> None:
        """Kill the client while the node is down. It stays down until `status` has reported that."""
        reboots.stay_off.add(node)
        self._kill_when(f"the reboot of {node}", lambda: "" if node in reboots.down else f"{node} is up")
        status = self.operator.run("status").stdout
        reboots.stay_off.remove(node)
        assert re.search(rf"node   {node} .*is rebooting", status), status

    def _kill_when(self, what: str, missing: Callable[[], str]) -> None:
        """Start the client, and kill it as soon as nothing is missing."""
        self.operator.lab.wait_ready()
        apply = self.start()
        self._wait(apply, what, missing)
        apply.send_signal(signal.SIGKILL)
        apply.communicate()

    def _wait(self, apply: Popen[str], what: str, missing: Callable[[], str]) -> None:
        def look() -> str:
            assert apply.poll() is None, apply.communicate()[1]
            return missing()

        until(what, LIMIT, look, every=0.5)

    def _uncalled(self, call: str) -> str:
        return "" if call in self.hooks.calls else f"{call} was not called"


def expect_short_boots(plan: Path) -> None:
    """Let the plan wait for a rebooting node no longer than the lab needs."""

    def change(document: Any) -> None:
        steps = [step for stage in document["hops"][0]["stages"] for step in stage["steps"]]
        for reboot in (step for step in steps if step["do"] == "reboot-node"):
            reboot["with"]["timeoutSeconds"] = BOOT_LIMIT

    edit(plan, change)
