"""Names of the labels, annotations, Leases and directories that the tool uses."""

# NodeRestriction admission lets no kubelet set labels under node-restriction.kubernetes.io: only an operator can mark a
# node
RUN_LABEL = "upgrade-cp.node-restriction.kubernetes.io/run"
# value: run id. Set by the same patch that cordons the node, so that every cordon of this tool names its run
CORDON_ANNOTATION = "upgrade-cp.node-restriction.kubernetes.io/cordoned-by"
# value: run id and epoch. Set when another client takes over a run. It changes the Node, so that patches which the old
# client has prepared fail with a conflict
EPOCH_ANNOTATION = "upgrade-cp.node-restriction.kubernetes.io/taken-over"
# on the ConfigMap kubeadm-config; value: run id, the minor that control planes emulate, and since when
EMULATION_ANNOTATION = "upgrade-cp/emulated-version"
# value: run id. Set by the patch that changes the version of a MachineDeployment or a topology. It is a label, because
# operating-system-manager recreates its bootstrap Secrets whenever an annotation of a MachineDeployment changes
ROLLOUT_LABEL = "upgrade-cp.node-restriction.kubernetes.io/rolled-out-by"
# on a Node until the run has finished it: what it ran and offered before the run changed it
RECORD_ANNOTATION = "upgrade-cp/health-record"
# The cordon, and the taints of autoscalers that want to remove a drained node. They say nothing about its health.
HARMLESS_TAINTS = ("node.kubernetes.io/unschedulable", "ToBeDeletedByClusterAutoscaler", "karpenter.sh/disrupted")
# on the pod template of a Deployment: adding or removing it starts the rolling restart of `plan --surge`
SURGE_ANNOTATION = "upgrade-cp/restarted"
# labels with which KubeOne marks a node during an upgrade: one is in its proposal, one in its code
KUBEONE_LABELS = ("kubeone.io/upgrade-in-process", "kubeone.io/upgrade-in-progress")
# The default would be the User-Agent. Flux reverts the fields of all managers whose names start with `kubectl`.
FIELD_MANAGER = "upgrade-cp"

# a run ID as users type it: its first eight digits, or all of them
TYPED_RUN_ID = "[0-9a-f]{8}|[0-9a-f]{32}"
# run id under which nodes are prepared before an upgrade. Its fence blocks no other run (node/helper.sh)
PREPARE_RUN_ID = "0" * 32
# the ID of a repair ends with this. Its fence suspends that of any other kind of run (node/helper.sh)
REPAIR_RUN_SUFFIX = b"repair".hex()
# what any message suggests for a control plane that is down
PLAN_REPAIR = "kubectl upgrade-cp plan --repair -o FILE"
RUNS_OUTPUT = "kubectl upgrade-cp runs output"

# `kind` of the file that `plan -f` takes
POLICY_KIND = "UpgradePolicy"
# Each kind of file has its own format version.
POLICY_API_VERSION = REPAIR_API_VERSION = "upgrade-cp/v1"

# its uid identifies the cluster
NAMESPACE = "/api/v1/namespaces/kube-system"

LOCK_NAME = "upgrade-cp"
LOCK_COLLECTION = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases"
LOCK_PATH = f"{LOCK_COLLECTION}/{LOCK_NAME}"

# Lease that is written continuously while a plan runs, to measure the availability of the API
PROBE_NAME = "upgrade-cp-probe"
PROBE_PATH = f"{LOCK_COLLECTION}/{PROBE_NAME}"

# Lease that has the health baseline while a plan runs, for a client that takes the run over
BASELINE_NAME = "upgrade-cp-baseline"
BASELINE_PATH = f"{LOCK_COLLECTION}/{BASELINE_NAME}"

# Lease that keeps the results of campaigns after their runs have ended
RESULTS_NAME = "upgrade-cp-last"
RESULTS_PATH = f"{LOCK_COLLECTION}/{RESULTS_NAME}"

# on a test pod; value: the short run ID
TEST_POD_LABEL = "upgrade-cp/test-pod"
# cli/rbac.yaml creates this namespace. Without it, test pods run in kube-system
TEST_POD_NAMESPACE = "upgrade-cp-test-pods"
TEST_POD_NAMESPACES = (TEST_POD_NAMESPACE, "kube-system")

# environment variables that a hook gets
HOOK_VARIABLES = tuple(
    f"UPGRADE_CP_{name}"
    for name in ("MOMENT", "NODE", "ADDRESS", "POOL", "RUN", "PLAN", "HOP_FROM", "HOP_TO", "CONTEXT")
) + tuple(f"UPGRADE_CP_{name}" for name in ("FILE", "RESULT", "EXIT_CODE", "SUMMARY"))
# the only hook that is not a step of a plan
AFTER_APPLY = "after-apply"

# where kubeadm writes static pod manifests; kubelets may be configured to read another directory
MANIFESTS_FOLDER = "/etc/kubernetes/manifests"
CONTROL_PLANE_COMPONENTS = ("kube-apiserver", "kube-controller-manager", "kube-scheduler")
# the packages that every upgrade installs at its target version
KUBERNETES_PACKAGES = ("kubeadm", "kubelet", "kubectl")

# where the projects publish their releases
OFFICIAL_PACKAGES_URL = "https://pkgs.k8s.io/core:/stable:/v{minor}"
OFFICIAL_BINARIES_URL = "https://dl.k8s.io/release/v{version}/bin/linux/{arch}"
OFFICIAL_CONTAINERD_URL = (
    "https://github.com/containerd/containerd/releases/download/v{version}/containerd-{version}-linux-{arch}.tar.gz"
)
# Not a check: a waiver with this name allows upgrading kubelets to a new minor version without draining their nodes.
DRAIN = "drain"

# a namespace, or `namespace/name`
WORKLOAD_NAME = r"[A-Za-z0-9][A-Za-z0-9_.:-]{0,252}(/[A-Za-z0-9][A-Za-z0-9_.:-]{0,252})?"
