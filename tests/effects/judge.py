"""Compares a recording with the lists of changes of the plans that were applied.

From the plugin it takes only these lists, and the script and arguments of each step, which `show --text` prints.
"""

import json
import re
from bisect import bisect_right
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from datetime import datetime
from pathlib import Path
from typing import NamedTuple

from kubectl_upgrade.engine.effects import effects_of_engine
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.stages.effects import effects_of, on_node
from kubectl_upgrade.steps.effects import Effect
from kubectl_upgrade.steps.targets import WholeCluster
from tests.effects.patterns import covers_command, covers_path, covers_request
from tests.effects.programs import PACKAGE_MANAGERS, WRAPPERS, is_confined, is_read_only, program_of

ENGINE = "the engine"
_CACHES_AND_LOCKS = "{/var/{cache,log}/,/var/lib/{dnf,zypp}/,*/rpm/{*-shm,*-wal,*.lock},*/lock*}"
# what these programs write whatever they are asked, even for a query
_BOOKKEEPING = {
    "sudo": "/var/{lib/sudo,log}/",
    **dict.fromkeys(PACKAGE_MANAGERS, _CACHES_AND_LOCKS),
    # also libzypp's temporary files and its cookie jar
    "zypper": "{" + _CACHES_AND_LOCKS + ",/var/tmp/{zypp.,AP_0x,TmpFile.}*,/var/lib/YaST2/{cookies,*.tmp}}",
}
# Lists have kubeadm's default paths. The layout kubespray has another certificatesDir.
_DEFAULT_PATH = {"/etc/kubernetes/ssl/": "/etc/kubernetes/pki/"}
_CLIENT = "kubectl-upgrade_cp/"


class Entry(NamedTuple):
    """An entry of a list, on one target."""

    step: str
    target: str
    script: tuple[str, ...]
    """the step's action, with its arguments; empty if it has none"""
    effect: Effect


class Listed:
    """The lists of one plan. Before the first plan, nothing may change."""

    def __init__(self, plan: Plan | None) -> None:
        self.entries: list[Entry] = []
        self.scripts: set[tuple[str, tuple[str, ...]]] = set()
        if plan is None:
            return
        targets = {}
        for _, target, steps in effects_of(plan):
            targets[target.name] = None
            for step, effects in steps:
                action = None if isinstance(target, WholeCluster) else step.action(target, plan.cluster_configuration)
                script = (action.name, *action.args) if action else ()
                self.scripts |= {(target.name, script)} if script else set()
                self.entries += (Entry(step.NAME, target.name, script, effect) for effect in effects)
        nodes = [node.name for node in (*plan.control_planes, *(node for pool in plan.pools for node in pool.nodes))]
        self.entries += (Entry(ENGINE, node, (), effect) for node in nodes for effect in effects_of_engine(plan))

    def for_script(self, node: str, script: tuple[str, ...]) -> list[Entry]:
        """The engine adds arguments to some scripts. One that is no step, as in `abort`, gets the node's whole list."""
        entries = [entry for entry in self.entries if entry.target == node]
        steps = {one for target, one in self.scripts if target == node and script[: len(one)] == one}
        if script and not steps:
            return entries
        return [entry for entry in entries if entry.step == ENGINE or entry.script in steps]

    def for_client(self) -> list[Entry]:
        """The client runs the steps that have no script, and creates the test pod for those that test one."""
        return [entry for entry in self.entries if not entry.script or entry.effect.what.split()[1:2] == ["pods"]]


@dataclass
class Command:
    node: str
    words: list[str]
    started: float
    script: tuple[str, ...]
    """the action, or other script in the plugin's directory, that it is part of; empty in an ssh session"""
    listed: Listed | None
    """None if nothing is known about the plan"""
    head: Command | None = None
    """the program that a script has started, and that is this command or has started it"""
    is_listed: bool = False
    ended: float = float("inf")

    @property
    def entries(self) -> list[Entry]:
        return self.listed.for_script(self.node, self.script) if self.listed else []

    @property
    def origin(self) -> str:
        return self.script[0] if self.script else "a session"


@dataclass
class Verdict:
    missing: dict[str, set[str]] = field(default_factory=dict)
    """each change that no entry covers → where it happened"""
    listed: set[Entry] = field(default_factory=set)
    seen: set[Entry] = field(default_factory=set)
    counts: dict[str, int] = field(default_factory=lambda: {"run": 0, "file": 0, "api": 0})

    def require(self, kind: str, entries: Iterable[Entry], covers: Callable[[str], bool]) -> bool:
        """Whether an entry covers the change. Notes those that do."""
        of_kind = (entry for entry in entries if entry.effect.kind == kind)
        found = {entry for entry in of_kind if covers(on_node(entry.effect, entry.target).what)}
        self.seen |= {entry for entry in found if not entry.effect.when} or found
        return bool(found)

    def lacks(self, origin: str, kind: str, what: str, where: str) -> None:
        self.missing.setdefault(f"{origin}: {kind} {what}", set()).add(where)

    def __str__(self) -> str:
        commands, files, writes = self.counts.values()
        head = f"{commands} commands, {files} changes to files and {writes} writes to the API were recorded"
        lines = (f"  {what} ({', '.join(sorted(where))})" for what, where in sorted(self.missing.items()))
        return "\n".join([f"{head}; `show --node` lacks {len(self.missing)}{':' if self.missing else ''}", *lines])


