# Upgrade of sample: v1.36.3 -> v1.37.3
#   Nodes         3 control planes, 1 worker, 2 rollouts by Machine controllers; at most 1 worker at a time
#   etcd          3.6.8 -> 3.7.0
#   API           stays available if 192.0.2.1:6443 fails over: control planes restart one at a time
#   Applications  stay available, if the other nodes have capacity for their pods
#   Data          kept: no evicted pod has data on its node
#   Drains        4 nodes, timeout 15 min (pods can extend it to 2 h); they wait for unfinished work; pods without a controller stop the run
#   Rollback      possible to v1.36.3, from backups on the control planes
#   Waivers       none
#
# Generated with: kubectl upgrade-cp plan --to v1.37.3
# `apply` runs exactly the steps under `hops`, in order. It refuses unsafe edits. Comments do not reflect your edits.
#   kubectl upgrade-cp show PLAN                        review it; prints the current summary and the digest
#   kubectl upgrade-cp explain STEP                     what a step does, and the defaults that this file leaves out
#   kubectl upgrade-cp apply PLAN --digest sha256:...   run what was reviewed
apiVersion: upgrade-cp/v2
kind: UpgradePlan
madeBy: "0.2"
cluster: {name: sample, from: v1.36.3, to: v1.37.3, uid: e57f8628-b39f-45ce-91d2-9f598e8027e9, caHash: sha256:517b263282c116e51d9e4a6e961933aef345b6cecd1ac7ebd56068c86026080f}
# Findings of the checks. Every check that is not listed here has passed.
preflight:
- {check: package-holds, result: info, message: "held on every node: kubeadm, kubectl, kubelet; the packages are upgraded despite the hold, which is then restored"}
- check: etcd-minimum
  result: warn
  nodes: [cp1, cp2, cp3]
  message: "etcd is at 3.6.8, but the upgrade to v1.37 requires 3.6.11 first: older etcd 3.6 patch releases may not work alongside a 3.7 member during the rolling upgrade"
  fix: "the plan first upgrades every member to 3.6.11-0, one at a time; https://etcd.io/docs/v3.7/upgrades/upgrade_3_7/"
- check: machine-drains
  result: info
  message: "if a drain in MachineDeployment kube-system/prod-pool1 takes longer than 2 h (the default of machine-controller's -skip-eviction-after), the Machine is deleted regardless of PodDisruptionBudgets"
- check: machine-drains
  result: info
  message: "if a drain in MachineDeployment kube-system/prod-pool2 takes longer than 2 h (the default of machine-controller's -skip-eviction-after), the Machine is deleted regardless of PodDisruptionBudgets"
applications:
  data: {}
