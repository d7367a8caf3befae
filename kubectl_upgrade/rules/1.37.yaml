# Rules for upgrades to v1.37. A minor is known to upgrade-cp when it has such a file.
minor: "1.37"
cgroupV1: refused
endOfLife: {date: "2027-10-28", source: "https://kubernetes.io/releases/1.37/"}

# kubeadm 1.37 installs etcd 3.7; kubeadm 1.36 installs 3.6.8, at least up to v1.36.5
etcd:
  minimum: 3.6.11
  # an image of registry.k8s.io/etcd, which kubeadm used during the development of 1.37, before etcd 3.7
  images:
  - {tag: 3.6.11-0, source: "https://github.com/kubernetes/kubernetes/pull/138746"}
  why: older etcd 3.6 patch releases may not work alongside a 3.7 member during the rolling upgrade
  source: https://etcd.io/docs/v3.7/upgrades/upgrade_3_7/
  # A single member has no peers, so only its data directory matters. From 3.6.5 to 3.6.11, the code that writes the WAL, the
  # snapshots and the database is the same, except with --force-new-cluster, and so are the versions of bbolt and raft. None
  # of these patches converts anything at startup: https://github.com/etcd-io/etcd/compare/v3.6.5...v3.6.11
  singleMember:
    minimum: 3.6.5
    why: an older etcd 3.6 may fail to record its storage version, and 3.7 would then take its data for that of 3.5
    source: https://github.com/etcd-io/etcd/pull/20496

undrained:
  tested: true
  hazards:
  - pods: selinux-volume
    first: 1.37.0
    once: true
    what: the kubelet mounts volumes with the pod's SELinux label, and may unmount those that a running pod has without it
    fix: "drain the nodes, or set seLinuxChangePolicy: Recursive in the pods; CSI drivers without seLinuxMount are not affected"
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.3/pkg/kubelet/volumemanager/cache/desired_state_of_world.go#L535
  - pods: awaiting-user-namespace
    first: 1.37.3
    once: true
    what: the kubelet does not start if an older one has assigned the last user ID range to a pod with hostUsers false
    fix: "delete the pods with hostUsers: false that are stuck in ContainerCreating"
    source: https://github.com/kubernetes/kubernetes/pull/143213

images:
- first: 1.37.0
  last: 1.37.4
  etcd: 3.7.0-0
  coredns: v1.14.6
  pause: 3.10.2
  source: https://github.com/kubernetes/kubernetes/blob/v1.37.4/cmd/kubeadm/app/constants/constants.go

containerd:
  # what containerd's maintainers test; neither kubeadm nor the kubelet requires it
  recommended:
    lines:
    - {line: "2.4", minimum: 2.4.0}
    - {line: "2.3", minimum: 2.3.0}
    source: https://github.com/containerd/containerd/blob/v2.4.3/RELEASES.md#kubernetes-support
  # containerd 1.x lacks CRI's RuntimeConfig: kubeadm warns, and the kubelet uses its own cgroupDriver
  losing: {below: 2.0.0, source: "https://github.com/kubernetes/kubernetes/blob/v1.38.0/cmd/kubelet/app/server.go#L1511"}

# from system-validators v1.12.1, which kubeadm runs before each upgrade; it also warns about
# 5.x kernels without long-term support
kernel:
  minimum: "5.4"
  kubeadm: warns
  source: https://github.com/kubernetes/kubernetes/pull/131919

lastId: {since: 1.37.3, source: "https://github.com/kubernetes/kubernetes/pull/143213"}

notes:
- since: 1.37.0
  what: volumes are mounted with SELinux labels, so pods that share one under different labels no longer start together
  fix: "find such pods with the selinux-warning-controller of v1.36; seLinuxChangePolicy: Recursive keeps the old behavior"
  source: https://kubernetes.io/blog/2026/04/22/breaking-changes-in-selinux-volume-labeling/
  systems: [almalinux, amzn, centos, fedora, ol, rhel, rocky]
