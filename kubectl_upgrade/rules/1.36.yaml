# Rules for upgrades to v1.36. A minor is known to upgrade-cp when it has such a file.
minor: "1.36"
cgroupV1: refused
endOfLife: {date: "2027-06-28", source: "https://kubernetes.io/releases/1.36/"}

undrained:
  tested: true
  hazards:
  - pods: awaiting-user-namespace
    first: 1.36.7
    once: true
    what: the kubelet does not start if an older one has assigned the last user ID range to a pod with hostUsers false
    fix: "delete the pods with hostUsers: false that are stuck in ContainerCreating"
    source: https://github.com/kubernetes/kubernetes/pull/143214

images:
- first: 1.36.0
  last: 1.36.8
  etcd: 3.6.8-0
  coredns: v1.14.2
  pause: 3.10.2
  source: https://github.com/kubernetes/kubernetes/blob/v1.36.8/cmd/kubeadm/app/constants/constants.go

containerd:
  # what containerd's maintainers test; neither kubeadm nor the kubelet requires it
  recommended:
    lines:
    - {line: "2.3", minimum: 2.3.0}
    - {line: "2.2", minimum: 2.2.2, why: "`ctr images mount` fails in 2.2.0 and 2.2.1 (containerd/containerd#12549)"}
    source: https://containerd.io/releases/#kubernetes-support
  # containerd 1.x lacks CRI's RuntimeConfig: kubeadm warns, and the kubelet uses its own cgroupDriver
  losing: {below: 2.0.0, source: "https://github.com/kubernetes/kubernetes/blob/v1.38.0/cmd/kubelet/app/server.go#L1511"}

# The kubelet now connects to the runtime's streaming server itself, and takes cri-dockerd's URL, which has no scheme, for HTTPS.
criDockerd: {gate: ExtendWebSocketsToKubelet, lastAffected: 0.4.4, source: "https://github.com/Mirantis/cri-dockerd/issues/569"}

# from system-validators v1.12.1, which kubeadm runs before each upgrade; it also warns about
# 5.x kernels without long-term support
kernel:
  minimum: "5.4"
  kubeadm: warns
  source: https://github.com/kubernetes/kubernetes/pull/131919

lastId: {since: 1.36.7, source: "https://github.com/kubernetes/kubernetes/pull/143214"}

notes:
- since: 1.36.0
  what: kubeadm no longer mounts the FlexVolume plugin directory into kube-controller-manager
  fix: migrate to CSI, or mount the directory with controllerManager.extraVolumes in kubeadm-config
  source: https://github.com/kubernetes/kubernetes/pull/136423
  component: kube-controller-manager
  flag: flex-volume-plugin-dir

# feature gates that v1.35.4 has and v1.36.5 has not (pkg/features and the modules under staging/)
removedGates:
- gate: CSIMigrationPortworx
  value: true
  defaultSince: "1.31"
  source: &gates https://github.com/kubernetes/kubernetes/blob/v1.36.5/test/compatibility_lifecycle/reference/versioned_feature_list.yaml
- {gate: HonorPVReclaimPolicy, value: true, defaultSince: "1.31", source: *gates}
- {gate: InPlacePodVerticalScalingAllocatedStatus, value: false, defaultSince: "1.32", source: *gates}
- {gate: InTreePluginPortworxUnregister, source: *gates}
- {gate: MemoryManager, value: true, defaultSince: "1.22", source: *gates}
- {gate: ServiceTrafficDistribution, value: true, defaultSince: "1.31", source: *gates}
- {gate: StructuredAuthorizationConfiguration, value: true, defaultSince: "1.30", source: *gates}
- {gate: TopologyAwareHints, value: true, defaultSince: "1.24", source: *gates}
- {gate: WatchFromStorageWithoutResourceVersion, value: false, defaultSince: "1.27", source: *gates}
- gate: ControlPlaneKubeletLocalMode
  value: true
  defaultSince: "1.33"
  components: [kubeadm]
  source: https://github.com/kubernetes/kubernetes/pull/135773

lockedGates:
- gate: CSIServiceAccountTokenSecrets
  value: true
  source: &locked https://github.com/kubernetes/kubernetes/blob/v1.36.8/test/compatibility_lifecycle/reference/versioned_feature_list.yaml
- {gate: DRAAdminAccess, value: true, source: *locked}
- {gate: DeclarativeValidation, value: true, source: *locked}
- {gate: DisableNodeKubeProxyVersion, value: true, source: *locked}
- {gate: ExternalServiceAccountTokenSigner, value: true, source: *locked}
- {gate: GitRepoVolumeDriver, value: false, source: *locked}
- {gate: ImageVolume, value: true, source: *locked}
- {gate: KubeletFineGrainedAuthz, value: true, source: *locked}
- {gate: KubeletPSI, value: true, source: *locked}
- {gate: KubeletPodResourcesDynamicResources, value: true, source: *locked}
- {gate: KubeletPodResourcesGet, value: true, source: *locked}
- {gate: MutableCSINodeAllocatableCount, value: true, source: *locked}
- {gate: NodeLogQuery, value: true, source: *locked}
- {gate: ProcMountType, value: true, source: *locked}
- {gate: SELinuxChangePolicy, value: true, source: *locked}
- {gate: SELinuxMountReadWriteOncePod, value: true, source: *locked}
- {gate: SeparateCacheWatchRPC, value: false, source: *locked}
- {gate: TopologyManagerPolicyOptions, value: true, source: *locked}
- {gate: UserNamespacesSupport, value: true, source: *locked}
- {gate: VolumeAttributesClass, value: true, source: *locked}

removedApis:
- groupVersion: scheduling.k8s.io/v1alpha1
  stored: [workloads]
  source: https://github.com/kubernetes/kubernetes/pull/136976
