"""Creates the cluster of a scenario."""

import os
import re
import shutil
import sys
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext

from tests.e2e.support.operator import FROM, TO
from tests.e2e.support.skipped_work import nothing_skipped
from tests.effects.recording import recorded
from tests.lab.lab import Lab
from tests.lab.place import Place
from tests.lab.spec import Spec
from tests.lab.versions import Version

# By default both versions are built from this minor's source, so Kubernetes is compiled only once. With `LAB_SOURCE=`
# each is built from its own minor's source.
SOURCE = os.environ.get("LAB_SOURCE", Version.parse(TO).minor_name)
# The `source` of a scenario that needs the real differences between minor versions, such as those of etcd.
OWN_SOURCES = ""
# The newest two real releases for which Kubernetes need not be compiled.
DOWNLOADED_HOP = {"version": Version(1, 33, 4), "also": (Version(1, 34, 3),), "source": OWN_SOURCES}


@contextmanager
def new_cluster(purpose: str, control_planes: int, workers: int, *, may_skip=(), **spec) -> Iterator[Lab]:
    """By default it runs FROM, can install TO, and has a load balancer only if it needs one.

    At the end, it fails if the plugin has changed anything that `show --node` does not list. A test that replaces the
    API server's audit flags passes `audit=False`. A cluster with `disk_gib` is not checked, because the recorder
    watches only the shared disk, and would make all nodes wait for one that stalls.

    It also fails if a trial or backup was skipped or ended early, unless `may_skip` has a part of the reason.
    """
    defaults = {
        "version": Version.parse(FROM),
        "also": (Version.parse(TO),),
        "source": SOURCE,
        "load_balancer": control_planes > 1,
        # the disk of a virtual machine cannot be read while it runs
        "audit": spec.get("layout") != "stock" and not spec.get("disk_gib"),
    }
    lab = Lab(Spec(control_planes, workers, **(defaults | spec)))
    with lab.hold(purpose):
        try:
            lab.up()
            with nothing_skipped(lab, may_skip), nullcontext() if lab.spec.with_own_disk else recorded(lab, purpose):
                yield lab
        except Exception:
            save_logs(purpose)
            raise
        finally:
            lab.down()


def save_logs(name: str) -> None:
    """Save the logs of the running cluster, if there is one. They replace earlier logs with that name."""
    place = Place.default()
    if not place.kubectl.exists():
        return
    directory = place.failures / re.sub(r"\W+", "-", name)[:120]
    shutil.rmtree(directory, ignore_errors=True)
    Lab.current().logs(directory)
    sys.stdout.write(f"\nThe cluster's logs are in {directory}\n")