- since: 1.37.0
  what: "eventRecordQPS: 0 means that kubelets record events without a rate limit, instead of 5 per second"
  fix: "set a rate that your API servers can handle: kubectl -n kube-system edit cm kubelet-config"
  setting: "eventRecordQPS: 0"
  source: https://github.com/kubernetes/kubernetes/pull/117119
- since: 1.37.0
  what: MemoryQoS is on by default, so the kubelets' memoryThrottlingFactor takes effect and throttles containers before their memory limit
  fix: "unless you want that, remove memoryThrottlingFactor: kubectl -n kube-system edit cm kubelet-config, and any patch or drop-in that sets it"
  setting: memoryThrottlingFactor
  unlessGate: MemoryQoS
  source: https://github.com/kubernetes/kubernetes/pull/140007

nextProxyDefault: {mode: nftables, since: "1.40", source: "https://github.com/kubernetes/kubernetes/blob/v1.38.0/cmd/kube-proxy/app/server_linux.go#L140"}

removedFlags:
- component: kube-controller-manager
  flag: concurrent-service-syncs
  fix: "remove it: it has had no effect since 1.31"
  source: https://github.com/kubernetes/kubernetes/pull/138002
- component: kubelet
  flag: application-metrics-count-limit
  fix: &cadvisor-fix "remove it: it was a flag of cAdvisor, not meant for the kubelet"
  source: &cadvisor https://github.com/kubernetes/kubernetes/pull/139870
- {component: kubelet, flag: boot-id-file, fix: *cadvisor-fix, source: *cadvisor}
- {component: kubelet, flag: container-hints, fix: *cadvisor-fix, source: *cadvisor}
- {component: kubelet, flag: containerd, fix: *cadvisor-fix, source: *cadvisor}
- {component: kubelet, flag: containerd-namespace, fix: *cadvisor-fix, source: *cadvisor}
- {component: kubelet, flag: enable-load-reader, fix: *cadvisor-fix, source: *cadvisor}
- {component: kubelet, flag: event-storage-age-limit, fix: *cadvisor-fix, source: *cadvisor}
- {component: kubelet, flag: event-storage-event-limit, fix: *cadvisor-fix, source: *cadvisor}
- {component: kubelet, flag: global-housekeeping-interval, fix: *cadvisor-fix, source: *cadvisor}
- {component: kubelet, flag: log-cadvisor-usage, fix: *cadvisor-fix, source: *cadvisor}
- {component: kubelet, flag: machine-id-file, fix: *cadvisor-fix, source: *cadvisor}
- {component: kubelet, flag: "storage-driver-*", fix: *cadvisor-fix, source: *cadvisor}
- component: etcd
  flag: discovery
  fix: "remove it: an existing cluster needs no discovery"
  source: https://github.com/etcd-io/etcd/blob/v3.6.8/server/embed/config.go#L810
- component: etcd
  flag: discovery-proxy
  fix: "remove it: an existing cluster needs no discovery"
  source: https://github.com/etcd-io/etcd/blob/v3.6.8/server/embed/config.go#L830
- component: etcd
  flag: "experimental-*"
  fix: "replace it with its successor if it has one, or remove it"
  source: https://etcd.io/docs/v3.7/upgrades/upgrade_3_7/

replacedFlags:
- component: etcd
  flag: experimental-bootstrap-defrag-threshold-megabytes
  by: bootstrap-defrag-threshold-megabytes
  source: &renamed https://github.com/etcd-io/etcd/blob/v3.6.8/server/embed/config.go#L150
