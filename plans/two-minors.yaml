# Upgrade of sample: v1.35.4 -> v1.36.8 -> v1.37.3
#   Nodes         3 control planes, 3 workers; at most 1 worker at a time
#   etcd          3.6.6 -> 3.7.0
#   API           stays available if 192.0.2.1:6443 fails over: control planes restart one at a time
#   Applications  stay available, if the other nodes have capacity for their pods
#   Data          kept: no evicted pod has data on its node
#   Drains        6 nodes, timeout 15 min (pods can extend it to 2 h); they wait for unfinished work; pods without a controller stop the run
#   Rollback      possible to v1.36.8 only, from backups on the control planes
#   Waivers       none
#
# Generated with: kubectl upgrade-cp plan --to v1.37.3 --via v1.36.8
# `apply` runs exactly the steps under `hops`, in order. It refuses unsafe edits. Comments do not reflect your edits.
#   kubectl upgrade-cp show PLAN                        review it; prints the current summary and the digest
#   kubectl upgrade-cp explain STEP                     what a step does, and the defaults that this file leaves out
#   kubectl upgrade-cp apply PLAN --digest sha256:...   run what was reviewed
apiVersion: upgrade-cp/v2
kind: UpgradePlan
madeBy: "0.2"
cluster: {name: sample, from: v1.35.4, to: v1.37.3, uid: e57f8628-b39f-45ce-91d2-9f598e8027e9, caHash: sha256:517b263282c116e51d9e4a6e961933aef345b6cecd1ac7ebd56068c86026080f}
# Findings of the checks. Every check that is not listed here has passed.
preflight:
- {check: package-holds, result: info, message: "held on every node: kubeadm, kubectl, kubelet; the packages are upgraded despite the hold, which is then restored"}
- check: etcd-minimum
  result: warn
  nodes: [cp1, cp2, cp3]
  message: "etcd is at 3.6.6, but the upgrade to v1.37 requires 3.6.11 first: older etcd 3.6 patch releases may not work alongside a 3.7 member during the rolling upgrade"
  fix: "the plan first upgrades every member to 3.6.11-0, one at a time; https://etcd.io/docs/v3.7/upgrades/upgrade_3_7/"
applications:
  data: {}
