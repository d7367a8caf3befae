# Upgrade of sample: v1.36.3 -> v1.36.8
#   Nodes         1 control plane, 1 worker; at most 1 worker at a time
#   etcd          3.6.8
#   API           requests wait while cp1, the only control plane, restarts (in 1 stage)
#   Applications  keep running: no node is drained
#   Data          kept: no node is drained
#   Drains        none
#   Rollback      possible to v1.36.3, from backups on the control planes
#   Waivers       none
#
# Generated with: kubectl upgrade-cp plan --to v1.36.8
# `apply` runs exactly the steps under `hops`, in order. It refuses unsafe edits. Comments do not reflect your edits.
#   kubectl upgrade-cp show PLAN                        review it; prints the current summary and the digest
#   kubectl upgrade-cp explain STEP                     what a step does, and the defaults that this file leaves out
#   kubectl upgrade-cp apply PLAN --digest sha256:...   run what was reviewed
apiVersion: upgrade-cp/v2
kind: UpgradePlan
madeBy: "0.2"
cluster: {name: sample, from: v1.36.3, to: v1.36.8, uid: e57f8628-b39f-45ce-91d2-9f598e8027e9, caHash: sha256:517b263282c116e51d9e4a6e961933aef345b6cecd1ac7ebd56068c86026080f}
# Findings of the checks. Every check that is not listed here has passed.
preflight:
- {check: package-holds, result: info, message: "held on every node: kubeadm, kubectl, kubelet; the packages are upgraded despite the hold, which is then restored"}
- {check: quorum, result: warn, message: "the cluster has a single control plane, so the API is unavailable while etcd and the API server restart"}
availability: {write: lease/upgrade-cp-probe, everySeconds: 1}
hops:
- from: v1.36.3
  to: v1.36.8
  stages:
  # All 2 nodes, control planes one at a time, workers 2 at a time: download packages; test that the new kubelet starts; pull images; test pod networking before any change.
  - stage: prepare
    targets: all
    workersInParallel: true
    workersAtOnce: 2
    steps:
    - {do: fetch-packages, with: {version: v1.36.8}}
    - {do: try-kubelet, with: {version: v1.36.8}}
    - {do: pull-images, with: {version: v1.36.8}}
    - {do: take-pod-baseline}
  # cp1: back up etcd and /etc/kubernetes.
  # As long as these backups exist, `kubectl upgrade-cp rollback` can undo this hop. Data written after the upgrade is kept.
  - stage: backup
    targets: [cp1]
    steps:
    - {do: backup-etcd, with: {before: v1.36.8}}
  # cp1: test the new control plane on a copy of the data.
  - stage: trial
    targets: [cp1]
    steps:
    - {do: try-control-plane, with: {version: v1.36.8}}
  # cp1: install kubeadm; run kubeadm's preflight checks; replace the control plane and its kubelet in one restart; kubeadm upgrade apply.
  # kubeadm first writes the new files to a temporary copy. This node's API server is down for a few seconds while they replace the old ones. `kubeadm upgrade` then finds them up to date and runs its remaining phases.
  # holdConnections makes clients wait for the API server instead of failing. Firewall rules that expire by themselves delay new connections to its port, and its key in etcd's masterleases is deleted, so that the Service `kubernetes` keeps its endpoint. Set the field to false to restart without that.
  # kubeadm-preflight runs kubeadm's checks before the node is changed, so kubeadm-apply need not.
  - stage: first-control-plane
    targets: [cp1]
    steps:
    - {do: mark-node}
    - {do: install-kubeadm, with: {version: v1.36.8}}
    - {do: kubeadm-preflight, with: {version: v1.36.8}}
    - {do: replace-control-plane, with: {holdConnections: true, version: v1.36.8}}
    - {do: wait-node, with: {version: v1.36.8}}
    - {do: wait-control-plane, with: {version: v1.36.8}}
    - {do: wait-etcd, with: {members: 1}}
    - {do: kubeadm-apply, with: {version: v1.36.8, repeatPreflight: false}}
    - {do: unmark-node}
  # The cluster: wait for RBAC access to kubelet-config; wait for CoreDNS and kube-proxy.
  - stage: add-ons
    targets: cluster
    steps:
    - {do: wait-kubelet-config-access}
    - {do: wait-add-ons, with: {version: v1.36.8, timeoutSeconds: 630}}
  # Pool workers, 1 node: install kubeadm; prepare the new kubelet and its configuration; replace the kubelet; install kubelet and kubectl; test the node with a pod.
  - stage: workers
    targets: {pool: workers}
    maxUnavailable: 10%
    steps:
    - {do: mark-node}
    - {do: install-kubeadm, with: {version: v1.36.8}}
    - {do: prepare-kubelet, with: {version: v1.36.8}}
    - {do: replace-kubelet, with: {version: v1.36.8}}
    - {do: install-kubelet, with: {version: v1.36.8}}
    - {do: wait-node, with: {version: v1.36.8}}
    - {do: try-pod}
    - {do: unmark-node}
  # All 2 nodes, control planes one at a time, workers 2 at a time: delete old images and kubeadm's copies of etcd.
  - stage: clean-up
    targets: all
    workersInParallel: true
    workersAtOnce: 2
    steps:
    - {do: clean-up, with: {after: v1.36.8, keepImagesFrom: v1.36.3}}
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
pools:
- name: workers
  kubelet: v1.36.3
  packages: apt
  nodes:
  - {name: w1, uid: b4dc1bc1-ce12-4d28-b06f-ea51c836fb6e, address: 192.0.2.101}