availability: {write: lease/upgrade-cp-probe, everySeconds: 1}
hops:
- from: v1.36.3
  to: v1.37.3
  stages:
  # All 4 nodes, control planes one at a time, workers 2 at a time: download packages; test that the new kubelet starts; pull images; test pod networking before any change.
  - stage: prepare
    targets: all
    workersInParallel: true
    workersAtOnce: 2
    steps:
    - {do: fetch-packages, with: {version: v1.37.3}}
    - {do: try-kubelet, with: {version: v1.37.3}}
    - {do: pull-images, with: {version: v1.37.3}}
    - {do: take-pod-baseline}
  # cp1, cp2, cp3, one at a time: pull etcd's image.
  - stage: prepare-etcd
    targets: [cp1, cp2, cp3]
    steps:
    - {do: pull-etcd, with: {version: v1.36.3, tag: 3.6.11-0}}
  # cp1, cp2, cp3, one at a time: back up etcd and /etc/kubernetes.
  # As long as these backups exist, `kubectl upgrade-cp rollback` can undo this hop. Data written after the upgrade is kept.
  - stage: backup
    targets: [cp1, cp2, cp3]
    steps:
    - {do: backup-etcd, with: {before: v1.37.3}}
  # cp1, cp2, cp3, one at a time: test the new control plane on a copy of the data.
  - stage: trial
    targets: [cp1, cp2, cp3]
    steps:
    - {do: try-control-plane, with: {version: v1.37.3}}
  # cp1: forecast the drains on a copy of the data.
  - stage: forecast
    targets: [cp1]
    steps:
    - {do: forecast-drains, with: {version: v1.37.3}}
  # cp1, cp2, cp3, one at a time: upgrade etcd to a newer patch version.
  - stage: etcd-members
    targets: [cp1, cp2, cp3]
    steps:
    - {do: mark-node}
    - {do: replace-etcd, with: {tag: 3.6.11-0}}
    - {do: wait-control-plane, with: {version: v1.36.3}}
    - {do: wait-etcd, with: {members: 3}}
    - {do: unmark-node}
  # cp1: install kubeadm; run kubeadm's preflight checks; cordon and drain; replace the control plane and its kubelet in one restart; kubeadm upgrade apply.
  # kubeadm first writes the new files to a temporary copy. This node's API server is down for a few seconds while they replace the old ones. `kubeadm upgrade` then finds them up to date and runs its remaining phases.
  # kubeadm-preflight runs kubeadm's checks before the node is changed, so kubeadm-apply need not.
  - stage: first-control-plane
    targets: [cp1]
    steps:
    - {do: mark-node}
    - {do: install-kubeadm, with: {version: v1.37.3}}
    - {do: kubeadm-preflight, with: {version: v1.37.3}}
    - {do: drain-node}
    - {do: replace-control-plane, with: {version: v1.37.3}}
    - {do: wait-node, with: {version: v1.37.3}}
    - {do: wait-control-plane, with: {version: v1.37.3}}
    - {do: wait-etcd, with: {members: 3}}
    - {do: uncordon-node}
    - {do: kubeadm-apply, with: {version: v1.37.3, repeatPreflight: false}}
    - {do: unmark-node}
  # cp2, cp3, one at a time: install kubeadm; cordon and drain; replace the control plane and its kubelet in one restart; kubeadm upgrade node.
  # kubeadm first writes the new files to a temporary copy. This node's API server is down for a few seconds while they replace the old ones. `kubeadm upgrade` then finds them up to date and runs its remaining phases.
  # The steps up to install-kubeadm may run during the first node's kubeadm-preflight.
  - stage: other-control-planes
    targets: [cp2, cp3]
    prepareAhead: true
    steps:
    - {do: mark-node}
    - {do: install-kubeadm, with: {version: v1.37.3}}
    - {do: drain-node}
    - {do: replace-control-plane, with: {version: v1.37.3}}
    - {do: wait-node, with: {version: v1.37.3}}
    - {do: wait-control-plane, with: {version: v1.37.3}}
    - {do: wait-etcd, with: {members: 3}}
    - {do: uncordon-node}
    - {do: kubeadm-node, with: {version: v1.37.3}}
    - {do: unmark-node}
  # The cluster: wait for RBAC access to kubelet-config; wait for CoreDNS and kube-proxy.
  - stage: add-ons
    targets: cluster
    steps:
    - {do: wait-kubelet-config-access}
    - {do: wait-add-ons, with: {version: v1.37.3, timeoutSeconds: 750}}
  # Pool workers, 1 node: install kubeadm; prepare the new kubelet and its configuration; cordon and drain; replace the kubelet; install kubelet and kubectl; test the node with a pod.
  - stage: workers
    targets: {pool: workers}
    maxUnavailable: 10%
    steps:
    - {do: mark-node}
    - {do: install-kubeadm, with: {version: v1.37.3}}
    - {do: prepare-kubelet, with: {version: v1.37.3}}
    - {do: drain-node}
    - {do: replace-kubelet, with: {version: v1.37.3}}
    - {do: install-kubelet, with: {version: v1.37.3}}
    - {do: wait-node, with: {version: v1.37.3}}
    - {do: try-pod}
    - {do: uncordon-node}
    - {do: unmark-node}
  # MachineDeployments kube-system/prod-pool1 (2 Machines, maxSurge 1, maxUnavailable 0), kube-system/prod-pool2 (4 Machines, maxSurge 1, maxUnavailable 0), one at a time: upgrade the MachineDeployment and wait for its rollout.
  - stage: machine-deployments
    targets: machineDeployments
    steps:
    - {do: upgrade-machine-deployment, with: {version: v1.37.3}}
  # All 4 nodes, control planes one at a time, workers 2 at a time: delete old images and kubeadm's copies of etcd.
  - stage: clean-up
    targets: all
    workersInParallel: true
    workersAtOnce: 2
    steps:
    - {do: clean-up, with: {after: v1.37.3, keepImagesFrom: v1.36.3}}