availability: {write: lease/upgrade-cp-probe, everySeconds: 1}
hops:
# This hop upgrades only the control planes and their kubelets to v1.36.8. Pools that are not upgraded: workers at v1.35.4. Kubelets may be three minor versions older than the API server, and each hop that a pool skips saves a drain.
- from: v1.35.4
  to: v1.36.8
  stages:
  # All 6 nodes, control planes one at a time, workers 2 at a time: test pod networking before any change.
  - stage: pod-baseline
    targets: all
    workersInParallel: true
    workersAtOnce: 2
    steps:
    - {do: take-pod-baseline}
  # cp1, cp2, cp3, one at a time: download packages; test that the new kubelet starts; pull images.
  - stage: prepare
    targets: [cp1, cp2, cp3]
    steps:
    - {do: fetch-packages, with: {version: v1.36.8}}
    - {do: try-kubelet, with: {version: v1.36.8}}
    - {do: pull-images, with: {version: v1.36.8}}
  # cp1, cp2, cp3, one at a time: back up etcd and /etc/kubernetes.
  # As long as these backups exist, `kubectl upgrade-cp rollback` can undo this hop. Data written after the upgrade is kept.
  - stage: backup
    targets: [cp1, cp2, cp3]
    steps:
    - {do: backup-etcd, with: {before: v1.36.8}}
  # cp1, cp2, cp3, one at a time: test the new control plane on a copy of the data.
  - stage: trial
    targets: [cp1, cp2, cp3]
    steps:
    - {do: try-control-plane, with: {version: v1.36.8}}
  # cp1: forecast the drains on a copy of the data.
  - stage: forecast
    targets: [cp1]
    steps:
    - {do: forecast-drains, with: {version: v1.36.8}}
  # cp1: install kubeadm; run kubeadm's preflight checks; cordon and drain; replace the control plane and its kubelet in one restart; kubeadm upgrade apply.
  # kubeadm first writes the new files to a temporary copy. This node's API server is down for a few seconds while they replace the old ones. `kubeadm upgrade` then finds them up to date and runs its remaining phases.
  # kubeadm-preflight runs kubeadm's checks before the node is changed, so kubeadm-apply need not.
  - stage: first-control-plane
    targets: [cp1]
    steps:
    - {do: mark-node}
    - {do: install-kubeadm, with: {version: v1.36.8}}
    - {do: kubeadm-preflight, with: {version: v1.36.8}}
    - {do: drain-node}
    - {do: replace-control-plane, with: {version: v1.36.8}}
    - {do: wait-node, with: {version: v1.36.8}}
    - {do: wait-control-plane, with: {version: v1.36.8}}
    - {do: wait-etcd, with: {members: 3}}
    - {do: uncordon-node}
    - {do: kubeadm-apply, with: {version: v1.36.8, repeatPreflight: false}}
    - {do: unmark-node}
  # cp2, cp3, one at a time: install kubeadm; cordon and drain; replace the control plane and its kubelet in one restart; kubeadm upgrade node.
  # kubeadm first writes the new files to a temporary copy. This node's API server is down for a few seconds while they replace the old ones. `kubeadm upgrade` then finds them up to date and runs its remaining phases.
  # The steps up to install-kubeadm may run during the first node's kubeadm-preflight.
  - stage: other-control-planes
    targets: [cp2, cp3]
    prepareAhead: true
    steps:
    - {do: mark-node}
    - {do: install-kubeadm, with: {version: v1.36.8}}
    - {do: drain-node}
    - {do: replace-control-plane, with: {version: v1.36.8}}
    - {do: wait-node, with: {version: v1.36.8}}
    - {do: wait-control-plane, with: {version: v1.36.8}}
    - {do: wait-etcd, with: {members: 3}}
    - {do: uncordon-node}
    - {do: kubeadm-node, with: {version: v1.36.8}}
    - {do: unmark-node}
  # The cluster: wait for RBAC access to kubelet-config; wait for CoreDNS and kube-proxy.
  - stage: add-ons
    targets: cluster
    steps:
    - {do: wait-kubelet-config-access}
    - {do: wait-add-ons, with: {version: v1.36.8, timeoutSeconds: 690}}
  # cp1, cp2, cp3, one at a time: delete old images and kubeadm's copies of etcd.
  - stage: clean-up
    targets: [cp1, cp2, cp3]
    steps:
    - {do: clean-up, with: {after: v1.36.8, keepImagesFrom: v1.35.4}}
- from: v1.36.8
  to: v1.37.3
  stages:
  # All 6 nodes, control planes one at a time, workers 2 at a time: download packages; test that the new kubelet starts; pull images.
  - stage: prepare
    targets: all
    workersInParallel: true
    workersAtOnce: 2
    steps:
    - {do: fetch-packages, with: {version: v1.37.3}}
    - {do: try-kubelet, with: {version: v1.37.3}}
    - {do: pull-images, with: {version: v1.37.3}}
  # cp1, cp2, cp3, one at a time: pull etcd's image.
  - stage: prepare-etcd
    targets: [cp1, cp2, cp3]
    steps:
    - {do: pull-etcd, with: {version: v1.36.8, tag: 3.6.11-0}}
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
    - {do: wait-control-plane, with: {version: v1.36.8}}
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
    - {do: wait-add-ons, with: {version: v1.37.3, timeoutSeconds: 690}}
  # Pool workers, 3 nodes, at most 10% at a time: install kubeadm; prepare the new kubelet and its configuration; cordon and drain; replace the kubelet; install kubelet and kubectl; test the node with a pod.
  # Meanwhile, the next nodes run the steps up to prepare-kubelet and stay in service.
  - stage: workers
    targets: {pool: workers}
    maxUnavailable: 10%
    prepareAhead: true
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
  # All 6 nodes, control planes one at a time, workers 2 at a time: delete old images and kubeadm's copies of etcd.
  - stage: clean-up
    targets: all
    workersInParallel: true
    workersAtOnce: 2
    steps:
    - {do: clean-up, with: {after: v1.37.3, keepImagesFrom: v1.36.8}}
