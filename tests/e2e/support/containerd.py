"""Clusters that are offered containerd 2, and what the scenarios that install it share."""

import sys
from contextlib import contextmanager

from tests.e2e.support.clusters import new_cluster
from tests.e2e.support.disturbed_maintenance import MOUNTED
from tests.e2e.support.operator import WAIVER
from tests.lab import containerd_releases as releases
from tests.lab.lab import NODES
from tests.lab.maintenance import booting_again, offer_updates

CONFIG = "/etc/containerd/config.toml"
LEFTOVERS = "find /usr /etc -name '.upgrade-cp*' -o -name 'resume-upgrade-cp-*'"


@contextmanager
def cluster(control_planes, workers, **spec):
    with new_cluster("the tests of containerd", control_planes, workers, **spec) as lab:
        offer_updates(lab)
        releases.offer_packages(lab)
        with booting_again(lab) as reboots:
            yield lab, reboots


def plan(operator, *flags, code=0):
    file = operator.state.with_name("p.yaml")
    return str(file), operator.run("plan", "-o", str(file), *flags, *WAIVER, *MOUNTED, code=code).stderr


def assert_all_run(lab, version):
    found = {n["metadata"]["name"]: n["status"]["nodeInfo"] for n in lab.api.get(NODES)["items"]}
    for name, info in found.items():
        sys.stdout.write(f"{name}: {info['kubeletVersion']} {info['containerRuntimeVersion']}\n")
        assert info["containerRuntimeVersion"].startswith(f"containerd://{version}")
        assert not lab.run(name, LEFTOVERS).out
