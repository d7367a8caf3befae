# Rules for upgrades to v1.38. A minor is known to upgrade-cp when it has such a file.
minor: "1.38"
cgroupV1: refused
endOfLife: {date: "2028-02-28", source: "https://kubernetes.io/releases/1.38/"}

undrained:
  tested: true
  hazards:
  - pods: awaiting-user-namespace
    first: 1.38.0
    once: true
    what: the kubelet does not start if an older one has assigned the last user ID range to a pod with hostUsers false
    fix: "delete the pods with hostUsers: false that are stuck in ContainerCreating"
    source: https://github.com/kubernetes/kubernetes/pull/141345

images:
- first: 1.38.0-rc.0
  last: 1.38.0
  etcd: 3.7.3-0
  coredns: v1.15.0
  pause: 3.10.2
  source: https://github.com/kubernetes/kubernetes/blob/v1.38.0/cmd/kubeadm/app/constants/constants.go#L330

containerd:
  # what containerd's maintainers test; neither kubeadm nor the kubelet requires it
  recommended:
    lines:
    - {line: "2.4", minimum: 2.4.0}
    - {line: "2.3", minimum: 2.3.0}
    publishedFor: "1.37"
    source: https://github.com/containerd/containerd/blob/v2.4.3/RELEASES.md#kubernetes-support
  # containerd 1.x lacks CRI's RuntimeConfig: kubeadm warns, and the kubelet uses its own cgroupDriver
  losing: {below: 2.0.0, source: "https://github.com/kubernetes/kubernetes/blob/v1.38.0/cmd/kubelet/app/server.go#L1511"}

# from system-validators v1.12.1, which kubeadm runs before each upgrade; it also warns about
# 5.x kernels without long-term support
kernel:
  minimum: "5.4"
  kubeadm: warns
  source: https://github.com/kubernetes/system-validators/blob/v1.12.1/validators/types_unix.go#L34

lastId: {since: 1.38.0, source: "https://github.com/kubernetes/kubernetes/pull/141345"}

notes:
- since: 1.38.0
  what: "containers do not start if their env file (fileKeyRef) has a line such as KEY='value'#suffix or KEY= 'value'"
  fix: "correct such lines; to see whether pods use env files, run `kubectl get pods -A -o yaml | grep -c fileKeyRef`"
  source: https://github.com/kubernetes/kubernetes/blob/v1.38.0/CHANGELOG/CHANGELOG-1.38.md
- since: 1.38.0
  what: tokens of the issuer in --oidc-issuer-url are rejected if their RSA key has more than 4096 bits
  fix: &keys check the keys at the issuer's jwks_uri, and replace longer ones before the upgrade
  source: &oidc https://github.com/kubernetes/kubernetes/pull/143657
  component: kube-apiserver
  flag: oidc-issuer-url
- since: 1.38.0
  what: tokens of the JWT issuers in --authentication-config are rejected if their RSA key has more than 4096 bits
  fix: *keys
  source: *oidc
  component: kube-apiserver
  flag: authentication-config
- since: 1.38.0
  what: kubelets reject static pods that fail the API server's declarative validation
  fix: if a static pod of your own does not return after its kubelet is upgraded, `journalctl -u kubelet` has the reason
  source: https://github.com/kubernetes/kubernetes/pull/143646

# v1.39 is announced in the source's comments: confirm it when you write 1.39.yaml
kubeletConversions:
- what: the checkpoints of pod resources
  requiredBy: "1.39"
  source: https://github.com/kubernetes/kubernetes/blob/v1.38.0/pkg/kubelet/allocation/state/checkpoint_v1.go#L33