# The cluster when the plan was made. `apply` refuses the plan if a control plane has changed since.
clusterConfiguration: {controlPlaneEndpoint: 192.0.2.1:6443, imageRepository: registry.k8s.io, etcd: stacked, etcdImageTag: none}
architectures: [amd64]
controlPlanes:
- name: cp1
  uid: 1f75e07d-19b9-4bf8-890b-d5f4ed69b25b
  address: 192.0.2.11
  hostKey: SHA256:PSKGJESMhZO3klLQ8atcO3iZ+sjYukWs3iiHZd2ZQbM
  versions: {kubelet: v1.35.4, kubeProxy: v1.35.4, apiserver: v1.35.4, controllerManager: v1.35.4, scheduler: v1.35.4, etcd: 3.6.6}
  etcdMember: d1569e5d538abc37
  packages: apt
  repository: v1.35
  held: [kubeadm, kubectl, kubelet]
  manifests:
    etcd: sha256:b6cc61be071b0f0a27fa9500bb8764aa1c9cedfd75f027295cc51bf205ea051c
    kubeApiserver: sha256:d66c6d369644573b7bfd314c6a5724e23a05aefc04dbd9dc4896ffe25912b7eb
    kubeControllerManager: sha256:de30ae9cdc7e6f3279a6fda1b099c3139120aa442157a0f7eaf777d0d738f3b7
    kubeScheduler: sha256:12ae2caf630ab31687f21c4b6ba7f2390e5b5acfea8ae3cc5f47b5e726379926
- name: cp2
  uid: 89965049-f237-4d57-b57a-60eb4d6cf6b8
  address: 192.0.2.12
  hostKey: SHA256:HVFcRIoWaI2GLN4r7tbdLZnPxHUD3q3PQQmCOc+uH9Y
  versions: {kubelet: v1.35.4, kubeProxy: v1.35.4, apiserver: v1.35.4, controllerManager: v1.35.4, scheduler: v1.35.4, etcd: 3.6.6}
  etcdMember: 78e410be21f9f597
  packages: apt
  repository: v1.35
  held: [kubeadm, kubectl, kubelet]
  manifests:
    etcd: sha256:41c0d8e8eb8b86a3d9b8b869016c5634d20930ae8164252379ba477b4ede98a3
    kubeApiserver: sha256:fb99a23ca4befed856d2cef3082033729408d40fd67f6e359124d2dbba7f0058
    kubeControllerManager: sha256:aa347b8d82d09e1378928c3f7d978988034598d291520b23542fd51b0b7038c1
    kubeScheduler: sha256:61da059b57eefa944fc2cd8bd9f3148ef592f03fd2368f2118d52e8fb550a979
- name: cp3
  uid: 5f8a568f-5780-463a-88e5-771c0422f5fb
  address: 192.0.2.13
  hostKey: SHA256:qQvxpP9pynOxp1a7MbBqcBc91pfhMu74MOH8ylr8kpI
  versions: {kubelet: v1.35.4, kubeProxy: v1.35.4, apiserver: v1.35.4, controllerManager: v1.35.4, scheduler: v1.35.4, etcd: 3.6.6}
  etcdMember: b3dec3284ef85564
  packages: apt
  repository: v1.35
  held: [kubeadm, kubectl, kubelet]
  manifests:
    etcd: sha256:7516eead5c1b74be88567e8943377456e2e88a5e970dcee2a9d965feeb937f57
    kubeApiserver: sha256:ed5230403d9d879c5fad9089ea074aebb4074534f7a101c1f646d0dab45f9c65
    kubeControllerManager: sha256:8a90bb7a245a8b3541f01f957c19f13d6cb66eac7dc19c1c40fe5394e4833019
    kubeScheduler: sha256:d2b79b8f0b992f78f3a1fe1a322d0e615d551536cec3ab42fd0ac07beec672bb
pools:
- name: workers
  kubelet: v1.35.4
  packages: apt
  nodes:
  - {name: w1, uid: b4dc1bc1-ce12-4d28-b06f-ea51c836fb6e, address: 192.0.2.101}
  - {name: w2, uid: b186077e-3467-423e-8705-36771afc60c6, address: 192.0.2.102}
  - {name: w3, uid: 5b4724d0-ad6d-4cbd-8ed4-38b16e03a989, address: 192.0.2.103}
