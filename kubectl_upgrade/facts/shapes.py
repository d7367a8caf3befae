"""The fields of Nodes, pods and their owners that may be read from long lists: Cluster.list_mapped drops all others."""

from typing import Any, TypedDict


class _Owner(TypedDict, total=False):
    apiVersion: str
    kind: str
    name: str
    controller: bool


class _Metadata(TypedDict, total=False):
    name: str
    namespace: str
    uid: str
    generation: int
    labels: dict[str, str] | None
    annotations: dict[str, str] | None
    ownerReferences: list[_Owner] | None
    creationTimestamp: str | None
    deletionTimestamp: str
    deletionGracePeriodSeconds: int


class _Condition(TypedDict, total=False):
    type: str
    status: str


class _Address(TypedDict, total=False):
    type: str
    address: str


class _NodeInfo(TypedDict, total=False):
    kubeletVersion: str
    bootID: str
    containerRuntimeVersion: str
    kernelVersion: str
    architecture: str


class _Taint(TypedDict, total=False):
    key: str
    value: str
    effect: str


class _NodeSpec(TypedDict, total=False):
    taints: list[_Taint] | None
    unschedulable: bool
    providerID: str


class _NodeStatus(TypedDict, total=False):
    addresses: list[_Address] | None
    conditions: list[_Condition] | None
    nodeInfo: _NodeInfo


class NodeShape(TypedDict, total=False):
    """The fields of a Node."""

    metadata: _Metadata
    spec: _NodeSpec
    status: _NodeStatus


class _Volume(TypedDict, total=False):
    name: str
    emptyDir: dict[str, Any] | None
    ephemeral: dict[str, Any] | None
    hostPath: dict[str, Any] | None
    persistentVolumeClaim: dict[str, Any] | None


class _Toleration(_Taint, total=False):
    operator: str


class _Affinity(TypedDict, total=False):
    nodeAffinity: dict[str, Any] | None
    podAffinity: dict[str, Any] | None


class _Probe(TypedDict, total=False):
    initialDelaySeconds: int
    periodSeconds: int
    failureThreshold: int


class _Probes(TypedDict, total=False):
    startupProbe: _Probe | None
    readinessProbe: _Probe | None
    livenessProbe: _Probe | None


class _Mount(TypedDict, total=False):
    name: str
    mountPath: str
    readOnly: bool


class _Image(TypedDict, total=False):
    image: str


class _PulledContainer(_Image, total=False):
    imagePullPolicy: str


class _MovingContainer(_Probes, _PulledContainer, total=False):
    name: str
    volumeMounts: list[_Mount] | None


class _ReplicaSpec(TypedDict, total=False):
    nodeName: str
    restartPolicy: str


class _ScheduledSpec(_ReplicaSpec, total=False):
    priorityClassName: str
    nodeSelector: dict[str, str] | None
    affinity: _Affinity | None
    tolerations: list[_Toleration] | None
    volumes: list[_Volume] | None


class _PodSpec(_ScheduledSpec, total=False):
    containers: list[_MovingContainer] | None
    initContainers: list[_Probes] | None
    terminationGracePeriodSeconds: int


class _PodCondition(_Condition, total=False):
    lastTransitionTime: str | None


class _PodStatus(TypedDict, total=False):
    phase: str
    startTime: str | None
    conditions: list[_PodCondition] | None


class _RunningImage(TypedDict, total=False):
    name: str
    imageID: str


class _MovingPodStatus(_PodStatus, total=False):
    containerStatuses: list[_RunningImage] | None


_SpecFields = TypedDict("_SpecFields", {"f:nodeName": dict[str, Any]}, total=False)
_Fields = TypedDict("_Fields", {"f:spec": _SpecFields}, total=False)


class _PodManager(TypedDict, total=False):
    manager: str
    fieldsV1: _Fields | None


class _PodMetadata(_Metadata, total=False):
    managedFields: list[_PodManager] | None


class PodShape(TypedDict, total=False):
    """The fields of a pod."""

    metadata: _PodMetadata
    spec: _PodSpec
    status: _MovingPodStatus


class _VolumeSpec(_Affinity, total=False):
    claimRef: dict[str, Any] | None
    persistentVolumeReclaimPolicy: str
    hostPath: dict[str, Any] | None
    local: dict[str, Any] | None


class VolumeShape(TypedDict, total=False):
    """The fields of a PersistentVolume that tie the pods of its claim to nodes."""

    metadata: _Metadata
    spec: _VolumeSpec
    status: _PodStatus


class _Cause(_PodCondition, total=False):
    reason: str
    message: str


class _NodeHealth(TypedDict, total=False):
    allocatable: dict[str, str] | None
    conditions: list[_Cause] | None
    nodeInfo: _NodeInfo


class NodeHealthShape(TypedDict, total=False):
    """The fields of a Node that the health gate reads."""

    metadata: _Metadata
    spec: _NodeSpec
    status: _NodeHealth


class _Period(TypedDict, total=False):
    startedAt: str | None
    finishedAt: str | None
    exitCode: int


class _State(TypedDict, total=False):
    waiting: _Cause
    running: _Period
    terminated: _Period