# Compressed copy and checksums of the generated plan. `show` uses them to list your edits:
# PDNLjVSLRzNDAEFyyxLUIKzVQjLTYCAQUQONUVJLxWUjWPSOKUHRGZYCCZHOZWWOKKjOFPkXSIGSSZALBODzNjEJXxqXxzRGLTUykYUNqzASGCAJTGIMEkIXkkJqMCEHBNHSEWAqjxxGSICHYYjxGRTFHDZPAEONyYFXEVPFOkQQKOkSWBJNUNUOTBLRQVJOXTDyANUjkZDGJqJqUzkOOyLkWYHJNWGyNkXLPJqFUqGWUMGYDIEQEZUJRjOIHFExNGRqYGUNXWXRxQEQCXSqEqxGYkRjzkyqUyFJHNxQGNNYPOULjTCHVSRJSUBBjXZRBVyNkJBRyIkMFLNIMjVMSCSVyWUyqxWHGBTkMkCxMqUNCXMMjGjZITEUjzCYCNJSVVZJMUPTUWUHAxyqVCGBFLzVWBHxzOIOPjOCTyQZYWUPJPGPETBUEGIqEkJAOqSGQCyDMTWTEXRIKMjKGIWjDQWXxLXMGFOCLBkYZPJWPAEWNTJKSXRjBJNCUIMDJCLGPSIJOFqPUKxUzNGHIKFOLjXSYEJZSJLQHTIYVFMSzGOjUKXERjONQZZCRyyNPHDOICqLNPELjNUBCVqNqMMHUREXCLFYYQGNQMzxCJyQLJXEyRQYGVOUCqAPzNXNFTCBLIOHVKxLYEOHXCSATYZyVVqQCZONNRAGOODBQkJRkXRWkySRRASQHTWRkKzVLXMFHFJYQEZFVLNPKERYRXyCDHJkIENONyVESWJPkVkxyQJHqzNLHIGZMBAOzSkzzEPGTXjFxLLOPOJFzCZkZTZRVXHVzRXxJCFEyRRIEqOjPAKXXKNOzxQAXkKDyWjUAQIqHkQNQGSRkykjXYzDqFDKKEXZBLqxVVRFXFSNqTKJXPqzjNQNzSGMOWIqkUjLNkSFUQZYQJyRNRNLJRSyYXJCZTzHPYMMZDyNqNXCLMSGTZWDUTzYBSTWCPFYySZVNJROjPMRYZYFJkTIPYPOkKDVKGkIKQWUjyARMMIzWJkPRQxWCyTIOTUUHFLLEUVJOBUFDyCZJXTJLCxUyPxDKZLDQZNWNFKCJGHQTCPUMNBSSkTJRTFDNTTJzPyWOkyCWLGTZADTyCJHjBPAPQjXyRDqIXLNjCTETAJyBqZXZxTUKCCEjzJzTLSUCDBPHyGWSxxFCGPUYQWIXJqZAEWYGTSPCxHCAzqMONHOLAjNqEBABEFUBDDOPYBjFyzxIE