# The cluster when the plan was made. `apply` refuses the plan if a control plane has changed since.
clusterConfiguration: {controlPlaneEndpoint: 192.0.2.1:6443, imageRepository: registry.k8s.io, etcd: stacked, etcdImageTag: none}
architectures: [amd64]
controlPlanes:
- name: cp1
  uid: 1f75e07d-19b9-4bf8-890b-d5f4ed69b25b
  address: 192.0.2.11
  hostKey: SHA256:PSKGJESMhZO3klLQ8atcO3iZ+sjYukWs3iiHZd2ZQbM
  versions: {kubelet: v1.36.3, kubeProxy: v1.36.3, apiserver: v1.36.3, controllerManager: v1.36.3, scheduler: v1.36.3, etcd: 3.6.8}
  etcdMember: d1569e5d538abc37
  packages: apt
  repository: v1.36
  held: [kubeadm, kubectl, kubelet]
  manifests:
    etcd: sha256:c9daca179ef9db76196ee14b50a18169a8eb2a7b56e653a9da93a06a7ccdcfc2
    kubeApiserver: sha256:52b6c7fef9a4444df95288fc5a5fc5e379d18867a8ee0f0d9a06353c73e08526
    kubeControllerManager: sha256:d2a2144d7eea0eed0564a42cfd3935df3853720597555d15ac0ffc1c25e0e3e6
    kubeScheduler: sha256:441ca1410d707a92fbc87abec95b93be7ead0c4eaad97899566bac9cd9e4848c
- name: cp2
  uid: 89965049-f237-4d57-b57a-60eb4d6cf6b8
  address: 192.0.2.12
  hostKey: SHA256:HVFcRIoWaI2GLN4r7tbdLZnPxHUD3q3PQQmCOc+uH9Y
  versions: {kubelet: v1.36.3, kubeProxy: v1.36.3, apiserver: v1.36.3, controllerManager: v1.36.3, scheduler: v1.36.3, etcd: 3.6.8}
  etcdMember: 78e410be21f9f597
  packages: apt
  repository: v1.36
  held: [kubeadm, kubectl, kubelet]
  manifests:
    etcd: sha256:ce3d05bb69f854e1c8bc54946c99a464e49804b708cfb9d9e54a1bbb5a4112e6
    kubeApiserver: sha256:b28ffa63c90d6cab446b95840f5220ada5d9bd05b1bfa4cc68bd92da996c81fd
    kubeControllerManager: sha256:d4b3187eeadaa6ac00387a62f2b04a43e169ecf6f617cc252ec0abf4bba70161
    kubeScheduler: sha256:9079eff04f69118a721e1a7f1e21a42a4c955e168468013db10750af82cd3550
- name: cp3
  uid: 5f8a568f-5780-463a-88e5-771c0422f5fb
  address: 192.0.2.13
  hostKey: SHA256:qQvxpP9pynOxp1a7MbBqcBc91pfhMu74MOH8ylr8kpI
  versions: {kubelet: v1.36.3, kubeProxy: v1.36.3, apiserver: v1.36.3, controllerManager: v1.36.3, scheduler: v1.36.3, etcd: 3.6.8}
  etcdMember: b3dec3284ef85564
  packages: apt
  repository: v1.36
  held: [kubeadm, kubectl, kubelet]
  manifests:
    etcd: sha256:26ec2d27e97eb3cea483a0b892f8bfc7526d30f8204b5dece799fda47fba6208
    kubeApiserver: sha256:46076868b9dbac31ff3dcaaad47ab4575c339fa30694d0a1282a1538e56bf59c
    kubeControllerManager: sha256:133dc0cee719165e1799a4dcbeb1c98354e020ce3e0b254496722756eebbbf85
    kubeScheduler: sha256:291b62175c195efd2d68efa1e51c1ebef40aa3c785a2191ec777e702ff193ab4
pools:
- name: workers
  kubelet: v1.36.3
  packages: apt
  nodes:
  - {name: w1, uid: b4dc1bc1-ce12-4d28-b06f-ea51c836fb6e, address: 192.0.2.101}
