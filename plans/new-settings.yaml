# Maintenance of sample: Kubernetes stays at v1.36.3
#   Nodes         3 control planes, 2 workers; at most 1 worker at a time
#   etcd          3.6.8
#   Maintenance   rolls out the current kubeadm-config and kubelet-config
#   API           stays available if 192.0.2.1:6443 fails over: control planes restart one at a time
#   Applications  keep running: no node is drained
#   Data          kept: no node is drained
#   Drains        none
#   Rollback      not applicable: the Kubernetes version does not change
#   Waivers       none
#
# Generated with: kubectl upgrade-cp plan --reconfigure --no-availability-probe
# `apply` runs exactly the steps under `hops`, in order. It refuses unsafe edits. Comments do not reflect your edits.
#   kubectl upgrade-cp show PLAN                        review it; prints the current summary and the digest
#   kubectl upgrade-cp explain STEP                     what a step does, and the defaults that this file leaves out
#   kubectl upgrade-cp apply PLAN --digest sha256:...   run what was reviewed
apiVersion: upgrade-cp/v2
kind: UpgradePlan
madeBy: "0.2"
cluster: {name: sample, from: v1.36.3, to: v1.36.3, uid: e57f8628-b39f-45ce-91d2-9f598e8027e9, caHash: sha256:517b263282c116e51d9e4a6e961933aef345b6cecd1ac7ebd56068c86026080f}
# Findings of the checks. Every check that is not listed here has passed.
preflight:
- check: reconfiguration
  result: info
  message: "cp1, cp2, cp3: kube-apiserver.yaml is updated to match the current kubeadm-config"
  diff:
  - "+ --event-ttl: 2h"
- check: reconfiguration
  result: info
  message: "cp1, cp2, cp3, w1, w2: the kubelet's config.yaml is updated to match the current kubelet-config"
  diff:
  - "+ maxPods: 200"
hops:
- from: v1.36.3
  to: v1.36.3
  stages:
  # cp1, cp2, cp3, w1, w2, control planes one at a time, workers 20 at a time: preserve settings that kubeadm would overwrite.
  - stage: keep-settings
    targets: [cp1, cp2, cp3, w1, w2]
    workersInParallel: true
    steps:
    - do: keep-settings
      with:
        settings: []
        regenerated:
        - kubelet/maxPods
  # All 5 nodes, control planes one at a time, workers 2 at a time: test that the new kubelet starts; test pod networking before any change.
  - stage: prepare
    targets: all
    workersInParallel: true
    workersAtOnce: 2
    steps:
    - {do: try-kubelet, with: {version: v1.36.3}}
    - {do: take-pod-baseline}
  # cp1, cp2, cp3, one at a time: back up etcd and /etc/kubernetes.
  - stage: backup
    targets: [cp1, cp2, cp3]
    steps:
    - {do: backup-etcd, with: {before: v1.36.3}}
  # cp1, cp2, cp3, one at a time: test the new control plane on a copy of the data.
  - stage: trial
    targets: [cp1, cp2, cp3]
    steps:
    - {do: try-control-plane, with: {version: v1.36.3, addOns: false}}
  # cp1, cp2, cp3, one at a time: apply the new configuration in one restart.
  # kubeadm first writes the new files to a temporary copy. This node's API server is down for a few seconds while they replace the old ones.
  - stage: control-planes
    targets: [cp1, cp2, cp3]
    steps:
    - {do: mark-node}
    - {do: reconfigure-node}
    - {do: wait-node}
    - {do: wait-control-plane, with: {version: v1.36.3}}
    - {do: wait-etcd, with: {members: 3}}
    - {do: unmark-node}
  # Pool workers, 2 nodes, at most 10% at a time: apply the new configuration in one restart; test the node with a pod.
  - stage: workers
    targets: {pool: workers}
    maxUnavailable: 10%
    steps:
    - {do: mark-node}
    - {do: reconfigure-node}
    - {do: wait-node}
    - {do: try-pod}
    - {do: unmark-node}
