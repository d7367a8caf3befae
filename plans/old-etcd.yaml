# Upgrade of sample: v1.33.4 -> v1.34.4
#   Nodes         3 control planes, 3 workers; at most 1 worker at a time
#   etcd          3.5.24 -> 3.6.5
#   API           stays available if 192.0.2.1:6443 fails over: control planes restart one at a time
#   Applications  stay available, if the other nodes have capacity for their pods
#   Data          kept: no evicted pod has data on its node
#   Drains        6 nodes, timeout 15 min (pods can extend it to 2 h); they wait for unfinished work; pods without a controller stop the run
#   Rollback      possible to v1.33.4, from backups on the control planes
#   Waivers       none
#
# Generated with: kubectl upgrade-cp plan --to v1.34.4
# `apply` runs exactly the steps under `hops`, in order. It refuses unsafe edits. Comments do not reflect your edits.
#   kubectl upgrade-cp show PLAN                        review it; prints the current summary and the digest
#   kubectl upgrade-cp explain STEP                     what a step does, and the defaults that this file leaves out
#   kubectl upgrade-cp apply PLAN --digest sha256:...   run what was reviewed
apiVersion: upgrade-cp/v2
kind: UpgradePlan
madeBy: "0.2"
cluster: {name: sample, from: v1.33.4, to: v1.34.4, uid: e57f8628-b39f-45ce-91d2-9f598e8027e9, caHash: sha256:517b263282c116e51d9e4a6e961933aef345b6cecd1ac7ebd56068c86026080f}
# Findings of the checks. Every check that is not listed here has passed.
preflight:
- {check: package-holds, result: info, message: "held on every node: kubeadm, kubectl, kubelet; the packages are upgraded despite the hold, which is then restored"}
- check: etcd-minimum
  result: warn
  nodes: [cp1, cp2, cp3]
  message: "etcd is at 3.5.24, but the upgrade to v1.34 requires 3.5.26 first: if a member is older, members that were removed long ago can reappear in etcd 3.6 and break quorum"
  fix: "the plan first upgrades every member to 3.5.32-0, one at a time; https://etcd.io/blog/2025/zombie_members_upgrade/"
applications:
  data: {}
