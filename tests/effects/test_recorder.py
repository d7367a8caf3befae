"""The recorder, on a disk and an overlay like those of the lab."""

import json
import subprocess
import sys

import pytest

from tests.effects.recording import recorder
from tests.lab import disk
from tests.lab.host import run
from tests.lab.place import Place

pytestmark = pytest.mark.root

# clone3(2) with set_tid: fork a process that gets the PID in the argument
FORK_WITH_PID = """
import ctypes, os, signal, sys
pid = ctypes.c_int(int(sys.argv[1]))
arguments = (ctypes.c_uint64 * 10)(0, 0, 0, 0, signal.SIGCHLD, 0, 0, 0, ctypes.addressof(pid), 1)
child = ctypes.CDLL(None).syscall(435, arguments, ctypes.sizeof(arguments))
os._exit(child < 0)
"""


@pytest.fixture
def place(tmp_path):
    place = Place(tmp_path.resolve())
    place.lab.mkdir()
    disk.make(place)
    try:
        for name in ("upper", "work", "root", "kubelet"):
            (place.nodes / "w1" / name).mkdir(parents=True)
        lower = tmp_path / "lower"
        (lower / "etc").mkdir(parents=True)
        for name in ("edited", "deleted", "read"):
            (lower / "etc" / name).write_text("old\n")
        for name, source in {"sh": "/bin/sh", "brief": "/bin/true"}.items():
            run(["cp", "-L", source, lower / name])
        yield place
    finally:
        disk.unmount_all(place.root)


def record(place, *scripts):
    """Mount the node's root after the recorder has started, as a restored snapshot does, and run shells there."""
    node, events = place.nodes / "w1", place.root / "events"
    with recorder(place.disk, events):
        layers = f"lowerdir={place.root / 'lower'},upperdir={node / 'upper'},workdir={node / 'work'}"
        run(["mount", "-t", "overlay", "overlay", "-o", layers, node / "root"])
        run(["cp", "-L", "/bin/true", node / "kubelet/held"])
        run([node / "kubelet/held"])  # returns only after the recorder has seen the mount
        for name, script in scripts:
            subprocess.run([node / "root/sh", "-c", script, name], cwd=node / "root", check=False, timeout=120)
    return [json.loads(line) for line in events.read_text().splitlines()]


def test_the_briefest_commands_are_recorded_with_their_arguments(place):
    events = record(
        place,
        ("upgrade-cp", "for n in $(seq 200); do (timeout 9 ./brief 'a b' $n &) ; done | cat; unshare -m ./brief alone"),
        ("somebody-else", "./brief other"),
    )
    commands = {tuple(event["run"][1:]): event["private"] for event in events if event.get("run", [""])[0] == "./brief"}
    assert commands == {("a b", str(number)): [] for number in range(1, 201)} | {("alone",): ["mnt"]}


def test_only_the_plugins_changes_are_recorded_even_if_it_undoes_them(place):
    own = (
        "cat etc/read; (echo new >>etc/edited); rm etc/deleted; touch ../kubelet/config.yaml; "
        "mkdir -p etc/a/b; echo >etc/a/b/temporary; rm -r etc/a"
    )
    events = record(place, ("upgrade-cp", own), ("somebody-else", "echo >etc/fault"))
    assert {event["write"] for event in events if "write" in event} == {
        "/etc/edited",
        "/etc/deleted",
        "/etc/a/b/temporary",
        "/var/lib/kubelet/config.yaml",
    }


def test_a_process_is_not_blamed_for_the_writes_of_an_earlier_one_with_its_pid(place):
    (place.root / "fork.py").write_text(FORK_WITH_PID)
    pid = place.root / "pid"
    other = ("somebody-else", f"echo >etc/fault; echo $$ >{pid}")
    own = ("upgrade-cp", f"{sys.executable} -S {place.root}/fork.py $(cat {pid}) && echo >etc/reused")
    # repeated, because the recorder may happen to read the writes between the two processes
    events = record(place, *[other, own] * 5)
    assert {event["write"] for event in events if "write" in event} == {"/etc/reused"}
