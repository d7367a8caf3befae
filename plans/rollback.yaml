# Rollback of sample: v1.37.3 -> v1.36.3
#   Nodes         3 control planes, 3 workers; at most 1 worker at a time
#   etcd          3.7.0 -> the version in the backups
#   API           stays available if 192.0.2.1:6443 fails over: control planes restart one at a time
#   Applications  stay available, if the other nodes have capacity for their pods
#   Data          kept: no evicted pod has data on its node
#   Drains        6 nodes, timeout 15 min (pods can extend it to 2 h); they wait for unfinished work; pods without a controller stop the run
#   Rollback      restores the backup f93dad6d-v1.37.3; data written since the upgrade is kept
#   Waivers       none
#
# Generated with: kubectl upgrade-cp rollback
# `apply` runs exactly the steps under `hops`, in order. It refuses unsafe edits. Comments do not reflect your edits.
#   kubectl upgrade-cp show PLAN                        review it; prints the current summary and the digest
#   kubectl upgrade-cp explain STEP                     what a step does, and the defaults that this file leaves out
#   kubectl upgrade-cp apply PLAN --digest sha256:...   run what was reviewed
apiVersion: upgrade-cp/v2
kind: UpgradePlan
madeBy: "0.2"
cluster: {name: sample, from: v1.37.3, to: v1.36.3, uid: e57f8628-b39f-45ce-91d2-9f598e8027e9, caHash: sha256:517b263282c116e51d9e4a6e961933aef345b6cecd1ac7ebd56068c86026080f}
# Findings of the checks. Every check that is not listed here has passed.
preflight:
- {check: package-holds, result: info, message: "held on every node: kubeadm, kubectl, kubelet; the packages are upgraded despite the hold, which is then restored"}
applications:
  data: {}
availability: {write: lease/upgrade-cp-probe, everySeconds: 1}
hops:
- from: v1.37.3
  to: v1.36.3
  stages:
  # All 6 nodes, control planes one at a time, workers 2 at a time: download packages; pull images; test pod networking before any change.
  - stage: prepare
    targets: all
    workersInParallel: true
    workersAtOnce: 2
    steps:
    - {do: fetch-packages, with: {version: v1.36.3, back: true}}
    - {do: pull-images, with: {version: v1.36.3}}
    - {do: take-pod-baseline}
  # cp1, cp2, cp3, one at a time: pull etcd's image.
  - stage: prepare-etcd
    targets: [cp1, cp2, cp3]
    steps:
    - {do: pull-etcd, with: {version: v1.36.3, tag: 3.6.11-0}}
  # cp1, cp2, cp3, one at a time: back up etcd and /etc/kubernetes.
  - stage: backup
    targets: [cp1, cp2, cp3]
    steps:
    - {do: backup-etcd, with: {before: v1.36.3}}
  # cp1, cp2, cp3, one at a time: test the new control plane on a copy of the data.
  - stage: trial
    targets: [cp1, cp2, cp3]
    steps:
    - {do: try-control-plane, with: {version: v1.36.3}}
  # cp1: restore kubeadm's configuration and the add-ons.
  - stage: configuration
    targets: [cp1]
    steps:
    - {do: mark-node}
    - {do: restore-objects}
    - {do: unmark-node}
  # The cluster: wait for CoreDNS and kube-proxy.
  - stage: restored-add-ons
    targets: cluster
    steps:
    - {do: wait-add-ons, with: {version: v1.36.3, timeoutSeconds: 690}}
  # Pool workers, 3 nodes, at most 10% at a time: install kubeadm; prepare the new kubelet and its configuration; cordon and drain; replace the kubelet; install kubelet and kubectl; test the node with a pod.
  # Meanwhile, the next nodes run the steps up to prepare-kubelet and stay in service.
  - stage: workers
    targets: {pool: workers}
    maxUnavailable: 10%
    prepareAhead: true
    steps:
    - {do: mark-node}
    - {do: install-kubeadm, with: {version: v1.36.3, back: true}}
    - {do: prepare-kubelet, with: {version: v1.36.3}}
    - {do: drain-node}
    - {do: replace-kubelet, with: {version: v1.36.3}}
    - {do: install-kubelet, with: {version: v1.36.3, back: true}}
    - {do: wait-node, with: {version: v1.36.3}}
    - {do: try-pod}
    - {do: uncordon-node}
    - {do: unmark-node}
  # cp1: test the new control plane on a copy of the data.
  - stage: last-trial
    targets: [cp1]
    steps:
    - {do: try-control-plane, with: {version: v1.36.3}}
  # cp1: allow a downgrade of etcd to its previous minor version.
  - stage: etcd-downgrade
    targets: [cp1]
    steps:
    - {do: allow-etcd-downgrade, with: {line: "3.6"}}
  # cp3, cp2, cp1, one at a time: cordon and drain; restore the control plane and its kubelet in one restart; install kubeadm.
  - stage: control-planes
    targets: [cp3, cp2, cp1]
    steps:
    - {do: mark-node}
    - {do: drain-node}
    - {do: restore-control-plane, with: {version: v1.36.3, etcdTag: 3.6.11-0}}
    - {do: wait-node, with: {version: v1.36.3}}
    - {do: wait-control-plane, with: {version: v1.36.3}}
    - {do: wait-etcd, with: {members: 3}}
    - {do: uncordon-node}
    - {do: install-kubeadm, with: {version: v1.36.3, back: true}}
    - {do: unmark-node}
  # cp3, cp2, cp1, one at a time: restore the control plane and its kubelet in one restart.
  - stage: etcd-members
    targets: [cp3, cp2, cp1]
    steps:
    - {do: mark-node}
    - {do: restore-control-plane, with: {version: v1.36.3}}
    - {do: wait-node, with: {version: v1.36.3}}
    - {do: wait-control-plane, with: {version: v1.36.3}}
    - {do: wait-etcd, with: {members: 3}}
    - {do: unmark-node}
  # The cluster: wait for RBAC access to kubelet-config; wait for CoreDNS and kube-proxy.
  - stage: add-ons
    targets: cluster
    steps:
    - {do: wait-kubelet-config-access}
    - {do: wait-add-ons, with: {version: v1.36.3, timeoutSeconds: 690}}