availability: {write: lease/upgrade-cp-probe, everySeconds: 1}
hops:
- from: v1.33.4
  to: v1.34.4
  stages:
  # All 6 nodes, control planes one at a time, workers 2 at a time: download packages; test that the new kubelet starts; pull images; test pod networking before any change.
  - stage: prepare
    targets: all
    workersInParallel: true
    workersAtOnce: 2
    steps:
    - {do: fetch-packages, with: {version: v1.34.4}}
    - {do: try-kubelet, with: {version: v1.34.4}}
    - {do: pull-images, with: {version: v1.34.4}}
    - {do: take-pod-baseline}
  # cp1, cp2, cp3, one at a time: pull etcd's image.
  - stage: prepare-etcd
    targets: [cp1, cp2, cp3]
    steps:
    - {do: pull-etcd, with: {version: v1.33.4, tag: 3.5.32-0}}
  # cp1, cp2, cp3, one at a time: back up etcd and /etc/kubernetes.
  # As long as these backups exist, `kubectl upgrade-cp rollback` can undo this hop. Data written after the upgrade is kept.
  - stage: backup
    targets: [cp1, cp2, cp3]
    steps:
    - {do: backup-etcd, with: {before: v1.34.4}}
  # cp1, cp2, cp3, one at a time: test the new control plane on a copy of the data.
  - stage: trial
    targets: [cp1, cp2, cp3]
    steps:
    - {do: try-control-plane, with: {version: v1.34.4}}
  # cp1: forecast the drains on a copy of the data.
  - stage: forecast
    targets: [cp1]
    steps:
    - {do: forecast-drains, with: {version: v1.34.4}}
  # cp1, cp2, cp3, one at a time: upgrade etcd to a newer patch version.
  - stage: etcd-members
    targets: [cp1, cp2, cp3]
    steps:
    - {do: mark-node}
    - {do: replace-etcd, with: {tag: 3.5.32-0}}
    - {do: wait-control-plane, with: {version: v1.33.4}}
    - {do: wait-etcd, with: {members: 3}}
    - {do: unmark-node}
  # cp1: install kubeadm; run kubeadm's preflight checks; cordon and drain; replace the control plane and its kubelet in one restart; kubeadm upgrade apply.
  # kubeadm first writes the new files to a temporary copy. This node's API server is down for a few seconds while they replace the old ones. `kubeadm upgrade` then finds them up to date and runs its remaining phases.
  # kubeadm-preflight runs kubeadm's checks before the node is changed, so kubeadm-apply need not.
  - stage: first-control-plane
    targets: [cp1]
    steps:
    - {do: mark-node}
    - {do: install-kubeadm, with: {version: v1.34.4}}
    - {do: kubeadm-preflight, with: {version: v1.34.4}}
    - {do: drain-node}
    - {do: replace-control-plane, with: {version: v1.34.4}}
    - {do: wait-node, with: {version: v1.34.4}}
    - {do: wait-control-plane, with: {version: v1.34.4}}
    - {do: wait-etcd, with: {members: 3}}
    - {do: uncordon-node}
    - {do: kubeadm-apply, with: {version: v1.34.4, repeatPreflight: false}}
    - {do: unmark-node}
  # cp2, cp3, one at a time: install kubeadm; cordon and drain; replace the control plane and its kubelet in one restart; kubeadm upgrade node.
  # kubeadm first writes the new files to a temporary copy. This node's API server is down for a few seconds while they replace the old ones. `kubeadm upgrade` then finds them up to date and runs its remaining phases.
  # The steps up to install-kubeadm may run during the first node's kubeadm-preflight.
  - stage: other-control-planes
    targets: [cp2, cp3]
    prepareAhead: true
    steps:
    - {do: mark-node}
    - {do: install-kubeadm, with: {version: v1.34.4}}
    - {do: drain-node}
    - {do: replace-control-plane, with: {version: v1.34.4}}
    - {do: wait-node, with: {version: v1.34.4}}
    - {do: wait-control-plane, with: {version: v1.34.4}}
    - {do: wait-etcd, with: {members: 3}}
    - {do: uncordon-node}
    - {do: kubeadm-node, with: {version: v1.34.4}}
    - {do: unmark-node}
  # The cluster: wait for RBAC access to kubelet-config; wait for CoreDNS and kube-proxy.
  - stage: add-ons
    targets: cluster
    steps:
    - {do: wait-kubelet-config-access}
    - {do: wait-add-ons, with: {version: v1.34.4, timeoutSeconds: 690}}
  # Pool workers, 3 nodes, at most 10% at a time: install kubeadm; prepare the new kubelet and its configuration; cordon and drain; replace the kubelet; install kubelet and kubectl; test the node with a pod.
  # Meanwhile, the next nodes run the steps up to prepare-kubelet and stay in service.
  - stage: workers
    targets: {pool: workers}
    maxUnavailable: 10%
    prepareAhead: true
    steps:
    - {do: mark-node}
    - {do: install-kubeadm, with: {version: v1.34.4}}
    - {do: prepare-kubelet, with: {version: v1.34.4}}
    - {do: drain-node}
    - {do: replace-kubelet, with: {version: v1.34.4}}
    - {do: install-kubelet, with: {version: v1.34.4}}
    - {do: wait-node, with: {version: v1.34.4}}
    - {do: try-pod}
    - {do: uncordon-node}
    - {do: unmark-node}
  # All 6 nodes, control planes one at a time, workers 2 at a time: delete old images and kubeadm's copies of etcd.
  - stage: clean-up
    targets: all
    workersInParallel: true
    workersAtOnce: 2
    steps:
    - {do: clean-up, with: {after: v1.34.4, keepImagesFrom: v1.33.4}}