removedGates:
- {gate: AggregatedDiscoveryRemoveBetaType, value: true, defaultSince: "1.33", source: &gates https://github.com/kubernetes/kubernetes/blob/v1.38.0/test/compatibility_lifecycle/reference/versioned_feature_list.yaml}
- {gate: AllowOverwriteTerminationGracePeriodSeconds, value: false, defaultSince: "1.32", source: *gates}
- {gate: CRDValidationRatcheting, value: true, defaultSince: "1.30", source: *gates}
- {gate: CustomResourceFieldSelectors, value: true, defaultSince: "1.31", source: *gates}
- {gate: DisableAllocatorDualWrite, value: true, defaultSince: "1.34", source: *gates}
- {gate: DynamicResourceAllocation, value: true, defaultSince: "1.34", source: *gates}
- {gate: ExecProbeTimeout, value: true, defaultSince: "1.20", source: *gates}
- {gate: InPlacePodVerticalScaling, value: true, defaultSince: "1.33", source: *gates}
- {gate: JobManagedBy, value: true, defaultSince: "1.32", source: *gates}
- {gate: KubeletTracing, value: true, defaultSince: "1.27", source: *gates}
- {gate: MatchLabelKeysInPodAffinity, value: true, defaultSince: "1.31", source: *gates}
- {gate: MultiCIDRServiceAllocator, value: true, defaultSince: "1.33", source: *gates}
- {gate: NFTablesProxyMode, value: true, defaultSince: "1.31", source: *gates}
- {gate: NodeSwap, value: true, defaultSince: "1.30", source: *gates}
- {gate: PodGroupPreemptionPolicy, source: *gates}
- {gate: PodSchedulingReadiness, value: true, defaultSince: "1.27", source: *gates}
- {gate: PreferSameTrafficDistribution, value: true, defaultSince: "1.34", source: *gates}
- {gate: RecoverVolumeExpansionFailure, value: true, defaultSince: "1.32", source: *gates}
- {gate: RecursiveReadOnlyMounts, value: true, defaultSince: "1.31", source: *gates}
- {gate: RelaxedEnvironmentVariableValidation, value: true, defaultSince: "1.32", source: *gates}
- {gate: SeparateTaintEvictionController, value: true, defaultSince: "1.29", source: *gates}
- {gate: ServiceAccountTokenJTI, value: true, defaultSince: "1.30", source: *gates}
- {gate: ServiceAccountTokenNodeBinding, value: true, defaultSince: "1.31", source: *gates}
- {gate: ServiceAccountTokenNodeBindingValidation, value: true, defaultSince: "1.30", source: *gates}
- {gate: ServiceAccountTokenPodNodeInfo, value: true, defaultSince: "1.30", source: *gates}
- {gate: SupplementalGroupsPolicy, value: true, defaultSince: "1.33", source: *gates}
- {gate: SystemdWatchdog, value: true, defaultSince: "1.32", source: *gates}
- {gate: WinDSR, value: true, defaultSince: "1.33", source: *gates}
- {gate: WinOverlay, value: true, defaultSince: "1.20", source: *gates}
- {gate: WindowsHostNetwork, value: false, defaultSince: "1.33", source: *gates}

lockedGates:
- {gate: AuthorizePodWebsocketUpgradeCreatePermission, value: true, source: *gates}
- {gate: DRADeviceBindingConditions, value: true, source: *gates}
- {gate: DRADeviceTaintRules, value: true, source: *gates}
- {gate: DRADeviceTaints, value: true, source: *gates}
- {gate: DRAPartitionableDevices, value: true, source: *gates}
- {gate: ExtendWebSocketsToKubelet, value: true, source: *gates}
- {gate: HPAGeneration, value: true, source: *gates}
- {gate: InPlacePodLevelResourcesVerticalScaling, value: true, source: *gates}
- {gate: PodCertificateRequest, value: true, source: *gates}
- {gate: PodLevelResources, value: true, source: *gates}
- {gate: PodLevelResourcesFixDefaulting, value: true, source: *gates}
- {gate: PodLevelResourcesFixKubeletQOSClass, value: true, source: *gates}
- {gate: PortForwardWebsockets, value: true, source: *gates}
- {gate: StrictIPCIDRValidation, value: true, source: *gates}
- {gate: TranslateStreamCloseWebsocketRequests, value: true, source: *gates}
- {gate: WatchList, value: true, source: *gates}

removedApis:
- {groupVersion: resource.k8s.io/v1beta1, source: https://github.com/kubernetes/kubernetes/blob/v1.38.0/api/discovery/aggregated_v2.json}