# The cluster when the plan was made. `apply` refuses the plan if a control plane has changed since.
clusterConfiguration: {controlPlaneEndpoint: 192.0.2.1:6443, imageRepository: registry.k8s.io, etcd: stacked, etcdImageTag: none}
replacedObjects:
  kubeadmConfig: sha256:20019c21bcedbb9169083a3dbfb620d9ade9f0c1dbbb0cb02e02c7194effdbf1
  kubeletConfig: sha256:233abfd09aece4ca628c573889ef8260ec583764265b5dcd20c496fee1178d5f
  kubeProxy: sha256:542a7b3f8ac8129b8bb50b0dd58090dc6458d24ea45180a13a74f4b6662216df
  coredns: sha256:5bf88dea12bf57748924bca4e5506eec9c5ced15d74b2a282407ce88744d8599
architectures: [amd64]
controlPlanes:
- name: cp1
  uid: 1f75e07d-19b9-4bf8-890b-d5f4ed69b25b
  address: 192.0.2.11
  hostKey: SHA256:PSKGJESMhZO3klLQ8atcO3iZ+sjYukWs3iiHZd2ZQbM
  versions: {kubelet: v1.37.3, kubeProxy: v1.37.3, apiserver: v1.37.3, controllerManager: v1.37.3, scheduler: v1.37.3, etcd: 3.7.0}
  etcdMember: d1569e5d538abc37
  packages: apt
  repository: v1.37
  held: [kubeadm, kubectl, kubelet]
  manifests:
    etcd: sha256:f11d1247bf81bea6140099fb2fee32e37d4ddda346a4f4e4e0605d921dfac6e0
    kubeApiserver: sha256:410ff644a93fb68cfe511cf57ce6257893ba60931013ba2d9343476149992291
    kubeControllerManager: sha256:ed623d27879dbd8a98785106316e9c124ec624948333103bab9d759df7b5d684
    kubeScheduler: sha256:d4916167a6c82ff985825686c05bca7f57a9ab030df2679f2c2a91a677723155
  backup: f93dad6d-v1.37.3
- name: cp2
  uid: 89965049-f237-4d57-b57a-60eb4d6cf6b8
  address: 192.0.2.12
  hostKey: SHA256:HVFcRIoWaI2GLN4r7tbdLZnPxHUD3q3PQQmCOc+uH9Y
  versions: {kubelet: v1.37.3, kubeProxy: v1.37.3, apiserver: v1.37.3, controllerManager: v1.37.3, scheduler: v1.37.3, etcd: 3.7.0}
  etcdMember: 78e410be21f9f597
  packages: apt
  repository: v1.37
  held: [kubeadm, kubectl, kubelet]
  manifests:
    etcd: sha256:323abfd0094f7d425b7a6fe73e3f1938fadbfce84629ef19db41008e2316dab7
    kubeApiserver: sha256:98041c3ef88195dd66e8b6ab9477fb675d7625c4494ce48c40af57b6523de4e6
    kubeControllerManager: sha256:af65f839cce965bba4f35e2183461f56e554548e67dbf35c0989db97907e44f9
    kubeScheduler: sha256:684ebb1ef38cd78977f2bb41b5631bfd2ae9d7fd2ebfa8aece9578f8ee2adaf4
  backup: f93dad6d-v1.37.3