# The cluster when the plan was made. `apply` refuses the plan if a control plane has changed since.
clusterConfiguration: {controlPlaneEndpoint: 192.0.2.1:6443, imageRepository: registry.k8s.io, etcd: stacked, etcdImageTag: none}
architectures: [amd64]
controlPlanes:
- name: cp1
  uid: 1f75e07d-19b9-4bf8-890b-d5f4ed69b25b
  address: 192.0.2.11
  hostKey: SHA256:PSKGJESMhZO3klLQ8atcO3iZ+sjYukWs3iiHZd2ZQbM
  versions: {kubelet: v1.33.4, kubeProxy: v1.33.4, apiserver: v1.33.4, controllerManager: v1.33.4, scheduler: v1.33.4, etcd: 3.5.24}
  etcdMember: d1569e5d538abc37
  packages: apt
  repository: v1.33
  held: [kubeadm, kubectl, kubelet]
  manifests:
    etcd: sha256:87e80358a22ad71634b34f82607f3c4d41586fc11dbfa1a4de393859155474ab
    kubeApiserver: sha256:3aa513fdb4da7884aa04cdfec630d29eedf9fc14e1ac1f10f8fedeab1376acdd
    kubeControllerManager: sha256:296333ffcfc975824955dfeb155b0e4dd079c6790f8583be94a4f5eae4c8742f
    kubeScheduler: sha256:6a0f86508e5539e0d8dac5088e03ab1423ef151e507014e69c5d7d85228267a1
- name: cp2
  uid: 89965049-f237-4d57-b57a-60eb4d6cf6b8
  address: 192.0.2.12
  hostKey: SHA256:HVFcRIoWaI2GLN4r7tbdLZnPxHUD3q3PQQmCOc+uH9Y
  versions: {kubelet: v1.33.4, kubeProxy: v1.33.4, apiserver: v1.33.4, controllerManager: v1.33.4, scheduler: v1.33.4, etcd: 3.5.24}
  etcdMember: 78e410be21f9f597
  packages: apt
  repository: v1.33
  held: [kubeadm, kubectl, kubelet]
  manifests:
    etcd: sha256:54a200c8a3e2e9624f9b45c873d9cf1580893d020b169e74c5538f4dc7039965
    kubeApiserver: sha256:95fe1e60022d49290350064f2d7eba6822d948bb076dcbc5b96bc2dc65096da6
    kubeControllerManager: sha256:ca92d9b134bc06177ee6f951658e3052771ba53996bae5d242856bb0c6a75f9b
    kubeScheduler: sha256:10286105c4f628f6a83dfe3f08d743ac20a399f4303ae2cf900dd6d89072acca
- name: cp3
  uid: 5f8a568f-5780-463a-88e5-771c0422f5fb
  address: 192.0.2.13
  hostKey: SHA256:qQvxpP9pynOxp1a7MbBqcBc91pfhMu74MOH8ylr8kpI
  versions: {kubelet: v1.33.4, kubeProxy: v1.33.4, apiserver: v1.33.4, controllerManager: v1.33.4, scheduler: v1.33.4, etcd: 3.5.24}
  etcdMember: b3dec3284ef85564
  packages: apt
  repository: v1.33
  held: [kubeadm, kubectl, kubelet]
  manifests:
    etcd: sha256:1ce720f1e24b578f30e607dd64f672d7918f262d8794f2dea2ed75d40b81ea54
    kubeApiserver: sha256:9b308248b99126a4ebf1257e36ed71750e60d06f054e62476be7a666f513a302
    kubeControllerManager: sha256:d6639524aa9dd24acbe50aeef2bc93ceea06fa9a01d1585bc10053cd77964c2e
    kubeScheduler: sha256:b28b9c4de519a9a40da0f0cbb4ba68c08af12a7395d006203144cce58f4cb8c1