- {component: etcd, flag: experimental-compact-hash-check-time, by: compact-hash-check-time, source: *renamed}
- {component: etcd, flag: experimental-compaction-batch-limit, by: compaction-batch-limit, source: *renamed}
- {component: etcd, flag: experimental-compaction-sleep-interval, by: compaction-sleep-interval, source: *renamed}
- {component: etcd, flag: experimental-corrupt-check-time, by: corrupt-check-time, source: *renamed}
- {component: etcd, flag: experimental-distributed-tracing-address, by: distributed-tracing-address, source: *renamed}
- {component: etcd, flag: experimental-distributed-tracing-instance-id, by: distributed-tracing-instance-id, source: *renamed}
- {component: etcd, flag: experimental-distributed-tracing-sampling-rate, by: distributed-tracing-sampling-rate, source: *renamed}
- {component: etcd, flag: experimental-distributed-tracing-service-name, by: distributed-tracing-service-name, source: *renamed}
- {component: etcd, flag: experimental-downgrade-check-time, by: downgrade-check-time, source: *renamed}
- {component: etcd, flag: experimental-enable-distributed-tracing, by: enable-distributed-tracing, source: *renamed}
- {component: etcd, flag: experimental-memory-mlock, by: memory-mlock, source: *renamed}
- {component: etcd, flag: experimental-peer-skip-client-san-verification, by: peer-skip-client-san-verification, source: *renamed}
- {component: etcd, flag: experimental-snapshot-catchup-entries, by: snapshot-catchup-entries, source: *renamed}
- {component: etcd, flag: experimental-warning-apply-duration, by: warning-apply-duration, source: *renamed}
- {component: etcd, flag: experimental-warning-unary-request-duration, by: warning-unary-request-duration, source: *renamed}
- {component: etcd, flag: experimental-watch-progress-notify-interval, by: watch-progress-notify-interval, source: *renamed}
- component: etcd
  flag: experimental-initial-corrupt-check
  by: feature-gates
  gate: InitialCorruptCheck
  # cmd/kubeadm/app/phases/etcd/local.go
  defaultGate: &kubeadm InitialCorruptCheck
  source: &gated https://github.com/etcd-io/etcd/blob/v3.6.8/server/features/etcd_features.go#L92
- {component: etcd, flag: experimental-compact-hash-check-enabled, by: feature-gates, gate: CompactHashCheck, defaultGate: *kubeadm, source: *gated}
- {component: etcd, flag: experimental-enable-lease-checkpoint, by: feature-gates, gate: LeaseCheckpoint, defaultGate: *kubeadm, source: *gated}
- {component: etcd, flag: experimental-enable-lease-checkpoint-persist, by: feature-gates, gate: LeaseCheckpointPersist, defaultGate: *kubeadm, source: *gated}
- {component: etcd, flag: experimental-stop-grpc-service-on-defrag, by: feature-gates, gate: StopGRPCServiceOnDefrag, defaultGate: *kubeadm, source: *gated}
- {component: etcd, flag: experimental-txn-mode-write-with-shared-buffer, by: feature-gates, gate: TxnModeWriteWithSharedBuffer, defaultGate: *kubeadm, source: *gated}

# feature gates that v1.36.5 has and v1.37.1 has not (pkg/features and the modules under staging/)
removedGates:
- gate: APIServerTracing
  value: true
  defaultSince: "1.27"
  source: &gates https://github.com/kubernetes/kubernetes/blob/v1.37.1/test/compatibility_lifecycle/reference/versioned_feature_list.yaml
