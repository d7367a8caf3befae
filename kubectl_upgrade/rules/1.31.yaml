# Rules for upgrades to v1.31. A minor is known to upgrade-cp when it has such a file.
minor: "1.31"
cgroupV1: supported
endOfLife: {date: "2025-11-11", source: "https://github.com/kubernetes/website/blob/main/data/releases/eol.yaml"}

undrained:
  hazards:
  - pods: restarted-container-with-devices
    first: 1.31.0
    what: a restarted kubelet can fail a running pod whose container has a device and has restarted before
    fix: recreate these pods, or upgrade to v1.34.7, v1.35.4, v1.36.0 or later
    source: https://github.com/kubernetes/kubernetes/pull/135485

images:
- first: 1.31.0
  last: 1.31.0
  etcd: 3.5.15-0
  coredns: v1.11.1
  pause: "3.10"
  source: https://github.com/kubernetes/kubernetes/blob/v1.31.0/cmd/kubeadm/app/constants/constants.go
- first: 1.31.14
  last: 1.31.14
  etcd: 3.5.24-0
  coredns: v1.11.3
  pause: "3.10"
  source: https://github.com/kubernetes/kubernetes/blob/v1.31.14/cmd/kubeadm/app/constants/constants.go

containerd:
  # what containerd's maintainers test; neither kubeadm nor the kubelet requires it
  recommended:
    lines:
    - {line: "1.7", minimum: 1.7.20}
    - {line: "1.6", minimum: 1.6.34}
    source: https://containerd.io/releases/#kubernetes-support

removedFlags:
- component: kubelet
  flag: keep-terminated-pod-volumes
  fix: "remove it: volumes of terminated pods are always unmounted"
  source: https://github.com/kubernetes/kubernetes/pull/122082
- component: kubelet
  flag: iptables-masquerade-bit
  fix: "remove it: the kubelet no longer creates these rules"
  source: https://github.com/kubernetes/kubernetes/pull/122363
- component: kubelet
  flag: iptables-drop-bit
  fix: "remove it: the kubelet no longer creates these rules"
  source: https://github.com/kubernetes/kubernetes/pull/122363
- component: kube-controller-manager
  flag: volume-host-cidr-denylist
  fix: remove it
  source: https://github.com/kubernetes/kubernetes/pull/124017
- component: kube-controller-manager
  flag: volume-host-allow-local-loopback
  fix: remove it
  source: https://github.com/kubernetes/kubernetes/pull/124017
- component: kube-controller-manager
  flag: horizontal-pod-autoscaler-upscale-delay
  fix: "remove it: it has had no effect since 1.12"
  source: https://github.com/kubernetes/kubernetes/pull/124948
- component: kube-controller-manager
  flag: horizontal-pod-autoscaler-downscale-delay
  fix: "remove it: it has had no effect since 1.12"
  source: https://github.com/kubernetes/kubernetes/pull/124948
- component: kube-proxy
  flag: proxy-port-range
  fix: "remove it: it had no effect"
  source: https://github.com/kubernetes/kubernetes/pull/126293

# feature gates that v1.30.14 has and v1.31.14 has not (pkg/features and the modules under staging/)
removedGates:
- gate: APIPriorityAndFairness
  value: true
  defaultSince: "1.28"
  source: &gates https://github.com/kubernetes/kubernetes/blob/v1.31.14/pkg/features/kube_features.go
- {gate: CSIMigrationRBD, source: *gates}
- {gate: CSINodeExpandSecret, value: true, defaultSince: "1.28", source: *gates}
- {gate: ConsistentHTTPGetHandlers, value: true, defaultSince: "1.28", source: *gates}
- {gate: CustomResourceValidationExpressions, value: true, defaultSince: "1.28", source: *gates}
- {gate: DefaultHostNetworkHostPortsInPodTemplates, value: false, defaultSince: "1.28", source: *gates}
- {gate: InTreePluginAWSUnregister, source: *gates}
- {gate: InTreePluginAzureDiskUnregister, source: *gates}
- {gate: InTreePluginAzureFileUnregister, source: *gates}
- {gate: InTreePluginGCEUnregister, source: *gates}
- {gate: InTreePluginOpenStackUnregister, source: *gates}
- {gate: InTreePluginRBDUnregister, source: *gates}
- {gate: InTreePluginvSphereUnregister, source: *gates}
- {gate: JobReadyPods, value: true, defaultSince: "1.28", source: *gates}
- {gate: ReadWriteOncePod, value: true, defaultSince: "1.28", source: *gates}
- {gate: ServiceNodePortStaticSubrange, value: true, defaultSince: "1.28", source: *gates}
- {gate: SkipReadOnlyValidationGCE, value: true, defaultSince: "1.29", source: *gates}
- gate: UpgradeAddonsBeforeControlPlane
  value: false
  defaultSince: "1.28"
  components: [kubeadm]
  source: https://github.com/kubernetes/kubernetes/pull/124715

removedAdmissionPlugins:
- {plugin: PersistentVolumeLabel, source: "https://github.com/kubernetes/kubernetes/pull/124505"}

removedApis:
- groupVersion: resource.k8s.io/v1alpha2
  stored:
  - podschedulingcontexts
  - resourceclaimparameters
  - resourceclaims
  - resourceclaimtemplates
  - resourceclasses
  - resourceclassparameters
  - resourceslices
  source: https://github.com/kubernetes/kubernetes/pull/125488
- groupVersion: networking.k8s.io/v1alpha1
  source: https://github.com/kubernetes/kubernetes/blob/v1.31.14/api/discovery/apis__networking.k8s.io.json
