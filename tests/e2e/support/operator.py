"""Runs the plugin as an operator does, and edits plans."""

import json
import os
import subprocess
import sys
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any, cast

from ruamel.yaml import YAML

from tests.effects import recording
from tests.lab import binaries
from tests.lab.lab import Lab

# the upgrade that most clusters need today
FROM, TO = "v1.36.3", "v1.37.3"
# the lab's machine has cgroup v1, which kubelets refuse since 1.35
WAIVER = ("--waive", "cgroup-v1=the lab's machine has cgroup v1", "--waive-until", "2999-12-31")


def without_settings() -> dict[str, str]:
    """Return the environment without the plugin's settings, and without the lab's variables, which look like them."""
    return {name: value for name, value in os.environ.items() if not name.startswith("UPGRADE_CP_")}


@dataclass(frozen=True)
class Operator:
    """Runs `kubectl upgrade-cp` with its own state folder."""

    lab: Lab
    state: Path
    user: str = ""
    """the user to impersonate in the API"""
    login: str = ""
    """the user who logs in to nodes with an installed bundle; if empty, the lab's user `ops`"""
    traces: Path | None = None
    """the file in which actions are recorded, if any"""
    kubeconfig: Path | None = None
    """in place of the lab's"""
    program: Path | None = None
    """another installation of the plugin"""

    def start(self, *words: str) -> subprocess.Popen[str]:
        """Start the program, with pipes for stdout and stderr."""
        sys.stdout.write(f"$ kubectl upgrade-cp {' '.join(words)}\n")
        self._tell_recording(words)
        program: tuple[str | Path, ...] = (self.program or Path(sys.executable).with_name("kubectl-upgrade_cp"),)
        if not self.program and (self.traces or "COLLECT_TRACES" in os.environ):
            program = (sys.executable, "-m", "tests.traces.cli")
        traced = {"TRACES": str(self.traces)} if self.traces else {}
        return subprocess.Popen(
            [*program, *words, *self._flags(words[0])],
            env={**without_settings(), "XDG_STATE_HOME": str(self.state), "COLUMNS": "200", **traced},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )

    def run(self, *words: str, code: int = 0) -> subprocess.CompletedProcess[str]:
        """Run the program to its end, and check its exit code."""
        return self.end(self.start(*words), code)

    def end(self, process: subprocess.Popen[str], code: int = 0) -> subprocess.CompletedProcess[str]:
        """Wait until the program ends, and check its exit code."""
        out, err = process.communicate(timeout=7200 if self.lab.spec.has_virtual_machines else 3000)
        sys.stdout.write(f"{err}\n")
        recording.save_requests(self.lab)
        found = out if "check" in cast("list[str]", process.args) else ""
        assert process.returncode == code, f"exit {process.returncode}, not {code}:\n{err}{found}"
        return subprocess.CompletedProcess(process.args, process.returncode, out, err)

    def plan(self, file: Path, *words: str, to: str = "", code: int = 0) -> Path:
        """Write a plan to the file. Without `to`, it is for the newest version in the lab."""
        target = to or str(max(self.lab.spec.versions))
        file.write_text(self.run("plan", "--to", target, *words, code=code).stdout)
        return file

    def skipped(self) -> list[Any]:
        """The trials, forecasts and tests that the last run had to skip."""
        return json.loads(self.run("report", "-o", "json").stdout)["skipped"]

    def _tell_recording(self, words: tuple[str, ...]) -> None:
        """Other commands, such as `abort` and `status`, are judged by the last plan."""
        if self.program or words[0] == "backups" or "--repair" in words:
            recording.without_list(self.lab)
        elif words[0] in {"prepare", "apply"}:
            named = Path(words[1])
            (plan,) = named.glob("*.yaml") if named.is_dir() else (named,)
            recording.applying(self.lab, plan.read_bytes())

    def _flags(self, command: str) -> tuple[str, ...]:
        if command not in {"plan", "check", "prepare", "apply", "rollback", "abort", "status", "backups"}:
            return ()
        impersonated = ("--as", self.user) if self.user else ()
        login = ("--ssh-user", self.login, "--ssh-bundle", "installed") if self.login else ()
        lab = ("--kubeconfig", str(self.kubeconfig or self.lab.kubeconfig), "--ssh-config", str(self.lab.ssh_config))
        mirror = ("--binaries-url", binaries.MIRROR) if self.lab.spec.packages == "binary" else ()
        return (*lab, *impersonated, *login, *mirror)


def edit(plan: Path, change: Callable[[Any], None]) -> Path:
    """Edit the plan like a user, who keeps its comments."""
    yaml = YAML()
    yaml.width = 4096
    document = yaml.load(plan.read_text())
    change(document)
    with plan.open("w") as out:
        yaml.dump(document, out)
    return plan


def stage(document: Any, name: str) -> Any:
    """A stage of the plan's only hop."""
    (found,) = [stage for stage in document["hops"][0]["stages"] if stage["stage"] == name]
    return found
