"""Simulates what moves pods: their controllers, evictions, and the scheduler."""

from kubectl_upgrade.model.errors import ApiError, ConflictError
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.simulation import identity
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.controllers import jobs_and_stateful_sets
from kubectl_upgrade.simulation.controllers.sandboxes import in_sandbox
from kubectl_upgrade.simulation.controllers.status import disruptions_allowed
from kubectl_upgrade.simulation.faults import UnplannedError
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import (
    BUDGETS,
    DAEMON_SETS,
    JOBS,
    PODS,
    REPLICA_SETS,
    STATEFUL_SETS,
    VOLUMES,
    Location,
)
from kubectl_upgrade.simulation.resources.selectors import matches_labels
from kubectl_upgrade.world import Json

# seconds; the lab drained a node in 0 to 12
ENDS_AFTER = 2.0
READY_AFTER = 4.0
# Kubernetes' default; most pods end sooner
DEFAULT_GRACE = 30
_CONTROLLERS = {"ReplicaSet": REPLICA_SETS, "DaemonSet": DAEMON_SETS, "StatefulSet": STATEFUL_SETS, "Job": JOBS}


class Workloads:
    """The controllers of a cluster: those of workloads, the scheduler, the eviction API."""

    def __init__(self, cluster: ModelCluster) -> None:
        self._cluster = cluster
        self.crashing: dict[str, Version] = {}
        """label `k8s-app` → the first kubelet version on which its pods crash"""
        self.has_scheduler = True
        """otherwise new pods stay Pending without a condition"""
        self._pending: dict[str, Json] = {}
        self._made = 0
        self._names: list[str] = []
        self._turn = 0

    def start(
        self, owner: Json, node: str = "", *, name: str = "", anywhere: bool = False, at_once: bool = False
    ) -> Json:
        """Create a pod from a workload's template. The scheduler chooses its node unless `node` is given.

        `anywhere`: it tolerates the control planes' taint. `at_once`: it is Ready immediately.
        """
        self._made += 1
        suffix = identity.digest(self._cluster.seed, "pod", self._made)[:5]
        template, metadata = owner["spec"]["template"], owner["metadata"]
        obj = objects.pod(
            name or f"{metadata['name']}-{suffix}{self._made:x}",
            metadata["namespace"],
            template["spec"]["containers"][0]["image"],
            labels=template["metadata"]["labels"],
            owner=owner,
            node=node,
            anywhere=anywhere,
        )
        if annotations := template["metadata"].get("annotations"):
            obj["metadata"]["annotations"] = dict(annotations)
        obj["metadata"]["creationTimestamp"] = self._cluster.timestamp(self._cluster.now)
        _inherit(obj["spec"], template)
        self._cluster.store.add(PODS, obj)
        if not node:
            self._schedule(obj, at_once=at_once)
        elif at_once:
            objects.set_running(obj, running=True)
        else:
            self._cluster.later(READY_AFTER, lambda: self.run_pod(obj))
        return obj

    def evict(self, at: Location, body: Json, *, dry_run: bool = False) -> Json:
        """Evict a pod (POST …/pods/NAME/eviction); ApiError 429 when a PodDisruptionBudget does not allow it."""
        store = self._cluster.store
        obj = store.get(Location(at.collection, at.namespace, at.name))
        if body.get("kind") != "Eviction" or body.get("apiVersion") != "policy/v1":
            raise UnplannedError(f"an eviction of {at} without an Eviction for a body: {body}")
        wanted = body.get("deleteOptions", {}).get("preconditions", {}).get("uid", obj["metadata"]["uid"])
        if wanted != obj["metadata"]["uid"]:
            raise ConflictError(f"{at}: its uid is no longer {wanted}", status=409, reason="Conflict")
        if "deletionTimestamp" not in obj["metadata"]:
            self._require_budget(obj)
            if not dry_run:
                self.end(obj)
        return {"apiVersion": "v1", "kind": "Status", "metadata": {}, "status": "Success"}

    def end(self, obj: Json) -> None:
        """Delete a pod. It terminates at the end of its grace period. Its ReplicaSet starts another pod now."""
        if "deletionTimestamp" in obj["metadata"]:
            return
        store = self._cluster.store
        own = obj["spec"].get("terminationGracePeriodSeconds")
        obj["metadata"]["deletionTimestamp"] = self._cluster.timestamp(self._cluster.now + (own or DEFAULT_GRACE))
        obj["metadata"]["deletionGracePeriodSeconds"] = own or DEFAULT_GRACE
        store.touch(obj)
        self._pending.pop(obj["metadata"]["uid"], None)
        self._cluster.later(own or ENDS_AFTER, lambda: self._remove(obj))
        owner = self.controller(obj)
        if owner is not None and owner["kind"] == "ReplicaSet":
            self.start(owner, anywhere="tolerations" in obj["spec"])
        elif owner is not None and owner["kind"] == "Job":
            jobs_and_stateful_sets.fail_job_pod(self._cluster, owner)

    def forget(self, obj: Json) -> None:
        """Delete a pod whose machine is gone, without a grace period. Its ReplicaSet or StatefulSet replaces it."""
        store, metadata = self._cluster.store, obj["metadata"]
        store.delete(Location(PODS, metadata["namespace"], metadata["name"]), metadata["uid"])
        owner = self.controller(obj)
        if owner is not None and owner["kind"] == "ReplicaSet" and "deletionTimestamp" not in metadata:
            self.start(owner, anywhere="tolerations" in obj["spec"])
        elif owner is not None and owner["kind"] == "StatefulSet":
            jobs_and_stateful_sets.sync_stateful_set(self._cluster, owner)

    def _require_budget(self, obj: Json) -> None:
        """Raise the Eviction API's error unless the pod's PodDisruptionBudget allows an eviction."""
        budgets = [
            budget
            for budget in self._cluster.store.within(BUDGETS, obj["metadata"]["namespace"])
            if matches_labels(obj, budget["spec"]["selector"]["matchLabels"])
        ]
        if len(budgets) > 1:
            raise ApiError(
                "This pod has more than one PodDisruptionBudget, which the eviction subresource does not support.",
                status=500,
                reason="InternalError",
            )
        for budget in budgets:
            if disruptions_allowed(self._cluster, budget) < 1:
                raise ApiError(
                    "Cannot evict pod as it would violate the pod's disruption budget.",
                    status=429,
                    reason="TooManyRequests",
                )

    def _remove(self, obj: Json) -> None:
        metadata = obj["metadata"]
        if not self._cluster.store.holds(PODS, obj):
            return
        if metadata.get("finalizers") or not self._can_end(obj):
            self._cluster.later(ENDS_AFTER, lambda: self._remove(obj))
            return
        self._cluster.store.delete(Location(PODS, metadata["namespace"], metadata["name"]), metadata["uid"])
        owner = self.controller(obj)
        if owner is not None and owner["kind"] == "DaemonSet":
            self.start(owner, obj["spec"]["nodeName"])
        elif owner is not None and owner["kind"] == "StatefulSet":
            jobs_and_stateful_sets.sync_stateful_set(self._cluster, owner)
        elif "kubernetes.io/config.mirror" in metadata.get("annotations", {}):
            node = self._cluster.nodes[obj["spec"]["nodeName"]]
            self._cluster.show_static_pod(node, metadata["labels"]["component"])

    def _can_end(self, obj: Json) -> bool:
        """Whether a deleted pod can end. Its kubelet has to confirm that, except for a mirror pod."""
        node = self._cluster.nodes.get(obj["spec"].get("nodeName", ""))
        mirror = "kubernetes.io/config.mirror" in obj["metadata"].get("annotations", {})
        return node is None or mirror or (node.up and node.kubelet.active)

    def controller(self, obj: Json) -> Json | None:
        """The pod's controller. None for a custom resource, whose operator is not simulated."""
        for reference in obj["metadata"].get("ownerReferences", []):
            if collection := _CONTROLLERS.get(reference["kind"]):
                return self._cluster.store.find(collection, reference["name"], obj["metadata"]["namespace"])
        return None

    # the scheduler

    def cordon_changed(self, node: str) -> None:
        """Update the taint of a node that was cordoned or uncordoned, and schedule pods that wait for a node."""
        obj = self._cluster.node_object(self._cluster.nodes[node])
        spec = obj["spec"]
        taints = [taint for taint in spec.get("taints", []) if taint["key"] != objects.UNSCHEDULABLE_TAINT["key"]]
        spec["taints"] = [*taints, dict(objects.UNSCHEDULABLE_TAINT)] if spec.get("unschedulable") else taints
        self._cluster.store.touch(obj)
        self.schedule_pending()

    def schedule_pending(self) -> None:
        """Try again to place the pods that wait for a node."""
        waiting, self._pending = self._pending, {}
        for pod in waiting.values():
            self._schedule(pod)

    def _schedule(self, obj: Json, *, at_once: bool = False) -> None:
        if not self.has_scheduler:
            self._pending[obj["metadata"]["uid"]] = obj
            obj["status"] = {"phase": "Pending"}
            return
        pinned = obj["spec"].get("nodeSelector", {}).get("kubernetes.io/hostname") or self._node_of_volume(obj)
        anywhere = "tolerations" in obj["spec"]
        if pinned is None:
            node = self._place(anywhere)
        elif self._accepts(pinned, anywhere=anywhere):
            node = pinned
        else:
            node = ""
        if not node:
            self._pending[obj["metadata"]["uid"]] = obj
            objects.set_unschedulable(obj)
            return
        self._cluster.store.bind(obj, node)
        objects.set_running(obj, running=False)
        if at_once:
            objects.set_running(obj, running=True)
        else:
            self._cluster.later(READY_AFTER, lambda: self.run_pod(obj))

    def _node_of_volume(self, pod: Json) -> str | None:
        """The node that one of the pod's PersistentVolumes requires, or None. Only one hostname is simulated."""
        sources = (source.get("persistentVolumeClaim") for source in pod["spec"].get("volumes", ()))
        claims = {(pod["metadata"]["namespace"], source["claimName"]) for source in sources if source}
        if not claims:
            return None
        for spec in (volume["spec"] for volume in self._cluster.store.within(VOLUMES)):
            if "nodeAffinity" in spec and (spec["claimRef"]["namespace"], spec["claimRef"]["name"]) in claims:
                (term,) = spec["nodeAffinity"]["required"]["nodeSelectorTerms"]
                if term["matchExpressions"][0]["key"] == "kubernetes.io/hostname":
                    return str(term["matchExpressions"][0]["values"][0])
        return None

    def _place(self, anywhere: bool) -> str:  # noqa: FBT001 - a pod either may go to a control plane or not
        """The next node, in turn, that accepts the pod; empty without one."""
        nodes = self._cluster.nodes
        # nodes join at the end, so this notices every change
        if len(self._names) != len(nodes) or self._names[-1] != next(reversed(nodes)):
            self._names = list(nodes)
        for _ in nodes:
            self._turn = (self._turn + 1) % len(nodes)
            if self._accepts(self._names[self._turn], anywhere=anywhere):
                return self._names[self._turn]
        return ""

    def _accepts(self, name: str, *, anywhere: bool) -> bool:
        node = self._cluster.nodes.get(name)
        if node is None or self._cluster.node_object(node)["spec"].get("unschedulable"):
            return False
        is_reserved = node.control_plane and bool(self._cluster.node_object(node)["spec"].get("taints"))
        return self._cluster.ready(node) and (anywhere or not is_reserved)

    def run_pod(self, obj: Json) -> None:
        """Start the containers of a scheduled pod."""
        in_sandbox(self._cluster, obj, lambda: self._start_containers(obj))

    def _start_containers(self, obj: Json) -> None:
        node = self._cluster.nodes[obj["spec"]["nodeName"]]
        since = self.crashing.get(obj["metadata"]["labels"].get("k8s-app", ""))
        if since is not None and node.kubelet.version >= since:
            objects.set_crash_looping(obj)
        else:
            objects.set_running(obj, running=True)
        self._cluster.store.touch(obj)
        if (owner := self.controller(obj)) and owner["kind"] == "StatefulSet":
            jobs_and_stateful_sets.sync_stateful_set(self._cluster, owner)

    # ReplicaSets

    def replica_set(self, deployment: Json) -> Json:
        """Return the ReplicaSet for a Deployment's current template, and create it if it is missing."""
        metadata, spec = deployment["metadata"], deployment["spec"]
        image = spec["template"]["spec"]["containers"][0]["image"]
        revision = identity.digest(*objects.revision(spec["template"]))[:9]
        name = f"{metadata['name']}-{revision}"
        existing = self._cluster.store.find(REPLICA_SETS, name, metadata["namespace"])
        labels = {**spec["template"]["metadata"]["labels"], "pod-template-hash": revision}
        if existing:
            return existing
        made = objects.workload(
            "ReplicaSet", name, metadata["namespace"], image, labels=labels, replicas=spec["replicas"]
        )
        _inherit(made["spec"]["template"]["spec"], spec["template"])
        if annotations := spec["template"]["metadata"].get("annotations"):
            made["spec"]["template"]["metadata"]["annotations"] = dict(annotations)
        return self._cluster.store.add(REPLICA_SETS, made)


def _inherit(spec: Json, template: Json) -> None:
    """Copy the fields of a template's spec that the simulation acts on, apart from the image."""
    keys = ("restartPolicy", "nodeSelector", "hostNetwork", "volumes")
    spec |= {key: template["spec"][key] for key in keys if key in template["spec"]}
    if mounts := template["spec"]["containers"][0].get("volumeMounts"):
        spec["containers"][0]["volumeMounts"] = mounts