# The cluster when the plan was made. `apply` refuses the plan if a control plane has changed since.
clusterConfiguration: {controlPlaneEndpoint: 192.0.2.1:6443, imageRepository: registry.k8s.io, etcd: stacked, etcdImageTag: none}
reviewedConfiguration: {kubeadmConfig: sha256:023d86bb069b6cec53abd3210b782050ecbd45c217ec888ac91fb08b844133d7, kubeletConfig: sha256:012ce242189985b064412a70fd4df7f7181f8f6bca820ab1c5800a86c5356c79}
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
  newManifests: {kubeApiserver: sha256:440c7a4dda769875b085f77acd7f823b11cc3b33a6fa42a4b23575a74356689c}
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
  newManifests: {kubeApiserver: sha256:440c7a4dda769875b085f77acd7f823b11cc3b33a6fa42a4b23575a74356689c}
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
  newManifests: {kubeApiserver: sha256:440c7a4dda769875b085f77acd7f823b11cc3b33a6fa42a4b23575a74356689c}
pools:
- name: workers
  kubelet: v1.36.3
  packages: apt
  nodes:
  - {name: w1, uid: b4dc1bc1-ce12-4d28-b06f-ea51c836fb6e, address: 192.0.2.101}
  - {name: w2, uid: b186077e-3467-423e-8705-36771afc60c6, address: 192.0.2.102}
# Compressed copy and checksums of the generated plan. `show` uses them to list your edits:
# PDNLjUZxNzNTAEGxzMVYQAGxVRMKELGkCLAKCLJjMRFFBNCTqHQUIHTFIEPRISGKVYIzRPqXWJKSOUTEEPENBRIGxzPLWyzPxkCFKqjIHYIkEVMNxHzDjIVVVIJLECzOYPSXkjBCQRMDKzAkBMMZxUAxzkjEUSEBkBqANLONxPGJYUUOBAxEGjYSyKNTPQMMyCDHMPzBRTWNjjjPGqyWZLkUQHNDZVCPUCQSZMKMRDKSkxSZMOYyTGkVxWCJVkXFZLSHNGjqLjHNQAjqzPGjXMGGBRVxIYCRXRDHXJDIKMWNDTRLzDZjJBAZkJVTINVAOFWMZSLxSyETxyyFHkLNYVNDjPPJqOkTKYPkYXWKxTWISPHPDQkVPxLFBXDyHCADAVxIjESyBIDMXPGGqNIHjCVqNCNxWWyZkTIHJZTkNCqkQjCKKEVIjYjJSyLFNZjQPjyGGNYFVZVKWVPJGUSxIyDVCYZQEQRqjjXLVBGSqBMMPIEIzGqKACTUqHKUVYDIyQNFjBqZMyWqNKPUDZZHWNPyHjBqOKPKMAKRKVVJEMSyIDNWVVDkULkTxEXXEPEQqxDKTqUSzVLqjzISXxVNQQKyIJNDUqXAPzzHzIzKJkAxkxRNMxyIXPBQNXSZIyHEVYBICXYPFTYFGHVFKFqNPRLYkExKTGXZSQXCTDzZFHUDqjSZqkMxMMQRVUQOEMIMYPZRPRLAkVFINMFyqSkQCIXGGJBBTyKXCHZXxjKPkXHLzVxCKFqWjWJAzWIIVxINLJPLTNPxYBDJTXBKPVQKDDBRqYIkzTXIJjCATDGXMGxPEkyDDjxOEPZBMOQQyzSMCxTYGGTXHHXFDDAqVYYPLZJKHVAUBqkNNjIVXNjTYNRISPVHFGPJXPPSNGMFRqIFARyPjNRVOyPSAWyQKADDDBOJGRSSAjMICKTxGIKkYJBCYFyLqCyDjxyAQkQZULQCBHIUWjGykzjHYHxQGCTBEEGDVEWGKCqQNOYUVyOxLxRWQJxV
