"""The second lab is isolated from the first, but shares its cache."""

import os
import subprocess
import sys
import uuid
from pathlib import Path

import pytest

from tests.lab import disk, second
from tests.lab.errors import LabError
from tests.lab.host import run
from tests.lab.place import Place

REPORT = """
import os
from tests.lab import cgroups, disk
from tests.lab.host import run
from tests.lab.lab import Lab
from tests.lab.spec import Spec

def network():
    return run(["readlink", "/proc/self/ns/net"]).out.strip()

lab = Lab(Spec())
lab.cache.folder("thing", {}, lambda folder: (folder / "network").write_text(network()))
print(network(), lab.place.root, cgroups.NAME, len(disk.mounts(lab.place.root.parent)), *os.listdir("/run"))
"""


@pytest.fixture
def first(tmp_path):
    return Place(tmp_path.resolve() / "first")


@pytest.mark.root
def test_it_has_its_own_network_and_mounts_but_builds_on_the_network_of_the_machine(first):
    group, machine = f"test-{uuid.uuid4().hex}", str(Path("/proc/self/ns/net").readlink())
    environment = os.environ | {"UPGRADE_CP_LAB": str(first.root), "UPGRADE_CP_LAB_CGROUP": group}
    command = [sys.executable, "-m", "tests.lab", "second", "--", sys.executable, "-c", REPORT]
    first.disk.mkdir(parents=True)
    run(["mount", "-t", "tmpfs", "tmpfs", first.disk])
    try:
        output = subprocess.check_output(command, env=environment, cwd=Path(__file__).parents[2], text=True)
        assert disk.mounts(first.root) == [first.disk]
    finally:
        disk.unmount_all(first.root)
    network, root, cgroup, mounts, *in_run = output.split()
    assert network != machine
    assert (root, cgroup, mounts) == (f"{first.root}-2", f"{group}-2", "0")
    assert "lock" not in in_run
    assert [file.read_text() for file in first.cache.glob("thing-*/network")] == [machine]


def test_the_cache_cannot_be_removed_while_the_second_lab_has_a_cluster(first):
    second.refuse_if_in_use(first)
    second.place_beside(first).lab.mkdir(parents=True)
    with pytest.raises(LabError, match="second"):
        second.refuse_if_in_use(first)


def test_too_many_nodes_for_the_disk_are_refused(first):
    with pytest.raises(LabError, match="1000000 nodes"):
        second.check_space(first, 1_000_000)