# Compressed copy and checksums of the generated plan. `show` uses them to list your edits:
# PDNOjWGLNkRTMFGxyqVYIAGxIWkBxFTMDHQGEZRQAVTNLIEPKXIQKRKykGCCTENAVCqENEDzFxCqWHRzFDDUUGTXGCMIjAMRXQyPOqJOxyAYTEEkzFHZxBYzGHRTQZqqxHGxYyjjFOTGDkTRYAjYYGxZKCMIETxEFyKqRYOyQNDVBGyzQGEIVVTTFxyDMFZMQWWNXCkqVxIKFHDkRzQSQTSGCOZyEyKjNSzxHUOMPkLRULyATZXMzWxPXETQLxLTAPDVSBLWYzMGDNIANUIDBZyxjJNKQFNIzJFzLAEVLECTxxxUNLQHRxqDzjjSFZWKVBNjqNOIBjXAKzFCYYPYjVzADxRDxHxYUNAGExPGZFPUJBXXDjIVDyYTzxyQDIAAJWLLxRDEjUDHXkxNTFPJVTEjZTKUYVHkQQyDzHzYUUkPxKWJQGBkxWSGGjOPXLFqAZTRyXkODRVyJjyDkPNPWJSIXLDqZIIQBJxCDNLCTCzRxMONRRQZYVUCzOJOGCVORjjzLCXALKxkALqWWCZzHKOCVSxDxNYFKPDORSGXUHICKVRLXqJBITSKNXONBBXXSYRJRFSXKOSDWkYjDAFMqFWLxPEWKYkXXFRBVBDDALBWVMVXLZRjNkNNYMWNqADWITKRFSWqDDGkkyHUNRJRDINIOCDLZSZCSjJGyyWRxzNxIAGWByxVYGjGMBPMGOOSJGKzOBASPIEyUOGWkLAjBYqyxFPKYDjLqPRNDKkYBNzPjYGJHFFQNyOxJqDEZKJPVKZzUEyyTDBKUCZVWkYXJMxEJVEqCFRyEYCOVWQVPADXHAOVTKKSAGVxTzxWSFUqXZyMIKEGZJzqWXGZkWYPOAYXEkFAGLjWADZIXHLVXqOAUDPLZGQzRWEJRWOzRGEOqIFyFQZxxXPUCxjqEMFYZKqDMWAqHZSFLHYNLZRUCGkAjXSzISFXZVCJBYkODBPJVNITUCSDHyqLKOTRIRzBWxPCABzFOxPCYBVZHYTXFzNyXYzNDMQLXxzyFDjjqWWzzkCyqykAzxXkTZTIkUVyLGWDyKzRRREONNPRRRDxCZXQBOqNLQZyRXxxLTxqDERXZIjQPyFXFXLSZKxPSBVZjkRZyXjUSCWByyxTXxASzzZWPVPxJzCIjqIYzTyCjUDZUxMINKVDCxNWBjEFQqAQZMIkkYjKkVUQQIHOAyBzLXxRJyZkJDPUXUWyGLLCLkNXKOPSZANMxKTDIVzjkZOYSKLqkSQDBSCJSITzCXNkjkjRPSVGBEAISIVkXAPZyKGAMQNEOULjXQyOqxFYXqKJZVTISjISTJCROJZGQKqYLDCqVJSENFBDGCBRkAZyjYDBARVVHLAjEXMYYFAZRUHNkyLEkOqFDxQIZJEJCQERASySPRWxJPqNAPUETqVSUBNLGQFIWIEOxDWIFGIVzGzYCFBVjNBGjUCqMSIJDBHULOjDCIIKkEWMxJyBqVRkMITzqACYUAYqMTIQIkjDKxSMSNAQkUUKQUKWIBAKEzEkSXBSAjQEjMWJxJSZOjzDKNVCBLIVTFUQUQUJZWYRRJTQSDRHSOEXGOjGIWJONOAIWjAkNLjWRUFIQSEjJkJjySzDRjRyGxMIZAWCBMYUIyXNjCEFOEIJSGSOLWxTDCTTKPqTZDXOzYCzKLANEM