- name: cp3
  uid: 5f8a568f-5780-463a-88e5-771c0422f5fb
  address: 192.0.2.13
  hostKey: SHA256:qQvxpP9pynOxp1a7MbBqcBc91pfhMu74MOH8ylr8kpI
  versions: {kubelet: v1.37.3, kubeProxy: v1.37.3, apiserver: v1.37.3, controllerManager: v1.37.3, scheduler: v1.37.3, etcd: 3.7.0}
  etcdMember: b3dec3284ef85564
  packages: apt
  repository: v1.37
  held: [kubeadm, kubectl, kubelet]
  manifests:
    etcd: sha256:dcc820e1b03195a06a239ea70644bf5267d5787b246be685a8ac48a6ff1fbdc4
    kubeApiserver: sha256:5305595d0ef36231bb467b07cbaae6a952e760fec8ee054722b68b637cfcd81c
    kubeControllerManager: sha256:da8beac957b55d5d9c08f33c7bee41aaa054799562d17db32104ad1db5e80eca
    kubeScheduler: sha256:604c67acbd6fa53de878063f20693af6fab423f3e6c95494eacde7603bdda5e1
  backup: f93dad6d-v1.37.3
pools:
- name: workers
  kubelet: v1.37.3
  packages: apt
  nodes:
  - {name: w1, uid: b4dc1bc1-ce12-4d28-b06f-ea51c836fb6e, address: 192.0.2.101}
  - {name: w2, uid: b186077e-3467-423e-8705-36771afc60c6, address: 192.0.2.102}
  - {name: w3, uid: 5b4724d0-ad6d-4cbd-8ed4-38b16e03a989, address: 192.0.2.103}
# Compressed copy and checksums of the generated plan. `show` uses them to list your edits:
# PDNNKVjLRzNTMEFyyxLQQBTSGPLXVLBMJMAAySMQINHATyRYCUyVBZGIKZGYSBCJVVRSZzGzHNxMIXLLMVjkkWIqPIYjAGLyGPPTYSLTUWHxSLqyYqPFQKKZLkFNEHJTxzYWASQHTETYCWKYGVxGXGAAYIjxCRXFWDjOAAOMyEkyBKQWGkZYEEYjkAUWjWjDYQVYZKRSxqQkRCqSXMECLHXHKTzkjHVyVVRVXjCOWzTkXLyMjMDDIMyQBEIqFTAWDQNGOUQOUKBTEyZQyZZzkFIZSSBMYPDHDKqNJPTXLxVIxVWCIFWBkjGBKPVyWUJASUBBZXYRZXqLxJNRyQHKLWkBZQMJGLKVPWTLVxDSHTJDWOMxFZGyQRSKKJLLHyBRYjYTjEFNATETDKNSVTQTJGIAQLWMIOALPxZBjLBxVkBzMJzjNMTLRDSZNNRCMLXUSxqxDXPjFYEIQzYjjFUIGkXUxMEzJyCLBIqRJSWAHAZWPFyOSRGLxXVDGNDYFLPIRSJEISjWYNzZLZHMDBIULOLNBRZXQjUKYCONXCUZHWUZLACRTUGVRByRCKKzyDOqkGIkNKKHXAZZSAJHBAJYFKGjRkqXBWJABUZqHjGAJLkRjPKXzjZAFVNYyPyKxUkHJUYEZUqYYKRVMSUyWXPSHKyYWqzyUYMBJACAPzVkIEZkJxHkDUYHCMNNWzSLHLERCQkPLPWJjFGPLOTZDVTKXNJBYGyXQZUFMFSTjXLExQjHxOyBUzAqZYPGQLUqVXDSPLqyVQIJYHGzHLAVXEZEETOGOyyUjJNTRZOJkWEzGOTyjMRBIIOyVkRCXLKSzZSkDXEKLDNTxNkBCZyyAKkyCYTCHPyMXVKOPCGqxyzJKWFWFJVZzIGzFMTEFWxzJzByWHJXzIDDHLCEkRNjQRPKZzYKVIOEDSHPORBQXPWFkRPWzYxODUDGEkjzkLNSVyBzFLLkKxHykCOTKkCDjLPqPBDRBkLJxXXQOLRTXYDkkNKORHLYRMFBPQEHEMGzZHGHPEOCjWWZYCKMEOUAMRyRyxCCXQkAUWLOOyHGqUUyYAxIYLyFVPQRCSLWJIFHWyMINEWUXXVxFQWIkUYNFxJBCPTVyXYyTYqDUjyIRIMIzWVSOVSDPGzkNVPxKQFjkSWjjGQPBIjQNRTGBXJLyVLxBSUWkCJEOGQVFGSDZZWXCFWTGUABxETMUEkzzkMOPVRYVYPBVyOMJzBXXVQxDqXEPqNFPqAVDCEDMSJXHjHTMLqAxzjqODLyBEGQWQAJzBkZVxxBVINFYXDIyQyOjLTjUFKOEXOSICIAMZjVEHOSCTVRByLCDIOxCHECEREFRTxXPXKSBSZQZqAYNCBkjFVHRjFMBYAkkBkkHxExFxMUGjSECHHYDMPIKUyjRCTHDQBRTXYyEHZHVQMEG
