"""Repairs a real cluster as an operator does, and checks the result."""

import json
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path
from threading import Event

from kubectl_upgrade.repair.plans.plan_file import load_any
from tests.e2e.support.figures import figure
from tests.e2e.support.operator import Operator
from tests.e2e.support.skipped_work import nothing_skipped
from tests.lab import faults, snapshots
from tests.lab.api import Api
from tests.lab.disasters import ETCDCTL, on_each
from tests.lab.errors import LabError
from tests.lab.lab import Lab
from tests.lab.until import until

SECRETS = "/api/v1/namespaces/default/secrets"
_HEALTHY = "before-repairs"


class DisasterLab:
    """A cluster for one scenario after another. After a failure, the next scenario starts from a snapshot."""

    def __init__(self, spec, session):
        self.lab, self.session = Lab(spec), session
        self.failures = session.testsfailed
        """at the start of the last scenario; None if an earlier session has left the cluster"""

    @contextmanager
    def held(self, who):
        """If a scenario has failed, the nodes are only powered off, so that `pytest --last-failed` can reuse them."""
        lab, failures = self.lab, self.failures
        with lab.hold(who):
            with suppress(LabError, OSError):
                if Lab.current().spec == lab.spec and _HEALTHY in snapshots.names(lab.place):
                    self.failures = None
            if self.failures is not None:
                lab.up()
                lab.snapshot(_HEALTHY)
            # A repair takes its backup while the API server may be down.
            with nothing_skipped(lab, ["a separate copy of kubeadm's ConfigMaps"]):
                yield self
            if self.session.testsfailed == failures:
                lab.down()
            else:
                for node in lab.nodes:
                    lab.stop(node.name)

    def repairer(self, directory):
        if self.failures != self.session.testsfailed:
            self.lab.restore(_HEALTHY)
        self.failures = self.session.testsfailed
        return Repairer(self.lab, directory)


class Repairer:
    def __init__(self, lab, directory):
        self.lab, self.file = lab, str(directory / "repair.yaml")
        self.operator = Operator(lab, directory / "state")

    def write(self):
        """Create an object, and return its name."""
        name = uuid.uuid4().hex
        self.lab.api.must("POST", SECRETS, {"metadata": {"name": name}, "stringData": {"key": "value"}})
        return name

    def written(self):
        return {item["metadata"]["name"] for item in self.lab.api.get(SECRETS)["items"]}

    def revision(self):
        return int(self.lab.api.get(SECRETS)["metadata"]["resourceVersion"])

    def plan(self, *words, host="cp1", code=0):
        address = self.lab.spec.node(host).address
        return self.operator.run("plan", "--repair", "--host", address, "-o", self.file, *words, code=code).stderr

    def last_plan(self):
        return load_any(Path(self.file).read_bytes(), self.file)

    def apply(self, *words, code=0):
        return self.operator.run("apply", self.file, "--yes", *words, code=code).stderr

    def timed_apply(self, name):
        """Apply while the API is down, and measure when it answers again."""
        began, api = time.monotonic(), Api(self.lab.kubeconfig, limit=1)
        process = self.operator.start("apply", self.file, "--yes")
        until("the API", 2400, lambda: "" if process.poll() or api.ask("GET", SECRETS)[0] == 200 else "down", every=0.5)
        figure(f"repair-{name}-api-answers", round(time.monotonic() - began, 1), "s", "reported")
        output = self.operator.end(process).stderr
        figure(f"repair-{name}-apply", round(time.monotonic() - began, 1), "s", "reported")
        return output

    def interrupt(self, node):
        """Kill the client and cut the node's power between the renames of its old and its new data."""
        script = (
            'case "$*" in *upgrade-cp-new/member*) rm "$0"; touch /run/renaming; sleep 600;; esac; exec /bin/mv "$@"'
        )
        self.lab.run(node, f"printf '#!/bin/sh\\n%s\\n' '{script}' >/usr/local/sbin/mv; chmod +x /usr/local/sbin/mv")
        process = self.operator.start("apply", self.file, "--yes")
        while self.lab.run(node, "sleep 2; test -e /run/renaming", check=False).code:
            assert process.poll() is None, process.communicate()[1]
        process.kill()
        self.operator.end(process, -9)
        faults.reboot(self.lab, node)
        self.lab.run(node, "systemctl start kubelet; sleep 5; ! pgrep -x 'etcd|kubelet' && ! ls /var/lib/etcd/member")

    def cluster_ids(self, names, seconds=20):
        """The cluster ID of each of these members that has a leader."""
        ask = f"{ETCDCTL} --dial-timeout {seconds}s --command-timeout {seconds}s endpoint status -w json"
        answers = on_each(names, lambda name: self.lab.run(name, ask, check=False))
        statuses = (json.loads(done.out)[0]["Status"] for done in answers if done.code == 0)
        return [status["header"]["cluster_id"] for status in statuses if status.get("leader")]

    @contextmanager
    def never_two_clusters(self):
        done, names = Event(), [node.name for node in self.lab.spec.control_plane_nodes]

        def most_clusters():
            most = 0
            while not done.wait(3):
                try:
                    most = max(most, len(set(self.cluster_ids(names, seconds=2))))
                except LabError:  # a node is rebooting
                    continue
            return most

        with ThreadPoolExecutor() as pool:
            observed = pool.submit(most_clusters)
            try:
                yield
            finally:
                done.set()
        assert observed.result() == 1

    def assert_healthy(self, *objects):
        names = [node.name for node in self.lab.spec.control_plane_nodes]
        self.lab.wait_ready()
        ids = self.cluster_ids(names)
        assert ids == ids[:1] * len(names), ids
        assert self.lab.run("cp1", f"{ETCDCTL} member list").out.count(", false") == len(names)
        assert {*objects, self.write()} <= self.written()