- {gate: AnonymousAuthConfigurableEndpoints, value: true, defaultSince: "1.32", source: *gates}
- {gate: AnyVolumeDataSource, value: true, defaultSince: "1.24", source: *gates}
- {gate: AuthorizeNodeWithSelectors, value: true, defaultSince: "1.32", source: *gates}
- {gate: AuthorizeWithSelectors, value: true, defaultSince: "1.32", source: *gates}
- {gate: BtreeWatchCache, value: true, defaultSince: "1.32", source: *gates}
- {gate: ConsistentListFromCache, value: true, defaultSince: "1.31", source: *gates}
- {gate: GangScheduling, source: *gates}
- {gate: JobBackoffLimitPerIndex, value: true, defaultSince: "1.29", source: *gates}
- {gate: JobPodReplacementPolicy, value: true, defaultSince: "1.29", source: *gates}
- {gate: JobSuccessPolicy, value: true, defaultSince: "1.31", source: *gates}
- {gate: LogarithmicScaleDown, value: true, defaultSince: "1.22", source: *gates}
- {gate: OrderedNamespaceDeletion, value: true, defaultSince: "1.33", source: *gates}
- {gate: PodLifecycleSleepAction, value: true, defaultSince: "1.30", source: *gates}
- {gate: PodLifecycleSleepActionAllowZero, value: true, defaultSince: "1.33", source: *gates}
- {gate: PreventStaticPodAPIReferences, value: true, defaultSince: "1.34", source: *gates}
- {gate: RelaxedDNSSearchValidation, value: true, defaultSince: "1.33", source: *gates}
- {gate: ResilientWatchCacheInitialization, value: true, defaultSince: "1.31", source: *gates}
- {gate: RetryGenerateName, value: true, defaultSince: "1.31", source: *gates}
- {gate: SchedulerQueueingHints, value: true, defaultSince: "1.32", source: *gates}
- {gate: SidecarContainers, value: true, defaultSince: "1.29", source: *gates}
- {gate: StreamingCollectionEncodingToJSON, value: true, defaultSince: "1.33", source: *gates}
- {gate: StreamingCollectionEncodingToProtobuf, value: true, defaultSince: "1.33", source: *gates}
- {gate: StructuredAuthenticationConfiguration, value: true, defaultSince: "1.30", source: *gates}
- {gate: WorkloadAwarePreemption, source: *gates}
- {gate: NodeLocalCRISocket, value: true, defaultSince: "1.34", components: [kubeadm], source: "https://github.com/kubernetes/kubernetes/pull/138645"}
- gate: PublicKeysECDSA
  value: false
  defaultSince: "1.28"
  components: [kubeadm]
  source: https://github.com/kubernetes/kubernetes/blob/v1.37.1/cmd/kubeadm/app/features/features.go

lockedGates:
- gate: DRAExtendedResource
  value: true
  source: &locked https://github.com/kubernetes/kubernetes/blob/v1.37.3/test/compatibility_lifecycle/reference/versioned_feature_list.yaml
- {gate: DRAPrioritizedList, value: true, source: *locked}
- {gate: DRAResourceClaimDeviceStatus, value: true, source: *locked}
- {gate: DeclarativeValidationTakeover, value: false, source: *locked}
- {gate: DisableCPUQuotaWithExclusiveCPUs, value: true, source: *locked}
- {gate: HPAConfigurableTolerance, value: true, source: *locked}
- {gate: HostnameOverride, value: true, source: *locked}
- {gate: InPlacePodVerticalScalingInitContainers, value: true, source: *locked}
- {gate: NodeDeclaredFeatures, value: true, source: *locked}
- {gate: PLEGOnDemandRelist, value: true, source: *locked}
- {gate: PodReadyToStartContainersCondition, value: true, source: *locked}
- {gate: RelaxedServiceNameValidation, value: true, source: *locked}
- {gate: WatchCacheInitializationPostStartHook, value: true, source: *locked}

removedAdmissionPlugins:
- plugin: JobValidation
  source: https://github.com/kubernetes/kubernetes/blob/v1.37.1/pkg/kubeapiserver/options/plugins.go
- plugin: PodGroupWorkloadExists
  source: https://github.com/kubernetes/kubernetes/blob/v1.37.1/pkg/kubeapiserver/options/plugins.go

removedApis:
- groupVersion: scheduling.k8s.io/v1alpha2
  stored: [podgroups, workloads]
  source: https://github.com/kubernetes/kubernetes/pull/138572
- groupVersion: certificates.k8s.io/v1alpha1
  source: https://github.com/kubernetes/kubernetes/blob/v1.37.3/api/discovery/apis__certificates.k8s.io.json
- groupVersion: networking.k8s.io/v1beta1
  source: https://github.com/kubernetes/kubernetes/blob/v1.37.3/api/discovery/apis__networking.k8s.io.json
- groupVersion: storage.k8s.io/v1beta1
  source: https://github.com/kubernetes/kubernetes/blob/v1.37.3/api/discovery/apis__storage.k8s.io.json
