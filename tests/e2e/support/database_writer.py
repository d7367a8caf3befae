"""A client outside the cluster that writes numbered rows to the database of the layout `cilium`."""

import base64
import itertools
import time
from collections import deque

from tests.lab import rootfs
from tests.lab.add_ons import cloudnative_pg
from tests.lab.errors import LabError
from tests.lab.host import run

DEFAULT = "/api/v1/namespaces/default"


class Writer:
    """Connects to a NodePort for each statement. After a failure it uses the next node, as a load balancer would."""

    def __init__(self, lab):
        self._root = cloudnative_pg.with_postgresql(lab.cache, rootfs.build(lab.cache))
        self._addresses = deque(node.address for node in lab.nodes)
        self._environment = {
            "PGUSER": "app",
            "PGPASSWORD": base64.b64decode(lab.api.get(f"{DEFAULT}/secrets/orders-app")["data"]["password"]).decode(),
            "PGPORT": str(lab.api.get(f"{DEFAULT}/services/orders-external")["spec"]["ports"][0]["nodePort"]),
            "PGCONNECT_TIMEOUT": "2",
        }
        self.attempts = 0
        self.acknowledged = {}
        """the time at which each row was acknowledged"""
        self._sql("DROP TABLE IF EXISTS numbers; CREATE TABLE numbers (n integer PRIMARY KEY)")

    def write(self):
        self.attempts += 1
        self._sql(f"INSERT INTO numbers VALUES ({self.attempts})")  # noqa: S608 - a number
        self.acknowledged[self.attempts] = time.monotonic()

    def lost(self):
        """The acknowledged rows that the database does not have."""
        return self.acknowledged.keys() - set(map(int, self._sql("SELECT n FROM numbers").split()))

    def pauses(self):
        """The seconds between acknowledged rows, longest first."""
        return sorted((b - a for a, b in itertools.pairwise(self.acknowledged.values())), reverse=True)

    def _sql(self, statement):
        psql = (f"/{cloudnative_pg.BIN}/psql", "--tuples-only", "--host", self._addresses[0], "--command", statement)
        try:
            return run(["chroot", self._root, *psql], env=self._environment, limit=10).out
        except LabError:
            self._addresses.rotate()
            raise