def judge(directory: Path) -> Verdict:
    """Judge a recording by the steps of this checkout."""
    verdict, times, lists = Verdict(), [0.0], [Listed(None)]
    for note in _lines(directory / "plans.jsonl"):
        file = directory / note["plan"]
        times.append(note["at"])
        lists.append(Listed(load_checked(file.read_bytes(), file.name)) if note["plan"] else None)
    verdict.listed = {entry for listed in lists if listed for entry in listed.entries}

    def listed_at(moment: float) -> Listed | None:
        return lists[bisect_right(times, moment) - 1]

    commands: dict[int, Command] = {}
    for event in _lines(directory / "nodes.jsonl"):
        if "run" in event:
            command = commands[event["id"]] = _command(event, commands.get(event["parent"]), listed_at(event["at"]))
            _judge_command(verdict, command, event["private"])
        elif "exit" in event:
            commands[event["exit"]].ended = event["at"]
        elif "write" in event:
            _judge_write(verdict, commands[event["by"]], event["write"])
    clients = [one for one in commands.values() if program_of(one.words) in {"kubeadm", "curl", "kubectl"}]
    for event in _lines(directory / "api.jsonl"):
        moment = datetime.fromisoformat(event["requestReceivedTimestamp"]).timestamp()
        _judge_request(verdict, event, listed_at(moment), [c for c in clients if c.started <= moment <= c.ended])
    return verdict


def _lines(file: Path) -> Iterator[dict]:
    """Without the last line, if that is still being written."""
    return map(json.loads, file.read_text().split("\n")[:-1] if file.exists() else ())


def _command(event: dict, parent: Command | None, listed: Listed | None) -> Command:
    words, script = event["run"], parent.script if parent else ()
    if script:
        listed = parent.listed  # an action may outlive its client
    elif found := re.match(
        r"\S*sh /var/lib/upgrade-cp/\S+/(helper\.sh run \S+ |(?!helper)[\w-]+\.sh)", " ".join(words)
    ):
        script = tuple(words[4:]) if found[1].startswith("helper") else (found[1],)
    command = Command(event["node"], words, event["at"], script, listed)
    is_script = program_of(words) in WRAPPERS or re.fullmatch(r"/var/lib/upgrade-cp/.*\.sh", words[0])
    command.head = (parent and parent.head) or (None if is_script else command)
    return command


def _judge_command(verdict: Verdict, command: Command, private: list[str]) -> None:
    if not command.listed:
        return
    verdict.counts["run"] += 1
    if command.head is not command or is_confined(command.words, private):
        return
    command.is_listed = verdict.require("run", command.entries, lambda entry: covers_command(entry, command.words))
    if not command.is_listed and not is_read_only(command.words):
        line = " ".join([program_of(command.words), *command.words[1:]])
        verdict.lacks(command.origin, "run", _general(line), command.node)


def _judge_write(verdict: Verdict, command: Command, path: str) -> None:
    if not command.listed:
        return
    verdict.counts["file"] += 1
    head = command.head or command
    program = program_of(head.words)
    if program in PACKAGE_MANAGERS and head.is_listed and not is_read_only(head.words):
        return
    if program in _BOOKKEEPING and covers_path(_BOOKKEEPING[program], path):
        return
    for moved, default in _DEFAULT_PATH.items():
        path = path.replace(moved, default)
    if not verdict.require("file", command.entries, lambda entry: covers_path(entry, path)):
        verdict.lacks(command.origin, "file", f"{_general(path)}, by {program}", command.node)


def _judge_request(verdict: Verdict, event: dict, listed: Listed | None, running: list[Command]) -> None:
    """A request from a node is the plugin's if the plugin was running that program at the time."""
    target, agent = event.get("objectRef", {}), event.get("userAgent", "")
    stores_nothing = "dryRun=" in event["requestURI"] or target.get("resource", "reviews").endswith("reviews")
    if not listed or stores_nothing or event.get("responseStatus", {}).get("code", 0) >= 400:
        return
    if agent.startswith(_CLIENT):
        origin, entries = "the client", listed.for_client()
    else:
        program = "curl" if agent == "upgrade-cp" else agent.partition("/")[0]
        senders = [one for one in running if program_of(one.words) == program and _may_write(one.words)]
        if not senders:
            return
        origin = " or ".join(sorted({sender.origin for sender in senders}))
        entries = [entry for sender in senders for entry in sender.entries]
    resource = "/".join(filter(None, (target["resource"], target.get("subresource"))))
    generated = event.get("responseObject", {}).get("metadata", {}).get("name", "*")
    name = "/".join(filter(None, (target.get("namespace"), target.get("name") or generated)))
    request = f"{event['verb']} {resource} {name}"
    verdict.counts["api"] += 1
    if not verdict.require("api", entries, lambda entry: covers_request(entry, request)):
        verdict.lacks(origin, "api", _general(request), "the API")


def _may_write(words: list[str]) -> bool:
    """The tests use kubectl and curl too, so the plugin's reads must not be blamed for their writes."""
    if program_of(words) == "curl":
        return any(re.match(r"-[XdTF]|--(request|data|json|upload|form)", word) for word in words)
    return program_of(words) == "kubeadm" or not is_read_only(words)


def _general(text: str) -> str:
    """Without IDs and times, so that a repeated change is reported once."""
    return re.sub(r"[0-9a-f]{8,}|\d{4}-\d\d-\d\d[-T][\d:-]+", "*", text)
