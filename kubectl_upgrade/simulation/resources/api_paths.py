"""The API paths that are simulated, and what a path names."""

from dataclasses import dataclass
from functools import lru_cache

from kubectl_upgrade.model.errors import NotFoundError
from kubectl_upgrade.simulation.faults import UnplannedError
from kubectl_upgrade.world import Json

NODES = "/api/v1/nodes"
NAMESPACES = "/api/v1/namespaces"
PODS = "/api/v1/pods"
CONFIG_MAPS = "/api/v1/configmaps"
DAEMON_SETS = "/apis/apps/v1/daemonsets"
DEPLOYMENTS = "/apis/apps/v1/deployments"
REPLICA_SETS = "/apis/apps/v1/replicasets"
STATEFUL_SETS = "/apis/apps/v1/statefulsets"
API_SERVICES = "/apis/apiregistration.k8s.io/v1/apiservices"
CSI_NODES = "/apis/storage.k8s.io/v1/csinodes"
RESOURCE_SLICES = "/apis/resource.k8s.io/v1/resourceslices"
RESOURCE_SLICES_BETA = [f"/apis/resource.k8s.io/{version}/resourceslices" for version in ("v1beta2", "v1beta1")]
# an example of a custom resource that owns pods
POD_SETS = "/apis/core.strimzi.io/v1beta2/strimzipodsets"
RUNNERS = "/apis/actions.github.com/v1alpha1/ephemeralrunners"
BUDGETS = "/apis/policy/v1/poddisruptionbudgets"
AUTOSCALERS = "/apis/autoscaling/v2/horizontalpodautoscalers"
CLAIMS = "/api/v1/persistentvolumeclaims"
VOLUMES = "/api/v1/persistentvolumes"
JOBS = "/apis/batch/v1/jobs"
MUTATING_WEBHOOKS = "/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations"
VALIDATING_WEBHOOKS = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations"
POLICY_BINDINGS = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings"
MUTATING_BINDINGS = "/apis/admissionregistration.k8s.io/v1/mutatingadmissionpolicybindings"
MUTATING_BINDINGS_BETA = "/apis/admissionregistration.k8s.io/v1beta1/mutatingadmissionpolicybindings"
QUOTAS = "/api/v1/resourcequotas"
LEASES = "/apis/coordination.k8s.io/v1/leases"
SIGNING_REQUESTS = "/apis/certificates.k8s.io/v1/certificatesigningrequests"
ENDPOINT_SLICES = "/apis/discovery.k8s.io/v1/endpointslices"
EVENTS = "/api/v1/events"
ACCESS_REVIEWS = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"
# the APIs that have MachineDeployments
MACHINE_APIS = ("cluster.k8s.io/v1alpha1", "cluster.x-k8s.io/v1beta1", "cluster.x-k8s.io/v1beta2")
MACHINE_KINDS = {
    "machinedeployments": "MachineDeployment",
    "machinesets": "MachineSet",
    "machines": "Machine",
    "machinepools": "MachinePool",
    "clusters": "Cluster",
}
# an example of what the controlPlaneRef of a Cluster names
CONTROL_PLANE_API = "controlplane.cluster.x-k8s.io/v1beta2"
CONTROL_PLANES = f"/apis/{CONTROL_PLANE_API}/externalcontrolplanes"