pools:
- name: workers
  kubelet: v1.33.4
  packages: apt
  nodes:
  - {name: w1, uid: b4dc1bc1-ce12-4d28-b06f-ea51c836fb6e, address: 192.0.2.101}
  - {name: w2, uid: b186077e-3467-423e-8705-36771afc60c6, address: 192.0.2.102}
  - {name: w3, uid: 5b4724d0-ad6d-4cbd-8ed4-38b16e03a989, address: 192.0.2.103}
# Compressed copy and checksums of the generated plan. `show` uses them to list your edits:
# PDNOjVjLVyRTMFGyyxLjAKkVCzPQADQJITZGEZRUSVTNLKZyKZKRPRRyERLAZNTMOPJyQKXzXWDJATCCJATNYUNLFjxEDYXYXTHXPTAHKNxLPzBBBDUCWFMSqZBAVNjkAZXVWIYqFQBQTVGCWTLCWQZZECTJCNRKQxEQBLkAOjzQEUYVWzFSBWTkAxVjKkPDBACYKUPFGJqIkHRRPjPHSSIQHBjXRHkVxzLNCFNUkKGXxyxWBSjACTINWRBGyQWNBKOHOTVFxRCFWZJWMDWJPjUFDIXQLOIMTSUyDqXUQPxkSYWyLPOITLIDkVCWUYVxOGPUUAMOVWIjMkGTUQYQTNWCVVyqkPRGFNKHKSTVXyzTIqkGQqkHKDQSkTBTNOUWCKEXEXAqXIAjIFKHXFXkqFAVxQDRXBLqCWyNzLJzTCHCMAOTOHZqAzyyNFBJWWPDMIqCyPxjRFkkWWQGzAqXTRRRBLkkjNDSkyzVVPZzQGBzjZIKHEKMUQFzGOTZBTQIFLPRzMIZUCDjYMjKEIWWSBOzDLESSqETCWRxMDOFXYLzCjEHXCQjFMQPYxVZVASKFBZjzxzyPJFWUNVIKIOHUAHTzCIZJQLFxODWMzNSkBJOCHTJDWzEMqkLPIIjTKyLIzVyXVSVFzSjyAYQYkkDEGBkRNNxkqDTOHzDUjKXTPZPFYJVxXjPkFIIQUKKXxPDSxBAXBTkQMMQLUWLJYkVxRjZPRDkBByHZKKOCjVQqRRRPKOWOJkTHyVENEGVBxkSxSjUOBEVCYPAPEDSNMYJPNIONXLOKUTVGzWYPNKPyHRGHqkPqDVXzFCqUNSFJXVXYFADSRxKXKNDzExVDyWLSMzDWjPIqAZUFUUqICSRYkANVIOCXMYHOUHNIQEjUxRHEYjqzLRyWMOjzjPHzKTJLEVHjNRzJEXyyVxxKUJZxGGjHqGHzqBJJDqMMUWHXyXGBKGHKyCyYAMLXqKLjNYAkTzBIZQPYNSqTGTyCFNjqZNPyABVHjDDVVKJBOzRCZqIkUAOQLZNTzyyTHHGzPZNSGWYYkLKKxqJQKTxFzZQPTOJCKGMLGJCPyFJSFjzWRMKLENOOPAMLPQyTqjJzAyFyRBYxKEjOHKPIxVSLOJFNHDBMMEPSOPNFAJQRFFJIxKJWKKNHBACNxjZUDqLMDKPSYKZSJSCSKZSDjPjPqxJLXRxVNBKERRUKASFCLPNJGDWGzQUWqYRPjXLQVVCOISCUQQqyPjIqWPkCPYAWjDFQVJWMRkQSFAqMETWkORKTCLQZBJJYLyCzNVOjRDyUMVYEQYjMkYYYHSKGxWOjzzDTCVQjWESCUILEOEHQOTkGIRMYFMQNDFHzTxGRjSJCXEqGJELLCYRQPEOZEOMyqEIGEGBqYqSIIYQXzOIBYJzHNqWEUZTZTZIRXUVPUNUYPUHIGqROQzMXZTBXAMDVDIJLjYHTQXYNTUBJEZEZQZAYODyzINjCHUIGA
