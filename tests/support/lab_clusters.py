"""Settings and clusters that several tests on real clusters share."""

from __future__ import annotations

import os
from contextlib import contextmanager

from tests.e2e.operator import FROM, TO
from tests.lab.lab import Lab
from tests.lab.spec import Spec
from tests.lab.versions import Version

# By default both versions are built from this minor's source, so Kubernetes is compiled only once. With `LAB_SOURCE=`
# each is built from its own minor's source, as in `make e2e-full`.
SOURCE = os.environ.get("LAB_SOURCE", Version.parse(TO).minor_name)


@contextmanager
def typical_lab(**spec):
    """A new cluster with the layout typical and 3 control planes, at version FROM, which can install TO."""
    versions = {"version": Version.parse(FROM), "also": (Version.parse(TO),), "source": SOURCE}
    lab = Lab(Spec(control_planes=3, layout="typical", like_ubuntu=True, **versions, **spec))
    with lab.hold("the tests of a typical cluster"):
        lab.up()
        yield lab
        lab.down()
