# Rules for upgrades to v1.30. A minor is known to upgrade-cp when it has such a file.
minor: "1.30"
cgroupV1: supported
endOfLife: {date: "2025-07-15", source: "https://github.com/kubernetes/website/blob/main/data/releases/eol.yaml"}

undrained:
  hazards:
  - pods: restarted-container-with-devices
    first: 1.30.0
    what: a restarted kubelet can fail a running pod whose container has a device and has restarted before
    fix: recreate these pods, or upgrade to v1.34.7, v1.35.4, v1.36.0 or later
    source: https://github.com/kubernetes/kubernetes/pull/135485

images:
- first: 1.30.0
  last: 1.30.4
  etcd: 3.5.12-0
  coredns: v1.11.1
  pause: "3.9"
  source: https://github.com/kubernetes/kubernetes/blob/v1.30.4/cmd/kubeadm/app/constants/constants.go
- first: 1.30.14
  last: 1.30.14
  etcd: 3.5.15-0
  coredns: v1.11.3
  pause: "3.9"
  source: https://github.com/kubernetes/kubernetes/blob/v1.30.14/cmd/kubeadm/app/constants/constants.go

containerd:
  # what containerd's maintainers test; neither kubeadm nor the kubelet requires it
  recommended:
    lines:
    - {line: "1.7", minimum: 1.7.13}
    - {line: "1.6", minimum: 1.6.28}
    source: https://containerd.io/releases/#kubernetes-support

badPatches:
- version: v1.30.0
  why: its kubeadm overwrites the kubelet's configuration with defaults
  fix: go to v1.30.1 or later
  source: https://github.com/kubernetes/kubeadm/issues/3049

removedFlags:
- component: kubelet
  flag: azure-container-registry-config
  fix: use --image-credential-provider-config and --image-credential-provider-bin-dir
  source: https://github.com/kubernetes/kubernetes/tree/v1.30.14/cmd/kubelet/app/options

# feature gates that v1.29.14 has and v1.30.14 has not (pkg/features and the modules under staging/)
removedGates:
- gate: APISelfSubjectReview
  value: true
  defaultSince: "1.28"
  source: &gates https://github.com/kubernetes/kubernetes/blob/v1.30.14/pkg/features/kube_features.go
- {gate: CSIMigrationAzureFile, value: true, defaultSince: "1.28", source: *gates}
- {gate: ExpandedDNSConfig, value: true, defaultSince: "1.28", source: *gates}
- {gate: ExperimentalHostUserNamespaceDefaulting, source: *gates}
- {gate: IPTablesOwnershipCleanup, value: true, defaultSince: "1.28", source: *gates}
- {gate: KubeletPodResources, value: true, defaultSince: "1.28", source: *gates}
- {gate: KubeletPodResourcesGetAllocatable, value: true, defaultSince: "1.28", source: *gates}
- {gate: LegacyServiceAccountTokenTracking, value: true, defaultSince: "1.28", source: *gates}
- {gate: MinimizeIPTablesRestore, value: true, defaultSince: "1.28", source: *gates}
- {gate: ProxyTerminatingEndpoints, value: true, defaultSince: "1.28", source: *gates}
- {gate: RemoveSelfLink, source: *gates}
- {gate: SecurityContextDeny, value: false, defaultSince: "1.28", source: *gates}

removedAdmissionPlugins:
- {plugin: SecurityContextDeny, source: "https://github.com/kubernetes/kubernetes/pull/122612"}
