# Rules for upgrades to v1.33. A minor is known to upgrade-cp when it has such a file.
minor: "1.33"
cgroupV1: supported
endOfLife: {date: "2026-06-28", source: "https://kubernetes.io/releases/1.33/"}

undrained:
  hazards:
  - pods: restarted-container-with-devices
    first: 1.33.0
    what: a restarted kubelet can fail a running pod whose container has a device and has restarted before
    fix: recreate these pods, or upgrade to v1.34.7, v1.35.4, v1.36.0 or later
    source: https://github.com/kubernetes/kubernetes/pull/135485

images:
- first: 1.33.0
  last: 1.33.5
  etcd: 3.5.21-0
  coredns: v1.12.0
  pause: "3.10"
  source: https://github.com/kubernetes/kubernetes/blob/v1.33.5/cmd/kubeadm/app/constants/constants.go
- first: 1.33.6
  last: 1.33.13
  etcd: 3.5.24-0
  coredns: v1.12.0
  pause: "3.10"
  source: https://github.com/kubernetes/kubernetes/blob/v1.33.13/cmd/kubeadm/app/constants/constants.go

containerd:
  # what containerd's maintainers test; neither kubeadm nor the kubelet requires it
  recommended:
    lines:
    - {line: "2.1", minimum: 2.1.0}
    - {line: "2.0", minimum: 2.0.4}
    - {line: "1.7", minimum: 1.7.24}
    - {line: "1.6", minimum: 1.6.36}
    source: https://containerd.io/releases/#kubernetes-support

# from system-validators v1.9.2, which kubeadm runs before each upgrade since this minor
kernel:
  minimum: "4.19"
  kubeadm: refuses
  source: https://github.com/kubernetes/kubernetes/pull/129401

createdFirst:
- resource: servicecidrs.networking.k8s.io
  source: https://github.com/kubernetes/kubernetes/issues/137356
# one for each address of a Service; an API server that cannot create them exits after a minute
- resource: ipaddresses.networking.k8s.io
  source: https://github.com/kubernetes/kubernetes/issues/136288

removedFlags:
- component: kube-apiserver
  flag: cloud-provider
  fix: "remove it: the cloud controller manager has taken over this function"
  source: https://github.com/kubernetes/kubernetes/pull/130162
- component: kube-apiserver
  flag: cloud-config
  fix: "remove it: the cloud controller manager has taken over this function"
  source: https://github.com/kubernetes/kubernetes/pull/130162

# feature gates that v1.32.9 has and v1.33.9 has not (pkg/features and the modules under staging/)
removedGates:
- gate: APIListChunking
  value: true
  defaultSince: "1.9"
  source: &gates https://github.com/kubernetes/kubernetes/blob/v1.33.9/test/compatibility_lifecycle/reference/versioned_feature_list.yaml
- {gate: AdmissionWebhookMatchConditions, value: true, defaultSince: "1.28", source: *gates}
- {gate: AggregatedDiscoveryEndpoint, value: true, defaultSince: "1.27", source: *gates}
- {gate: AppArmor, value: true, defaultSince: "1.4", source: *gates}
- {gate: AppArmorFields, value: true, defaultSince: "1.30", source: *gates}
- {gate: CPUManager, value: true, defaultSince: "1.10", source: *gates}
- {gate: DisableCloudProviders, value: true, defaultSince: "1.29", source: *gates}
- {gate: DisableKubeletCloudCredentialProviders, value: true, defaultSince: "1.29", source: *gates}
- {gate: EfficientWatchResumption, value: true, defaultSince: "1.21", source: *gates}
- {gate: JobPodFailurePolicy, value: true, defaultSince: "1.26", source: *gates}
- {gate: KubeProxyDrainingTerminatingNodes, value: true, defaultSince: "1.30", source: *gates}
- {gate: PDBUnhealthyPodEvictionPolicy, value: true, defaultSince: "1.27", source: *gates}
- {gate: PersistentVolumeLastPhaseTransitionTime, value: true, defaultSince: "1.29", source: *gates}
- {gate: RemainingItemCount, value: true, defaultSince: "1.16", source: *gates}
- {gate: VolumeCapacityPriority, source: *gates}
- {gate: WatchBookmark, value: true, defaultSince: "1.16", source: *gates}
- {gate: EtcdLearnerMode, value: true, defaultSince: "1.29", components: [kubeadm], source: "https://github.com/kubernetes/kubernetes/pull/129589"}

lockedGates:
- gate: AnyVolumeDataSource
  value: true
  source: &locked https://github.com/kubernetes/kubernetes/blob/v1.33.9/test/compatibility_lifecycle/reference/versioned_feature_list.yaml
- {gate: BtreeWatchCache, value: true, source: *locked}
- {gate: CPUManagerPolicyOptions, value: true, source: *locked}
- {gate: CRDValidationRatcheting, value: true, source: *locked}
- {gate: CSIMigrationPortworx, value: true, source: *locked}
- {gate: HonorPVReclaimPolicy, value: true, source: *locked}
- {gate: JobBackoffLimitPerIndex, value: true, source: *locked}
- {gate: JobSuccessPolicy, value: true, source: *locked}
- {gate: MatchLabelKeysInPodAffinity, value: true, source: *locked}
- {gate: NFTablesProxyMode, value: true, source: *locked}
- {gate: NodeInclusionPolicyInPodTopologySpread, value: true, source: *locked}
- {gate: RecursiveReadOnlyMounts, value: true, source: *locked}
- {gate: ServiceAccountTokenNodeBinding, value: true, source: *locked}
- {gate: ServiceTrafficDistribution, value: true, source: *locked}
- {gate: SidecarContainers, value: true, source: *locked}
- {gate: TopologyAwareHints, value: true, source: *locked}
- {gate: WatchFromStorageWithoutResourceVersion, value: false, source: *locked}

removedApis:
- groupVersion: authentication.k8s.io/v1beta1
  source: https://github.com/kubernetes/kubernetes/blob/v1.33.9/api/discovery/apis__authentication.k8s.io.json
