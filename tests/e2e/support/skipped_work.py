"""Fails a scenario in which a node has skipped a trial, a forecast or a part of a backup, or has ended one early.

The plugin then warns and continues, so the scenario could pass without having tested that work. This reads the records
of actions from the nodes' disks, so it depends neither on how a test starts the plugin, nor on what the client reports.
"""

import re
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from threading import Event

SLOW_API = "the live API server did not respond"
_ACTIONS = {"try-control-plane", "try-kubelet", "try-containerd", "try-restore", "forecast-drains", "backup-etcd"}
_TAGS = ("Not tried: ", "Not saved: ", "Ended: ")
# A signal also changes the command's exit code, which every test checks.
_ON_REQUEST = "Ended: it was stopped on request"
_FIRST_MINOR_WITH_TRIAL = 32


class ActionOutputs:
    """Keeps the output files of actions open, because the end of a run deletes them."""

    def __init__(self, nodes, stack):
        self._nodes, self._stack = nodes, stack
        self._files = {}

    def open_new(self):
        # Records disappear at the end of a run, and when a snapshot is restored.
        with suppress(FileNotFoundError):
            for path in self._nodes.glob("*/upper/var/lib/upgrade-cp/units/*/output"):
                self._open(path)

    def _open(self, path):
        with suppress(FileNotFoundError):
            key = path, path.stat().st_ino
            if key in self._files:
                return
            action = re.search(r"^action (\S+)", path.with_name("start").read_text(), re.MULTILINE)
            if action and action[1] in _ACTIONS:
                name = f"{action[1]} on {path.relative_to(self._nodes).parts[0]}"
                self._files[key] = name, self._stack.enter_context(path.open(errors="replace"))

    def __len__(self):
        return len(self._files)

    def skipped(self):
        """Read the files to their end."""
        found = []
        for name, file in self._files.values():
            found += [f"{name}: {line.strip()}" for line in file if line.startswith(_TAGS)]
        return found


@contextmanager
def nothing_skipped(lab, expected=()):
    """`expected` has a part of each reason that the scenario accepts. Virtual machines are not covered."""
    expected = [*expected, _ON_REQUEST]
    if lab.spec.version.minor < _FIRST_MINOR_WITH_TRIAL:
        expected.append("the trial needs a target of v1.32 or later")
    done = Event()
    with ExitStack() as stack, ThreadPoolExecutor() as pool:
        outputs = ActionOutputs(lab.place.nodes, stack)

        def watch():
            while not done.wait(0.5):
                outputs.open_new()
            outputs.open_new()

        watcher = pool.submit(watch)
        try:
            yield
        finally:
            done.set()
        watcher.result()
        skipped = outputs.skipped()
    sys.stdout.write(f"\n{len(outputs)} trials, forecasts and backups; skipped or ended early: {skipped}\n")
    unexpected = [line for line in skipped if not any(reason in line for reason in expected)]
    assert not unexpected, "the scenario does not expect this (see `may_skip`):\n" + "\n".join(unexpected)
