# Rules for upgrades to v1.35. A minor is known to upgrade-cp when it has such a file.
minor: "1.35"
# kubelet-config's failCgroupV1 is true by default: the kubelet refuses to start on cgroup v1, and kubeadm's
# SystemVerification fails there (https://github.com/kubernetes/kubernetes/pull/134298)
cgroupV1: refused
endOfLife: {date: "2027-02-28", source: "https://kubernetes.io/releases/1.35/"}

undrained:
  tested: true
  hazards:
  - pods: sidecar-with-startup-probe
    first: 1.35.0
    last: 1.35.3
    what: a restarted kubelet no longer restarts the crashed containers of a pod whose sidecar has a startupProbe
    fix: upgrade to v1.35.4 or later instead, or recreate the pods after the upgrade
    source: https://github.com/kubernetes/kubernetes/pull/137885
  - pods: restarted-container-with-devices
    first: 1.35.0
    last: 1.35.3
    what: a restarted kubelet can fail a running pod whose container has a device and has restarted before
    fix: recreate these pods, or upgrade to v1.34.7, v1.35.4, v1.36.0 or later
    source: https://github.com/kubernetes/kubernetes/pull/135485
  - pods: awaiting-user-namespace
    first: 1.35.11
    once: true
    what: the kubelet does not start if an older one has assigned the last user ID range to a pod with hostUsers false
    fix: "delete the pods with hostUsers: false that are stuck in ContainerCreating"
    source: https://github.com/kubernetes/kubernetes/pull/143215

images:
- first: 1.35.0
  last: 1.35.12
  etcd: 3.6.6-0
  coredns: v1.13.1
  pause: 3.10.1
  source: https://github.com/kubernetes/kubernetes/blob/v1.35.12/cmd/kubeadm/app/constants/constants.go

containerd:
  # what containerd's maintainers test; neither kubeadm nor the kubelet requires it
  recommended:
    lines:
    - {line: "2.2", minimum: 2.2.2, why: "`ctr images mount` fails in 2.2.0 and 2.2.1 (containerd/containerd#12549)"}
    - {line: "2.1", minimum: 2.1.5}
    - {line: "1.7", minimum: 1.7.28}
    source: https://containerd.io/releases/#kubernetes-support
  # containerd 1.x lacks CRI's RuntimeConfig: kubeadm warns, and the kubelet uses its own cgroupDriver
  losing: {below: 2.0.0, source: "https://github.com/kubernetes/kubernetes/blob/v1.38.0/cmd/kubelet/app/server.go#L1511"}

# from system-validators v1.12.1, which kubeadm runs before each upgrade; it also warns about
# 5.x kernels without long-term support
kernel:
  minimum: "5.4"
  kubeadm: warns
  source: https://github.com/kubernetes/kubernetes/pull/131919

lastId: {since: 1.35.11, source: "https://github.com/kubernetes/kubernetes/pull/143215"}

badPatches:
- version: v1.35.0
  why: its kubeadm fails at the end of an upgrade if kubeadm-flags.env contains no flags, so a second run fails too
  fix: go to v1.35.1 or later
  source: https://github.com/kubernetes/kubeadm/issues/3279

deprecatedProxyModes:
- mode: ipvs
  disabledIn: "1.40"
  gate: KubeProxyIPVS
  removedIn: "1.43"
  source: https://github.com/kubernetes/kubernetes/blob/v1.38.0/cmd/kube-proxy/app/server_linux.go#L192

removedFlags:
- component: kubelet
  flag: pod-infra-container-image
  fix: set sandbox_image in the container runtime's configuration and remove the flag
  source: https://github.com/kubernetes/kubernetes/pull/133779
  cleanedBy: "1.35"

# feature gates that v1.34.4 has and v1.35.4 has not (pkg/features and the modules under staging/)
removedGates:
- gate: AllowServiceLBStatusOnNonLB
  value: false
  defaultSince: "1.29"
  source: &gates https://github.com/kubernetes/kubernetes/blob/v1.35.4/test/compatibility_lifecycle/reference/versioned_feature_list.yaml
- {gate: ComponentSLIs, value: true, defaultSince: "1.27", source: *gates}
- {gate: CronJobsScheduledAnnotation, value: true, defaultSince: "1.28", source: *gates}
- {gate: LoadBalancerIPMode, value: true, defaultSince: "1.30", source: *gates}
- {gate: PodIndexLabel, value: true, defaultSince: "1.28", source: *gates}
- {gate: ProbeHostPodSecurityStandards, value: true, defaultSince: "1.34", source: *gates}
- {gate: SizeMemoryBackedVolumes, value: true, defaultSince: "1.22", source: *gates}
- {gate: StatefulSetAutoDeletePVC, value: true, defaultSince: "1.27", source: *gates}
- {gate: StrictCostEnforcementForVAP, value: true, defaultSince: "1.32", source: *gates}
- {gate: StrictCostEnforcementForWebhooks, value: true, defaultSince: "1.32", source: *gates}
- {gate: UserNamespacesPodSecurityStandards, value: true, source: *gates}
- gate: WaitForAllControlPlaneComponents
  value: true
  defaultSince: "1.33"
  components: [kubeadm]
  source: https://github.com/kubernetes/kubernetes/pull/134781

lockedGates:
- gate: AggregatedDiscoveryRemoveBetaType
  value: true
  source: &locked https://github.com/kubernetes/kubernetes/blob/v1.35.12/test/compatibility_lifecycle/reference/versioned_feature_list.yaml
- {gate: AllowOverwriteTerminationGracePeriodSeconds, value: false, source: *locked}
- {gate: DisableAllocatorDualWrite, value: true, source: *locked}
- {gate: DynamicResourceAllocation, value: true, source: *locked}
- {gate: ExecProbeTimeout, value: true, source: *locked}
- {gate: ImageMaximumGCAge, value: true, source: *locked}
- {gate: InPlacePodVerticalScaling, value: true, source: *locked}
- {gate: JobManagedBy, value: true, source: *locked}
- {gate: PodObservedGenerationTracking, value: true, source: *locked}
- {gate: PreferSameTrafficDistribution, value: true, source: *locked}
- {gate: SupplementalGroupsPolicy, value: true, source: *locked}
- {gate: SystemdWatchdog, value: true, source: *locked}

removedApis:
- groupVersion: storagemigration.k8s.io/v1alpha1
  stored: [storageversionmigrations]
  source: https://github.com/kubernetes/kubernetes/tree/v1.35.4/pkg/apis/storagemigration
- groupVersion: storage.k8s.io/v1alpha1
  source: https://github.com/kubernetes/kubernetes/blob/v1.35.4/api/discovery/apis__storage.k8s.io.json
