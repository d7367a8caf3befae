# Rules for upgrades to v1.34. A minor is known to upgrade-cp when it has such a file.
minor: "1.34"
cgroupV1: supported
endOfLife: {date: "2026-10-27", source: "https://kubernetes.io/releases/1.34/"}

# kubeadm 1.34 installs etcd 3.6; kubeadm 1.33 installs 3.5.24 at most
etcd:
  minimum: 3.5.26
  better: 3.5.32
  # images of registry.k8s.io/etcd; a plan uses the first one that every control plane can pull
  images:
  - {tag: 3.5.32-0, source: "https://github.com/kubernetes/k8s.io/pull/9672"}
  - {tag: 3.5.26-0, source: "https://github.com/kubernetes/k8s.io/pull/8887"}
  why: if a member is older, members that were removed long ago can reappear in etcd 3.6 and break quorum
  source: https://etcd.io/blog/2025/zombie_members_upgrade/
  # No singleMember: 3.5 lists the members of its v2 store, and 3.6 those of its database, where removed members may remain. An
  # etcd that lists one member can have them too, until 3.5.26 or later has started once and deleted them.

undrained:
  tested: true
  # until the feature gate ChangeContainerStatusOnKubeletRestart was turned off in v1.35
  resetsReadiness: true
  hazards:
  - pods: restarted-container-with-devices
    first: 1.34.0
    last: 1.34.6
    what: a restarted kubelet can fail a running pod whose container has a device and has restarted before
    fix: recreate these pods, or upgrade to v1.34.7, v1.35.4, v1.36.0 or later
    source: https://github.com/kubernetes/kubernetes/pull/135485

images:
- first: 1.34.0
  last: 1.34.1
  etcd: 3.6.4-0
  coredns: v1.12.1
  pause: 3.10.1
  source: https://github.com/kubernetes/kubernetes/blob/v1.34.1/cmd/kubeadm/app/constants/constants.go
- first: 1.34.2
  last: 1.34.9
  etcd: 3.6.5-0
  coredns: v1.12.1
  pause: 3.10.1
  source: https://github.com/kubernetes/kubernetes/blob/v1.34.9/cmd/kubeadm/app/constants/constants.go

badPatches:
- version: v1.34.0
  why: &why its kubeadm fails on a worker whose Node name differs from its hostname
  fix: &fix go to v1.34.2 or later
  source: &node-name https://github.com/kubernetes/kubeadm/issues/3244
  foundByTrial: true
- version: v1.34.1
  why: *why
  fix: *fix
  source: *node-name
  foundByTrial: true

containerd:
  # what containerd's maintainers test; neither kubeadm nor the kubelet requires it
  recommended:
    lines:
    - {line: "2.1", minimum: 2.1.3}
    - {line: "2.0", minimum: 2.0.6}
    - {line: "1.7", minimum: 1.7.28}
    - {line: "1.6", minimum: 1.6.39}
    source: https://containerd.io/releases/#kubernetes-support

# from system-validators v1.10.2, which kubeadm runs before each upgrade; it also warns about
# 5.x kernels without long-term support
kernel:
  minimum: "5.4"
  kubeadm: warns
  source: https://github.com/kubernetes/kubernetes/pull/131919

removedFlags:
- component: kubelet
  flag: cloud-config
  fix: "remove it: the cloud controller manager has taken over this function"
  source: https://github.com/kubernetes/kubernetes/pull/130161
- component: kubelet
  flag: register-schedulable
  fix: use registerWithTaints in the kubelet configuration
  source: https://github.com/kubernetes/kubernetes/pull/122384
- component: etcd
  flag: enable-v2
  fix: "look for custom data with `etcdutl check v2store`, then remove the flag"
  source: https://etcd.io/docs/v3.7/upgrades/upgrade_3_6/
- component: etcd
  flag: experimental-enable-v2v3
  fix: "remove it: etcd 3.6 has no v2 API"
  source: https://etcd.io/docs/v3.7/upgrades/upgrade_3_6/
- component: etcd
  flag: proxy
  fix: "remove it: etcd 3.6 has no v2 proxy"
  source: https://etcd.io/docs/v3.7/upgrades/upgrade_3_6/
- component: etcd
  flag: "proxy-*"
  fix: "remove it: etcd 3.6 has no v2 proxy"
  source: https://etcd.io/docs/v3.7/upgrades/upgrade_3_6/

# feature gates that v1.33.9 has and v1.34.4 has not (pkg/features and the modules under staging/)
removedGates:
- gate: DevicePluginCDIDevices
  value: true
  defaultSince: "1.29"
  source: &gates https://github.com/kubernetes/kubernetes/blob/v1.34.4/test/compatibility_lifecycle/reference/versioned_feature_list.yaml
- {gate: ElasticIndexedJob, value: true, defaultSince: "1.27", source: *gates}
- {gate: LegacySidecarContainers, value: false, defaultSince: "1.33", source: *gates}
- {gate: PodDisruptionConditions, value: true, defaultSince: "1.26", source: *gates}
- {gate: StatefulSetStartOrdinal, value: true, defaultSince: "1.27", source: *gates}

lockedGates:
- gate: APIServerTracing
  value: true
  source: &locked https://github.com/kubernetes/kubernetes/blob/v1.34.9/test/compatibility_lifecycle/reference/versioned_feature_list.yaml
- {gate: AnonymousAuthConfigurableEndpoints, value: true, source: *locked}
- {gate: AuthorizeNodeWithSelectors, value: true, source: *locked}
- {gate: AuthorizeWithSelectors, value: true, source: *locked}
- {gate: ConsistentListFromCache, value: true, source: *locked}
- {gate: JobPodReplacementPolicy, value: true, source: *locked}
- {gate: KubeletCgroupDriverFromCRI, value: true, source: *locked}
- {gate: KubeletTracing, value: true, source: *locked}
- {gate: MultiCIDRServiceAllocator, value: true, source: *locked}
- {gate: NodeSwap, value: true, source: *locked}
- {gate: OrderedNamespaceDeletion, value: true, source: *locked}
- {gate: PodLifecycleSleepAction, value: true, source: *locked}
- {gate: PodLifecycleSleepActionAllowZero, value: true, source: *locked}
- {gate: ProbeHostPodSecurityStandards, value: true, source: *locked}
- {gate: RecoverVolumeExpansionFailure, value: true, source: *locked}
- {gate: RelaxedDNSSearchValidation, value: true, source: *locked}
- {gate: RelaxedEnvironmentVariableValidation, value: true, source: *locked}
- {gate: ResilientWatchCacheInitialization, value: true, source: *locked}
- {gate: SchedulerQueueingHints, value: true, source: *locked}
- {gate: SeparateTaintEvictionController, value: true, source: *locked}
- {gate: StreamingCollectionEncodingToJSON, value: true, source: *locked}
- {gate: StreamingCollectionEncodingToProtobuf, value: true, source: *locked}
- {gate: StructuredAuthenticationConfiguration, value: true, source: *locked}
- {gate: WinDSR, value: true, source: *locked}
- {gate: WinOverlay, value: true, source: *locked}