# collection over all namespaces → (kind, namespaced)
RESOURCES = {
    NODES: ("Node", False),
    NAMESPACES: ("Namespace", False),
    PODS: ("Pod", True),
    CONFIG_MAPS: ("ConfigMap", True),
    DAEMON_SETS: ("DaemonSet", True),
    DEPLOYMENTS: ("Deployment", True),
    REPLICA_SETS: ("ReplicaSet", True),
    STATEFUL_SETS: ("StatefulSet", True),
    API_SERVICES: ("APIService", False),
    CSI_NODES: ("CSINode", False),
    **dict.fromkeys((RESOURCE_SLICES, *RESOURCE_SLICES_BETA), ("ResourceSlice", False)),
    POD_SETS: ("StrimziPodSet", True),
    RUNNERS: ("EphemeralRunner", True),
    BUDGETS: ("PodDisruptionBudget", True),
    LEASES: ("Lease", True),
    SIGNING_REQUESTS: ("CertificateSigningRequest", False),
    AUTOSCALERS: ("HorizontalPodAutoscaler", True),
    CLAIMS: ("PersistentVolumeClaim", True),
    VOLUMES: ("PersistentVolume", False),
    JOBS: ("Job", True),
    MUTATING_WEBHOOKS: ("MutatingWebhookConfiguration", False),
    VALIDATING_WEBHOOKS: ("ValidatingWebhookConfiguration", False),
    POLICY_BINDINGS: ("ValidatingAdmissionPolicyBinding", False),
    MUTATING_BINDINGS: ("MutatingAdmissionPolicyBinding", False),
    MUTATING_BINDINGS_BETA: ("MutatingAdmissionPolicyBinding", False),
    QUOTAS: ("ResourceQuota", True),
    ENDPOINT_SLICES: ("EndpointSlice", True),
    EVENTS: ("Event", True),
    CONTROL_PLANES: ("ExternalControlPlane", True),
    **{f"/apis/{api}/{resource}": (kind, True) for api in MACHINE_APIS for resource, kind in MACHINE_KINDS.items()},
}
_SUBRESOURCES = {(PODS, "eviction")}


@dataclass(frozen=True, slots=True)
class Location:
    """What a path names: a collection, an object, or a subresource of an object."""

    collection: str
    """a key of RESOURCES"""
    namespace: str = ""
    name: str = ""
    subresource: str = ""

    @property
    def kind(self) -> str:
        return RESOURCES[self.collection][0]

    @property
    def api_version(self) -> str:
        words = self.collection.split("/")
        return words[2] if words[1] == "api" else f"{words[2]}/{words[3]}"

    def __str__(self) -> str:
        """The object's name in errors of the API server: `leases.coordination.k8s.io "upgrade-cp"`."""
        resource = self.collection.rpartition("/")[2]
        group = self.api_version.rpartition("/")[0]
        return f'{resource}{group and "." + group} "{self.name}"'


@lru_cache(maxsize=1024)
def locate(path: str) -> Location:
    """Parse `/api/v1/nodes/cp1`, `/apis/apps/v1/namespaces/kube-system/daemonsets`, …; UnplannedError for others."""
    words = path.removeprefix("/").split("/")
    head = 2 if words[0] == "api" else 3
    group, rest = "/" + "/".join(words[:head]), words[head:]
    namespace = ""
    if len(rest) > 2 and rest[0] == "namespaces":  # noqa: PLR2004 - namespaces/NS/RESOURCE
        namespace, rest = rest[1], rest[2:]
    collection, name, subresource = [*rest, "", "", ""][:3]
    location = Location(f"{group}/{collection}", namespace, name, subresource)
    if location.collection not in RESOURCES or len(rest) > 3 or (bool(rest) and "" in rest):  # noqa: PLR2004 - as above
        raise UnplannedError(f"no such path is modelled: {path}")
    if subresource and (location.collection, subresource) not in _SUBRESOURCES:
        raise UnplannedError(f"no such subresource is modelled: {path}")
    namespaced = RESOURCES[location.collection][1]
    if bool(namespace) > namespaced or (name and bool(namespace) != namespaced):
        raise UnplannedError(f"{location.kind} is {'' if namespaced else 'not '}in a namespace: {path}")
    return location


def discovery(path: str) -> Json:
    """The answer to `/apis/GROUP/VERSION`."""
    resources = [
        {"name": collection.rpartition("/")[2], "kind": kind, "namespaced": namespaced, "verbs": ["get", "list"]}
        for collection, (kind, namespaced) in RESOURCES.items()
        if collection.startswith(f"{path}/")
    ]
    if not resources:
        raise not_served(path)
    return {"kind": "APIResourceList", "groupVersion": path.removeprefix("/apis/"), "resources": resources}


def not_served(path: str) -> NotFoundError:
    """The error for a path of an API that is not enabled."""
    return NotFoundError(f"{path}: the server could not find the requested resource", status=404, reason="NotFound")