machineDeployments:
- {namespace: kube-system, name: prod-pool1, uid: 00000000-0000-4000-9000-000000000001, api: cluster.k8s.io/v1alpha1, replicas: 2, version: v1.36.3, strategy: RollingUpdate}
- {namespace: kube-system, name: prod-pool2, uid: 00000000-0000-4000-9000-000000000002, api: cluster.k8s.io/v1alpha1, replicas: 4, version: v1.36.3, strategy: RollingUpdate}
# Compressed copy and checksums of the generated plan. `show` uses them to list your edits:
# PDNOjVjLRzRTMDFyyxLRQCzUCZGzZCHDHCAAzWYXWCTQxWXNVHUEDFXIISEGYCMSHRUTBGHzLkNHDMTRxRSOGKNjUxPAZGHCqMRzSUNGTHJIPxLXTZDVzKEQGQLVFOGDkJxxjGzBMDWUTIAWqjjxqGGKQEYEkNCRHHGDYyABOPqBkGFKXBOXXQIkHLMCUkIkIzCCXDBKjzPEXqAUFWPSFFDYTZJqPxxEPOkYqkVAjVXPJWxXWWTQjjDKUAKjECJVDNYORHCKkGEzNSXMYDMEzVJTGUUALOPWTSUjCzzjjHyVUMPUCZkGFjjAOyIZUWFPDSQRJYGYSZUMUxQNRSMkOFkORMqWGTSWVDVAZxPNVVXyNTEBxTVBYJFYQxWXILJFCHSkIODUAxCCWTTSFSzBIFNqRULIUYAWzSxFUzZSDXGDZJWDqYIzjxNHBAWkFRWFHAXGZXIMkVXNMXXUWRyAUAXCXxOqDSFRPjjXqPqAUNyRyQQOQUZHAXMZONEGOBEVxyHxQNAQFHVYZESEJNNMDVjjOIHNZIDCjSxLDWHXEKPOYCBXKRKPNYLYJVIUQCLFRZxOzTxXURTEOKWFqGFGBSAzJEMzISZzjkVkHRMyBLkURjMWIMkLPJVxJBOVqGHNLKkjxLRAPxUYAMHWBLAxIXWqVIDPNRPBOXJIqNXFqXBWHWXJqOKQRBIUTPWyHFjCJODHXDMZITJHxJIkVzJSZzSFWCDxXSUUqFVDJZKTCWUxNqTQGPxKYKINKDkXZKRVGKBEUCqPCNELSLMYPjXGHEyVDyVOxJXxXBCYRPMPZWkyBVzzFQMkEZASxkNWJIEqCNKQkyWPMSGYjNLXPLOONUzNABGUSCVREGKDDMDWFTYSxTAxKYxVDAVKkVqZGSXCYFTkNWkLVjYkqjVFqTqzIFFxURzzyULVVOOEJYyAzzzBWMXWWSMEYXMSXkFPJKIOFqJZQYRXPUkJVFICKyjQSVFyZXFJFMRNNZxYIYyWxJIEFZIGLXXVIzQjNCGLLxxUWYHzjPVqQqYPYANIZBYMXyYPSkZFHKBTGZNOALCyZTFAqQDzNIkySXZOPqYBAMWkALNxTOSESzCPWUDCZYzRZMWAZxMZZRyRQxDNMTLWIYLQXXzXPHNAVTYzxjGKMUNSMJExQFyPXMzQJMSVSLNWZFNSASLGCzFFORONKRBFZKxMYWCSEQAPTNNDOMDxULJQRNLDCAYyCyWVNqzBCOGDUkEDZXRHJRMKSSDZPIDzNSXZTWVUFJMqVCQYRLMLzKJRxxXOVZzGULzLTYSjRHFGKQPBIqQVzXJRNNzVEzQDVWWHBSQqWKUEQILFGGxWkULETZYUQVjRTkqPPVOjXZyjNGZMyKUZzBQLPJGNjYCZDQYFOGxQLFNIBTyCDSHJqLUSWBMqDYUEqqzByHWNOHUqWIVWLCCDILjGRzBSYWFCqNKUCRqPUOGPEISyqXWORPFZKVWRNMTYXHYAHyBCTJkUZHXPGFOBUFQUqDEKZYKEMZzBQBWLATQzYAjIHOkOM
