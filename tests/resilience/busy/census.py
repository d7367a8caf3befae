"""Records the true state of a simulated cluster before a run and at its end, without going through its API."""

from collections import Counter, defaultdict

from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import (
    API_SERVICES,
    CSI_NODES,
    DAEMON_SETS,
    DEPLOYMENTS,
    JOBS,
    NAMESPACES,
    POD_SETS,
    PODS,
    RESOURCE_SLICES,
    STATEFUL_SETS,
)
from tests.resilience.busy import judge
from tests.resilience.busy.judge import State, subject
from tests.support.apps import timestamp

# the kind that cannot be compared without each permission. The empty one stands for drivers and custom resources
_HIDDEN_WITHOUT = {
    "list apiservices": "APIService",
    "list csinodes": "",
    "get kafka": "",
    "list deployments": "Deployment",
    "list replicasets": "Deployment",
    "list statefulsets": "StatefulSet",
}


class Observer:
    """Takes a census when a run begins and ends, and when a client lists all pods, because a cluster never rests."""

    def __init__(self, model, is_failing):
        self.is_failing = is_failing
        """whether a pod will crash once it has started"""
        self.model, self.beginnings, self.has_begun = model, [], False
        self.last_listed = None
        """the census at the last list of all pods, unless a node's turn has ended since"""
        self.reboot_restarts = Counter()
        """by the uid of the pod"""
        self.exiting_apps = set()
        """by the label k8s-app. Their containers are Ready for a while each time, but always exit again"""
        self.job_results = {}
        """by the name of the CronJob: whether each of its Jobs has succeeded"""
        self.broken = set()
        """the subjects that the generator has broken for good, although they lack no Ready pod"""
        self.harmless_failures = set()
        """uids of pods whose work a retry has done, or nobody depends on"""
        self.daemon_nodes = {}
        """by the name of a DaemonSet that is meant for only some nodes"""
        self._first_nodes, self._bare_pods = set(model.nodes), set()
        self._drivers, self._operator_pods = defaultdict(set), Counter()

    def watch(self):
        """Call this just before the first apply."""
        select = self.model.store.select

        def select_and_count(at, labels, fields):
            if at.collection == PODS and not (at.namespace or labels or "spec.nodeName=" in fields):
                self.last_listed = self.census()
                if not self.has_begun:
                    self.beginnings.append(self.last_listed)
            return select(at, labels, fields)

        self.model.store.select = select_and_count
        self.beginnings.append(self.census())

    def begin(self):
        """The run is about to make its first change."""
        self.beginnings.append(self.census())
        self.has_begun = True

    def worse(self):
        return judge.worse(self.beginnings, self._ends())

    def down(self):
        return judge.down(self.beginnings, self._ends())

    def noteworthy(self):
        return judge.noteworthy(self.beginnings, self._ends())

    def _ends(self):
        return [one for one in (self.last_listed, self.census()) if one]

    def hidden(self, subjects):
        kinds = {kind for permission, kind in _HIDDEN_WITHOUT.items() if permission in self.model.denied}
        return frozenset(one for one in subjects if one[0] in kinds)

    def census(self):
        found = defaultdict(State)
        self._count_nodes(found)
        self._count_drivers_and_devices(found)
        self._count_wanted(found)
        self._count_pods(found)
        for one in self.broken:
            found[one].is_broken = True
        # their owners never delete these
        for one in self._bare_pods:
            found[one].wanted = 1
        for service in self.model.store.within(API_SERVICES):
            is_available = _has_condition(service, "Available")
            found["APIService", service["metadata"]["name"]] = State(1, int(is_available))
        # the deletion of a namespace includes its workloads, although they outlive their pods
        deleted = {one["metadata"]["name"] for one in self.model.store.within(NAMESPACES) if _is_deleted(one)}
        return {one: state for one, state in found.items() if one[1].rpartition("/")[0] not in deleted}

    def _count_nodes(self, found):
        for node in self.model.nodes.values():
            found["Node", node.name] = State(1, int(self.model.ready(node)))
            for pressure in self.model.node_object(node).get("status", {}).get("conditions", ()):
                found["", pressure["type"]].wanted += pressure["status"] == "True"

    def _count_drivers_and_devices(self, found):
        model, registered = self.model, defaultdict(set)
        for node in model.nodes.values():
            for device, amount in model.node_object(node).get("status", {}).get("allocatable", {}).items():
                if amount != "0":
                    registered[device].add(node.name)
        for csi_node in model.store.within(CSI_NODES):
            for driver in csi_node["spec"]["drivers"]:
                registered[driver["name"]].add(csi_node["metadata"]["name"])
        for resource_slice in model.store.within(RESOURCE_SLICES):
            registered[resource_slice["spec"]["driver"]].add(resource_slice["spec"]["nodeName"])
        for name, nodes in registered.items():
            self._drivers[name] |= nodes
        for name, nodes in self._drivers.items():
            found["", name] = State(len(nodes & model.nodes.keys()), len(registered[name] & model.nodes.keys()))

    def _count_wanted(self, found):
        store = self.model.store
        for collection in (DEPLOYMENTS, STATEFUL_SETS):
            for owner in store.within(collection):
                found[owner["kind"], _name(owner)].wanted = owner["spec"]["replicas"]
        for owner in store.within(DAEMON_SETS):
            nodes = self.model.nodes.keys() & self.daemon_nodes.get(_name(owner), self.model.nodes)
            found["DaemonSet", _name(owner)] = State(len(nodes), is_per_node=True)
        for job in store.within(JOBS):
            if _has_condition(job, "Failed"):
                found[self._workload_of(job)].failed.add(job["metadata"]["uid"])
        for name, results in self.job_results.items():
            found["CronJob", name].results = tuple(results)
        # nobody scales these, so they want as many pods as they had at first
        for owner in store.within(POD_SETS):
            one = subject("StrimziPodSet", _name(owner))
            if one not in self._operator_pods:
                self._operator_pods[one] = sum(self._workload_of(pod) == one for pod in store.within(PODS))
            found[one].wanted = self._operator_pods[one]

    def _count_pods(self, found):
        model = self.model
        for pod in model.store.within(PODS):
            metadata, status = pod["metadata"], pod["status"]
            # the others are mirror pods, or the run's own
            if "k8s-app" not in metadata["labels"] or _is_deleted(pod):
                continue
            state, node = found[self._workload_of(pod)], model.nodes.get(pod["spec"].get("nodeName"))
            if "ownerReferences" not in metadata and "restartPolicy" not in pod["spec"]:
                self._bare_pods.add(self._workload_of(pod))
            is_ready = bool(node and model.ready(node) and objects.is_ready(pod))
            state.ready += is_ready
            state.pods += 1
            state.new_pods += status["phase"] == "Pending" and metadata["creationTimestamp"] > timestamp(model, 600)
            if self._is_joining(pod):
                state.wanted -= 1
            elif status["phase"] == "Pending" and node and model.ready(node):
                state.starting += 1
                state.will_fail |= self.is_failing(pod)
            if metadata["labels"]["k8s-app"] in self.exiting_apps or _is_backing_off(pod):
                state.crash_looping.add(metadata["uid"])
                state.between_crashes += is_ready
            if status["phase"] == "Failed":
                failures = state.harmless_failures if metadata["uid"] in self.harmless_failures else state.failed
                failures.add(metadata["uid"])
            for container in status.get("containerStatuses", ()):
                restarts = container.get("restartCount", 0) - self.reboot_restarts[metadata["uid"]]
                state.restarts[metadata["uid"]] = max(restarts, 0)

    def _is_joining(self, pod):
        """Whether it is a DaemonSet's pod that has yet to start on a new machine. Nobody misses that one."""
        is_agent = any(owner["kind"] == "DaemonSet" for owner in pod["metadata"].get("ownerReferences", ()))
        return is_agent and pod["spec"]["nodeName"] not in self._first_nodes and pod["status"]["phase"] == "Pending"

    def _workload_of(self, obj):
        """The topmost owner of a pod or Job. The simulation links a ReplicaSet to its Deployment only by its name."""
        space = obj["metadata"]["namespace"]
        for owner in obj["metadata"].get("ownerReferences", ()):
            if owner["kind"] == "ReplicaSet":
                return "Deployment", f"{space}/{owner['name'].rpartition('-')[0]}"
            if owner["kind"] == "Job" and (job := self.model.store.find(JOBS, owner["name"], space)):
                return self._workload_of(job)
            return subject(owner["kind"], f"{space}/{owner['name']}")
        return subject(obj["kind"], _name(obj))


def _name(obj):
    return f"{obj['metadata']['namespace']}/{obj['metadata']['name']}"


def _is_deleted(obj):
    return "deletionTimestamp" in obj["metadata"]


def _is_backing_off(pod):
    states = (one["state"] for one in pod["status"].get("containerStatuses", ()))
    return any(one.get("waiting", {}).get("reason") == "CrashLoopBackOff" for one in states)


def _has_condition(obj, kind):
    return any(one["type"] == kind and one["status"] == "True" for one in obj["status"].get("conditions", ()))
