"""Run single actions on a real control plane, without a plan."""

import asyncio
import sys
from contextlib import contextmanager
from itertools import count

import yaml

from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.world import Fence, Machine
from kubectl_upgrade.world.nodes.bundle import Bundle
from kubectl_upgrade.world.nodes.helper_client import SshNodes
from kubectl_upgrade.world.ssh.client import Ssh
from kubectl_upgrade.world.ssh.options import SshOptions
from tests.e2e.support.clusters import new_cluster
from tests.e2e.support.operator import TO
from tests.effects import recording
from tests.lab.api import MERGE
from tests.lab.versions import Version

CONFIG_MAPS = "/api/v1/namespaces/kube-system/configmaps"
FENCE = Fence("0123456789abcdef" * 2, 1, "0123456789abcdef")
NUMBERS = count(1)


@contextmanager
def one_control_plane(who, **options):
    """A cluster of one control plane at FROM, with the packages and images of TO on it."""
    with new_cluster(who, 1, 0, audit=False, **options) as cluster:
        act(cluster, "apt-fetch-packages", Version.parse(TO).number, Version.parse(TO).minor_name)
        act(cluster, "pull-images", TO, "registry.k8s.io", "none", "control-plane")
        yield cluster


def act(lab, action, *arguments):
    """Run an action on cp1 as the engine does. Returns its exit code, and its output without documents."""
    recording.without_list(lab)

    async def run():
        node = lab.spec.control_plane_nodes[0]
        machine = Machine(node.name, node.address)
        nodes = SshNodes(Ssh(SshOptions(config=lab.ssh_config)), Bundle.ours())
        unit = f"upgrade-cp-01234567-{next(NUMBERS):012x}-1"
        try:
            await nodes.install(machine)
            await nodes.raise_fence(machine, FENCE)
            await nodes.start(machine, FENCE, unit, action, arguments)
            while (status := await nodes.wait(machine, unit, 30)).state == "running":
                pass
            lines = status.output.splitlines(keepends=True)
            output = "".join(line for line in lines if Tag.DOCUMENT.text(line) is None)
            sys.stdout.write(output)  # pytest -rP shows it
            return status.exit_code, output
        finally:
            await nodes.close()

    return asyncio.run(run())


def edit_config_map(lab, name, key, change):
    """Let `change` edit the YAML in one of kubeadm's ConfigMaps, and return the previous text."""
    path = f"{CONFIG_MAPS}/{name}"
    before = lab.api.get(path)["data"][key]
    config = yaml.safe_load(before)
    change(config)
    lab.api.must("PATCH", path, {"data": {key: yaml.safe_dump(config)}}, MERGE)
    return before


@contextmanager
def config_map(lab, name, key, change):
    """Edit one of kubeadm's ConfigMaps, and restore it afterwards."""
    before = edit_config_map(lab, name, key, change)
    try:
        yield
    finally:
        lab.api.must("PATCH", f"{CONFIG_MAPS}/{name}", {"data": {key: before}}, MERGE)


def try_control_plane(lab, *further):
    """Try TO on cp1, even if the same settings were tried there before."""
    lab.run("cp1", "rm -f /var/lib/upgrade-cp/keep-*/tried-*")
    return act(lab, "try-control-plane", TO, *further)
