# Rules for upgrades to v1.32. A minor is known to upgrade-cp when it has such a file.
minor: "1.32"
cgroupV1: supported
endOfLife: {date: "2026-02-28", source: "https://github.com/kubernetes/website/blob/main/data/releases/eol.yaml"}

undrained:
  hazards:
  - pods: restarted-container-with-devices
    first: 1.32.0
    what: a restarted kubelet can fail a running pod whose container has a device and has restarted before
    fix: recreate these pods, or upgrade to v1.34.7, v1.35.4, v1.36.0 or later
    source: https://github.com/kubernetes/kubernetes/pull/135485

images:
- first: 1.32.0
  last: 1.32.9
  etcd: 3.5.16-0
  coredns: v1.11.3
  pause: "3.10"
  source: https://github.com/kubernetes/kubernetes/blob/v1.32.9/cmd/kubeadm/app/constants/constants.go
- first: 1.32.13
  last: 1.32.13
  etcd: 3.5.24-0
  coredns: v1.11.3
  pause: "3.10"
  source: https://github.com/kubernetes/kubernetes/blob/v1.32.13/cmd/kubeadm/app/constants/constants.go

containerd:
  # what containerd's maintainers test; neither kubeadm nor the kubelet requires it
  recommended:
    lines:
    - {line: "2.1", minimum: 2.1.0}
    - {line: "2.0", minimum: 2.0.1}
    - {line: "1.7", minimum: 1.7.24}
    - {line: "1.6", minimum: 1.6.36}
    source: https://containerd.io/releases/#kubernetes-support

badPatches:
- version: v1.32.0
  why: its kubeadm installs kube-proxy even if proxy.disabled is set
  fix: go to v1.32.1 or later
  source: https://github.com/kubernetes/kubeadm/issues/3137

# feature gates that v1.31.14 has and v1.32.9 has not (pkg/features and the modules under staging/)
removedGates:
- gate: CloudDualStackNodeIPs
  value: true
  defaultSince: "1.29"
  source: &gates https://github.com/kubernetes/kubernetes/blob/v1.32.9/pkg/features/kube_features.go
- {gate: DRAControlPlaneController, value: false, defaultSince: "1.31", source: *gates}
- {gate: HPAContainerMetrics, value: true, defaultSince: "1.28", source: *gates}
- {gate: KMSv2, value: true, defaultSince: "1.29", source: *gates}
- {gate: KMSv2KDF, value: true, defaultSince: "1.29", source: *gates}
- {gate: LegacyServiceAccountTokenCleanUp, value: true, defaultSince: "1.29", source: *gates}
- {gate: MinDomainsInPodTopologySpread, value: true, defaultSince: "1.28", source: *gates}
- {gate: NewVolumeManagerReconstruction, value: true, defaultSince: "1.28", source: *gates}
- {gate: NodeOutOfServiceVolumeDetach, value: true, defaultSince: "1.28", source: *gates}
- {gate: PodHostIPs, value: true, defaultSince: "1.29", source: *gates}
- {gate: ServerSideApply, value: true, defaultSince: "1.28", source: *gates}
- {gate: ServerSideFieldValidation, value: true, defaultSince: "1.28", source: *gates}
- {gate: StableLoadBalancerNodeSet, value: true, defaultSince: "1.28", source: *gates}
- {gate: ValidatingAdmissionPolicy, value: true, defaultSince: "1.30", source: *gates}
- {gate: ZeroLimitedNominalConcurrencyShares, value: true, defaultSince: "1.30", source: *gates}

lockedGates:
- gate: AllowServiceLBStatusOnNonLB
  value: false
  source: &locked https://github.com/kubernetes/kubernetes/blob/v1.32.13/test/featuregates_linter/test_data/versioned_feature_list.yaml
- {gate: ComponentSLIs, value: true, source: *locked}
- {gate: CronJobsScheduledAnnotation, value: true, source: *locked}
- {gate: CustomResourceFieldSelectors, value: true, source: *locked}
- {gate: LoadBalancerIPMode, value: true, source: *locked}
- {gate: MemoryManager, value: true, source: *locked}
- {gate: PodIndexLabel, value: true, source: *locked}
- {gate: RetryGenerateName, value: true, source: *locked}
- {gate: ServiceAccountTokenJTI, value: true, source: *locked}
- {gate: ServiceAccountTokenNodeBindingValidation, value: true, source: *locked}
- {gate: ServiceAccountTokenPodNodeInfo, value: true, source: *locked}
- {gate: SizeMemoryBackedVolumes, value: true, source: *locked}
- {gate: StatefulSetAutoDeletePVC, value: true, source: *locked}
- {gate: StrictCostEnforcementForVAP, value: true, source: *locked}
- {gate: StrictCostEnforcementForWebhooks, value: true, source: *locked}
- {gate: StructuredAuthorizationConfiguration, value: true, source: *locked}

removedApis:
- groupVersion: flowcontrol.apiserver.k8s.io/v1beta3
  source: https://kubernetes.io/docs/reference/using-api/deprecation-guide/#flowcontrol-resources-v132
- groupVersion: coordination.k8s.io/v1alpha1
  stored: [leasecandidates]
  source: https://github.com/kubernetes/kubernetes/tree/v1.32.9/pkg/apis/coordination
- groupVersion: authentication.k8s.io/v1alpha1
  source: https://github.com/kubernetes/kubernetes/blob/v1.32.13/api/discovery/apis__authentication.k8s.io.json
