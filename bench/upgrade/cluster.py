"""Creates the cluster of a benchmark, and resets it between measurements."""

from collections.abc import Callable, Iterator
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
    wait_for_workloads: Callable[[Lab], None]
    used: bool = False

    def fresh(self) -> Lab:
        """The lab, just booted from the snapshot."""
        if self.used:
            self.lab.restore(SNAPSHOT)
        self.used = True
        self.lab.wait_settled()
        self.wait_for_workloads(self.lab)
        return self.lab


@contextmanager
def created(size: Size, source: str, *, keep: bool = False) -> Iterator[Cluster]:
    """Create a cluster with a workload."""
    with running(size, (Version.parse(FROM), Version.parse(TO)), source, keep=keep) as lab:
        etcd.bring_to_minimum(lab)
        workload.deploy(lab, budget=size.workers > 1)
        etcd.fill(lab, size.etcd_mib)
        lab.snapshot(SNAPSHOT)
        yield Cluster(lab, workload.wait)


@contextmanager
def running(size: Size, hop: tuple[Version, Version], source: str = "", *, keep: bool = False) -> Iterator[Lab]:
    """Create an empty cluster. A single control plane has no load balancer."""
    spec = Spec(
        control_planes=size.control_planes,
        workers=size.workers,
        load_balancer=size.control_planes > 1,
        version=hop[0],
        also=(hop[1],),
        source=source,
        control_plane_mib=0,  # the default is too small for a large etcd
    )
    lab = Lab(spec)
    with lab.hold("a benchmark"):
        try:
            log(f"{size}: creating the cluster")
            lab.up()
            yield lab
        finally:
            if not keep:
                lab.down()