class _Container(TypedDict, total=False):
    restartCount: int
    state: _State
    lastState: _State


class _ReplicaStatus(TypedDict, total=False):
    phase: str
    reason: str
    nominatedNodeName: str
    startTime: str | None
    conditions: list[_Cause] | None
    initContainerStatuses: list[_Container] | None
    containerStatuses: list[_Container] | None


class ReplicaShape(TypedDict, total=False):
    """The fields of a pod that the health gate reads."""

    metadata: _Metadata
    spec: _ReplicaSpec
    status: _ReplicaStatus


class _SnapshotPodSpec(_ReplicaSpec, total=False):
    containers: list[_Probes] | None
    initContainers: list[_Probes] | None


class SnapshotPodShape(TypedDict, total=False):
    """The fields of a pod that the result of a run depends on."""

    metadata: _Metadata
    spec: _SnapshotPodSpec
    status: _ReplicaStatus


class _KeptContainer(_MovingContainer, total=False):
    restartPolicy: str
    resources: dict[str, Any] | None
    securityContext: dict[str, Any] | None


class _KeptPodSpec(_ScheduledSpec, total=False):
    hostUsers: bool | None
    runtimeClassName: str | None
    securityContext: dict[str, Any] | None
    containers: list[_KeptContainer]
    initContainers: list[_KeptContainer] | None


class _NamedStatus(TypedDict, total=False):
    name: str
    restartCount: int
    state: _State


class _KeptPodStatus(_PodStatus, total=False):
    qosClass: str
    initContainerStatuses: list[_NamedStatus] | None
    containerStatuses: list[_NamedStatus] | None


class KeptPodShape(TypedDict, total=False):
    """The fields of a pod that decide whether it survives a new kubelet."""

    metadata: _Metadata
    spec: _KeptPodSpec
    status: _KeptPodStatus


class _OwnerSpec(TypedDict, total=False):
    selector: dict[str, Any] | None
    replicas: int
    ordinals: dict[str, Any] | None
    strategy: dict[str, Any] | None
    updateStrategy: dict[str, Any] | None


class _OwnerStatus(TypedDict, total=False):
    desiredNumberScheduled: int
    currentNumberScheduled: int
    updatedNumberScheduled: int
    currentRevision: str
    updateRevision: str
    conditions: list[_Cause] | None


class OwnerShape(TypedDict, total=False):
    """The fields of a Deployment, ReplicaSet, StatefulSet or DaemonSet."""

    metadata: _Metadata
    spec: _OwnerSpec
    status: _OwnerStatus


class _JobSpec(TypedDict, total=False):
    activeDeadlineSeconds: int
    backoffLimit: int
    backoffLimitPerIndex: int
    podFailurePolicy: dict[str, Any] | None
    podReplacementPolicy: str
    parallelism: int
    suspend: bool
    managedBy: str


class _JobStatus(TypedDict, total=False):
    active: int
    succeeded: int
    failed: int
    terminating: int
    startTime: str | None
    completionTime: str | None
    uncountedTerminatedPods: dict[str, Any] | None
    conditions: list[_Condition] | None


class JobShape(TypedDict, total=False):
    """The fields of a Job that decide how many evictions it survives, how long it may run, and how it has ended."""

    metadata: _Metadata
    spec: _JobSpec
    status: _JobStatus


class _LeaseSpec(TypedDict, total=False):
    leaseDurationSeconds: int | None
    renewTime: str | None


class LeaseShape(TypedDict, total=False):
    """The fields of a Node's Lease that say when its kubelet has last reported."""

    metadata: _Metadata
    spec: _LeaseSpec


class _RunnerStatus(TypedDict, total=False):
    jobId: str
    jobRequestId: int


class RunnerShape(TypedDict, total=False):
    """The fields of an EphemeralRunner that say whether it has a job."""

    metadata: _Metadata
    status: _RunnerStatus


class _Containers(TypedDict, total=False):
    containers: list[_Image] | None


class _Template(TypedDict, total=False):
    spec: _Containers


class _TemplateSpec(TypedDict, total=False):
    replicas: int
    template: _Template


class TemplateShape(TypedDict, total=False):
    """The images in the pod template of a ReplicaSet or DaemonSet."""

    metadata: _Metadata
    spec: _TemplateSpec


class _ManagedFields(TypedDict, total=False):
    manager: str
    apiVersion: str
    time: str | None


class _ManagedMetadata(TypedDict, total=False):
    name: str
    namespace: str
    managedFields: list[_ManagedFields] | None


class ManagedShape(TypedDict, total=False):
    """Who wrote an object, when, and through which API version."""

    metadata: _ManagedMetadata


class _PulledContainers(TypedDict, total=False):
    nodeName: str
    containers: list[_PulledContainer] | None
    initContainers: list[_PulledContainer] | None


class PodImagesShape(TypedDict, total=False):
    """The images of a pod."""

    metadata: _Metadata
    spec: _PulledContainers
    status: _PodStatus


class _NodeImages(TypedDict, total=False):
    images: list[dict[str, Any]] | None


class NodeImagesShape(TypedDict, total=False):
    """The images that a Node lists."""

    metadata: _Metadata
    status: _NodeImages
