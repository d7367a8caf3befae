# Rules for upgrades to v1.29. A minor is known to upgrade-cp when it has such a file.
minor: "1.29"
cgroupV1: supported
endOfLife: {date: "2025-02-28", source: "https://github.com/kubernetes/website/blob/main/data/releases/eol.yaml"}

undrained:
  hazards:
  - pods: restarted-container-with-devices
    first: 1.29.0
    what: a restarted kubelet can fail a running pod whose container has a device and has restarted before
    fix: recreate these pods, or upgrade to v1.34.7, v1.35.4, v1.36.0 or later
    source: https://github.com/kubernetes/kubernetes/pull/135485

images:
- first: 1.29.14
  last: 1.29.15
  etcd: 3.5.16-0
  coredns: v1.11.1
  pause: "3.9"
  source: https://github.com/kubernetes/kubernetes/blob/v1.29.15/cmd/kubeadm/app/constants/constants.go

containerd:
  # what containerd's maintainers test; neither kubeadm nor the kubelet requires it
  recommended:
    lines:
    - {line: "1.7", minimum: 1.7.11}
    - {line: "1.6", minimum: 1.6.27}
    source: https://containerd.io/releases/#kubernetes-support

badPatches:
- version: v1.29.0
  why: &why its kubeadm requires the key of the cluster's CA, and fails halfway if the CA is external
  fix: &fix go to v1.29.5 or later
  source: &external-ca https://github.com/kubernetes/kubeadm/issues/3055
- version: v1.29.1
  why: *why
  fix: *fix
  source: *external-ca
- version: v1.29.2
  why: *why
  fix: *fix
  source: *external-ca
- version: v1.29.3
  why: *why
  fix: *fix
  source: *external-ca
- version: v1.29.4
  why: *why
  fix: *fix
  source: *external-ca

# feature gates that v1.28.15 has and v1.29.14 has not (pkg/features and the modules under staging/)
removedGates:
- gate: CSIMigrationvSphere
  value: true
  defaultSince: "1.28"
  source: &gates https://github.com/kubernetes/kubernetes/blob/v1.29.14/pkg/features/kube_features.go
- {gate: CronJobTimeZone, value: true, defaultSince: "1.28", source: *gates}
- {gate: DownwardAPIHugePages, value: true, defaultSince: "1.28", source: *gates}
- {gate: GRPCContainerProbe, value: true, defaultSince: "1.28", source: *gates}
- {gate: JobMutableNodeSchedulingDirectives, value: true, defaultSince: "1.28", source: *gates}
- {gate: JobTrackingWithFinalizers, value: true, defaultSince: "1.28", source: *gates}
- {gate: LegacyServiceAccountTokenNoAutoGeneration, value: true, defaultSince: "1.28", source: *gates}
- {gate: MultiCIDRRangeAllocator, value: false, defaultSince: "1.28", source: *gates}
- {gate: OpenAPIV3, value: true, defaultSince: "1.28", source: *gates}
- {gate: ProbeTerminationGracePeriod, value: true, defaultSince: "1.28", source: *gates}
- {gate: RetroactiveDefaultStorageClass, value: true, defaultSince: "1.28", source: *gates}
- {gate: SeccompDefault, value: true, defaultSince: "1.28", source: *gates}
- {gate: TopologyManager, value: true, defaultSince: "1.28", source: *gates}

removedApis:
- groupVersion: flowcontrol.apiserver.k8s.io/v1beta2
  source: https://kubernetes.io/docs/reference/using-api/deprecation-guide/#flowcontrol-resources-v129
