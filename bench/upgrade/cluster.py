"""Creates the cluster of a benchmark, and resets it between measurements."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass

from bench.figures import log
from bench.upgrade import etcd, workload
from bench.upgrade.results import Size
from bench.upgrade.versions import FROM, TO
from tests.lab.lab import Lab
from tests.lab.spec import Spec
from tests.lab.versions import Version

SNAPSHOT = "bench"


@dataclass
class Cluster:
    """A lab with a snapshot, from which every measurement starts."""

    lab: Lab
    used: bool = False

    def fresh(self) -> Lab:
        """The lab, just booted from the snapshot."""
        if self.used:
            self.lab.restore(SNAPSHOT)
        self.used = True
        self.lab.wait_settled()
        workload.wait(self.lab)
        return self.lab


@contextmanager
def created(size: Size, source: str, *, keep: bool = False) -> Iterator[Cluster]:
    """Create a cluster with a workload. A single control plane has no load balancer."""
    spec = Spec(
        control_planes=size.control_planes,
        workers=size.workers,
        load_balancer=size.control_planes > 1,
        version=Version.parse(FROM),
        also=(Version.parse(TO),),
        source=source,
        control_plane_mib=0,  # the default is too small for a large etcd
    )
    lab = Lab(spec)
    with lab.hold("a benchmark"):
        try:
            log(f"{size}: creating the cluster")
            lab.up()
            etcd.bring_to_minimum(lab)
            workload.deploy(lab, budget=size.workers > 1)
            etcd.fill(lab, size.etcd_mib)
            lab.snapshot(SNAPSHOT)
            yield Cluster(lab)
        finally:
            if not keep:
                lab.down()
