# API permissions that `kubectl upgrade-cp` needs, for a user or group that is not cluster-admin. They limit mistakes, not
# attackers: ssh and sudo still make this user root on the nodes.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: upgrade-cp}
rules:
- {apiGroups: [""], resources: [nodes], verbs: [get, list, patch]}
- {apiGroups: [""], resources: [pods], verbs: [list]}
- {apiGroups: [""], resources: [pods/eviction], verbs: [create]}
# to name add-ons that must support the new version and are not upgraded: network, storage, cloud controller
- {apiGroups: [apps], resources: [daemonsets], verbs: [list]}
# for the health gate, which skips what it may not list. Controllers tell a scale-down from pods that cannot be created,
# and how long a pod may take to start
- {apiGroups: [apps], resources: [deployments, replicasets, statefulsets], verbs: [list]}
- {apiGroups: [apiregistration.k8s.io], resources: [apiservices], verbs: [list]}
- {apiGroups: [storage.k8s.io], resources: [csinodes], verbs: [list]}
# to know which volumes are on one node; without this, claims cannot be checked for data that a drain or rollout loses
- {apiGroups: [""], resources: [persistentvolumes], verbs: [list]}
# a drain waits for the pods of Jobs that have no retry left; without this, it waits for those of all Jobs
- {apiGroups: [batch], resources: [jobs], verbs: [list]}
# a drain waits for GitHub runners that have a job; without this, it evicts them. Older releases of Actions Runner
# Controller keep a runner's credentials in this resource (status.runnerJITConfig)
- {apiGroups: [actions.github.com], resources: [ephemeralrunners], verbs: [list]}
# to check what could block a drain, and which webhooks and policies could refuse kubeadm's changes
- {apiGroups: [policy], resources: [poddisruptionbudgets], verbs: [list]}
- apiGroups: [admissionregistration.k8s.io]
  resources:
  - mutatingwebhookconfigurations
  - validatingwebhookconfigurations
  - validatingadmissionpolicybindings
  - mutatingadmissionpolicybindings
  verbs: [list]
# which pods serve a required webhook
- {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list]}
# kube-system identifies the cluster; the labels of other namespaces decide which webhooks apply to their pods
- {apiGroups: [""], resources: [namespaces], verbs: [get]}
# to name the clients that wrote objects through a beta API that the target removes; only used while that API is served.
# The health gate also finds a node's DRA drivers in its ResourceSlices
- {apiGroups: [flowcontrol.apiserver.k8s.io], resources: [flowschemas, prioritylevelconfigurations], verbs: [list]}
- {apiGroups: [networking.k8s.io], resources: [servicecidrs, ipaddresses], verbs: [list]}
- {apiGroups: [storage.k8s.io], resources: [volumeattributesclasses], verbs: [list]}
- {apiGroups: [resource.k8s.io], resources: [deviceclasses, resourceclaims, resourceclaimtemplates, resourceslices], verbs: [list]}
# only used if kubelets request serving certificates (serverTLSBootstrap)
- {apiGroups: [certificates.k8s.io], resources: [certificatesigningrequests], verbs: [list]}
# only where Cluster API (cluster.x-k8s.io) or machine-controller (cluster.k8s.io) replaces workers of this cluster: which
# nodes are theirs, their new version, and why a rollout stands still
- {apiGroups: [cluster.x-k8s.io, cluster.k8s.io], resources: [machinedeployments], verbs: [get, list, patch]}
- {apiGroups: [cluster.x-k8s.io, cluster.k8s.io], resources: [machinesets, machines], verbs: [list]}
- {apiGroups: [cluster.x-k8s.io], resources: [clusters], verbs: [get, list, patch]}
- {apiGroups: [cluster.x-k8s.io], resources: [machinepools], verbs: [list]}
# why a pod does not start, or a Machine is not created
- {apiGroups: [""], resources: [events], verbs: [list]}
# everybody has this by default: it tells a refusal from an API server that is still starting
- {nonResourceURLs: [/readyz], verbs: [get]}
# everybody has this by default: `apply` first checks that it has all permissions that its plan needs
- {apiGroups: [authorization.k8s.io], resources: [selfsubjectaccessreviews], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: upgrade-cp, namespace: kube-system}
rules:
- {apiGroups: [""], resources: [configmaps], resourceNames: [kubeadm-config, kubelet-config, kube-proxy, coredns, kube-root-ca.crt], verbs: [get]}
# only for plans that edit kubeadm-config: replace-flags and emulate-version
- {apiGroups: [""], resources: [configmaps], resourceNames: [kubeadm-config], verbs: [patch]}
# only for plans that drop a removed feature gate from these
- {apiGroups: [""], resources: [configmaps], resourceNames: [kubelet-config, kube-proxy], verbs: [patch]}
- {apiGroups: [apps], resources: [daemonsets], resourceNames: [kube-proxy], verbs: [get]}
- {apiGroups: [apps], resources: [deployments], resourceNames: [coredns], verbs: [get]}
- {apiGroups: [""], resources: [resourcequotas], verbs: [list]}
- {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create]}
- {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [upgrade-cp, upgrade-cp-probe, upgrade-cp-baseline], verbs: [get, patch, delete]}
# only for --campaign: the results of finished runs
- {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [upgrade-cp-last], verbs: [get, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: upgrade-cp}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: upgrade-cp}
subjects:
- {apiGroup: rbac.authorization.k8s.io, kind: User, name: upgrade-cp}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: upgrade-cp, namespace: kube-system}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: upgrade-cp}
subjects:
- {apiGroup: rbac.authorization.k8s.io, kind: User, name: upgrade-cp}
---
# At its end, a run reads the heartbeats of the kubelets. Without this, it relies on the Nodes' Ready conditions.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: upgrade-cp, namespace: kube-node-lease}
rules:
- {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: upgrade-cp, namespace: kube-node-lease}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: upgrade-cp}
subjects:
- {apiGroup: rbac.authorization.k8s.io, kind: User, name: upgrade-cp}
---
# For the test pod. Whoever may create pods in kube-system is root on every node, so these pods get a namespace that only
# admits unprivileged ones. Do not put Secrets or privileged ServiceAccounts into it.
apiVersion: v1
kind: Namespace
metadata:
  name: upgrade-cp-test-pods
  labels: {pod-security.kubernetes.io/enforce: restricted}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: upgrade-cp, namespace: upgrade-cp-test-pods}
rules:
- {apiGroups: [""], resources: [pods], verbs: [create, get, delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: upgrade-cp, namespace: upgrade-cp-test-pods}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: upgrade-cp}
subjects:
- {apiGroup: rbac.authorization.k8s.io, kind: User, name: upgrade-cp}
---
# Only for `plan --surge`, and bound to nobody: whoever may patch a Deployment can run any image with its ServiceAccount.
#   kubectl create clusterrolebinding upgrade-cp-surge --clusterrole upgrade-cp-surge --user upgrade-cp
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: upgrade-cp-surge}
rules:
- {apiGroups: [apps], resources: [deployments], verbs: [get, list, patch]}
- {apiGroups: [autoscaling], resources: [horizontalpodautoscalers], verbs: [list]}
- {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [list]}
