# A plan for tests, in the layout of earlier versions: pinned facts come before the steps.
#
# What `kubectl upgrade-cp apply` will do to this cluster: exactly the steps below, in this order, and nothing else.
# To review it:
#   kubectl upgrade-cp validate PLAN   is it sound and safe? prints its digest
#   kubectl upgrade-cp show PLAN       what each step runs on each node
# Under preflight stand the checks that found something; every other check passed.
# To run what was reviewed:
#   kubectl upgrade-cp apply PLAN --digest sha256:...
# You may edit it: `apply` refuses an edit that makes it unsafe. If the cluster has changed since, `apply` refuses it as
# well: plan again. It holds no dates and nothing about the machine where it was made, so git shows real changes only.
apiVersion: upgrade-cp/v2
kind: UpgradePlan
madeBy: "0.1"
cluster: {name: sample, uid: e57f8628-b39f-45ce-91d2-9f598e8027e9, caHash: sha256:517b263282c116e51d9e4a6e961933aef345b6cecd1ac7ebd56068c86026080f, from: v1.37.3, to: v1.36.3}
clusterConfiguration: {controlPlaneEndpoint: 192.0.2.1:6443, imageRepository: registry.k8s.io, etcd: stacked, etcdImageTag: none}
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
preflight:
- {check: package-holds, result: info, message: "on hold on every node: kubeadm, kubectl, kubelet; installed all the same, and held again afterwards"}
availability: {write: lease/upgrade-cp-probe, everySeconds: 1}
hops:
- from: v1.37.3
  to: v1.36.3
  stages:
  # All 6 nodes, control planes one at a time, then 2 side by side: fetch packages; pull images.
  - stage: prepare
    targets: all
    workersInParallel: true
    workersAtOnce: 2
    steps:
    - {do: fetch-packages, with: {version: v1.36.3, back: true}}
    - {do: pull-images, with: {version: v1.36.3}}
  # cp1, cp2, cp3, one at a time: pull etcd's image.
  - stage: prepare-etcd
    targets: [cp1, cp2, cp3]
    workersInParallel: true
    steps:
    - {do: pull-etcd, with: {version: v1.36.3, tag: 3.6.11-0}}
  # cp1, cp2, cp3, one at a time: back up etcd and /etc/kubernetes.
  - stage: backup
    targets: [cp1, cp2, cp3]
    steps:
    - {do: backup-etcd, with: {before: v1.36.3}}
  # cp1, cp2, cp3, one at a time: try the new control plane on a copy of the data.
  - stage: trial
    targets: [cp1, cp2, cp3]
    steps:
    - {do: try-control-plane, with: {version: v1.36.3}}
  # cp1: put kubeadm's configuration and add-ons back.
  - stage: configuration
    targets: [cp1]
    steps:
    - {do: mark-node}
    - {do: restore-objects}
    - {do: unmark-node}
  # Pool workers, 3 nodes, at most 10% at once: cordon and drain; install kubeadm; prepare the kubelet; replace it; install kubelet and kubectl.
  - stage: workers
    targets: {pool: workers}
    maxUnavailable: 10%
    steps:
    - {do: mark-node}
    - {do: drain-node, with: {timeoutSeconds: 900, onTimeout: stop, emptyDir: delete, unmanagedPods: stop}}
    - {do: install-kubeadm, with: {version: v1.36.3, back: true}}
    - {do: prepare-kubelet, with: {version: v1.36.3}}
    - {do: replace-kubelet, with: {version: v1.36.3}}
    - {do: install-kubelet, with: {version: v1.36.3, back: true}}
    - {do: wait-node, with: {version: v1.36.3, timeoutSeconds: 300}}
    - {do: uncordon-node}
    - {do: unmark-node}
  # cp1, cp2, cp3, one at a time: cordon and drain; put the kubelet's configuration back; install kubelet and kubectl; restart the kubelet.
  - stage: control-plane-kubelets
    targets: [cp1, cp2, cp3]
    steps:
    - {do: mark-node}
    - {do: drain-node, with: {timeoutSeconds: 900, onTimeout: stop, emptyDir: delete, unmanagedPods: stop}}
    - {do: restore-kubelet-settings}
    - {do: install-kubelet, with: {version: v1.36.3, back: true}}
    - {do: restart-kubelet, with: {version: v1.36.3}}
    - {do: wait-node, with: {version: v1.36.3, timeoutSeconds: 300}}
    - {do: wait-control-plane, with: {version: v1.37.3, timeoutSeconds: 600}}
    - {do: wait-etcd, with: {members: 3, timeoutSeconds: 300}}
    - {do: uncordon-node}
    - {do: unmark-node}
  # cp1: try the new control plane on a copy of the data.
  - stage: last-trial
    targets: [cp1]
    steps:
    - {do: try-control-plane, with: {version: v1.36.3}}
  # cp1: allow a downgrade of etcd to its previous minor version.
  - stage: etcd-downgrade
    targets: [cp1]
    steps:
    - {do: allow-etcd-downgrade, with: {line: "3.6"}}
  # cp3, cp2, cp1, one at a time: put the control plane back; install kubeadm.
  # While kubeadm replaces a node's etcd and API server, its kubelet talks to the cluster's endpoint. Otherwise the kubelet would wait for the API server that is being replaced, and kubeadm would take three times as long.
  - stage: control-planes
    targets: [cp3, cp2, cp1]
    steps:
    - {do: mark-node}
    - {do: restore-manifests, with: {version: v1.36.3, etcdTag: 3.6.11-0}}
    - {do: wait-control-plane, with: {version: v1.36.3, timeoutSeconds: 600}}
    - {do: wait-etcd, with: {members: 3, timeoutSeconds: 300}}
    - {do: install-kubeadm, with: {version: v1.36.3, back: true}}
    - {do: unmark-node}
  # cp3, cp2, cp1, one at a time: put the control plane back.
  # While kubeadm replaces a node's etcd and API server, its kubelet talks to the cluster's endpoint. Otherwise the kubelet would wait for the API server that is being replaced, and kubeadm would take three times as long.
  - stage: etcd-members
    targets: [cp3, cp2, cp1]
    steps:
    - {do: mark-node}
    - {do: restore-manifests, with: {version: v1.36.3}}
    - {do: wait-control-plane, with: {version: v1.36.3, timeoutSeconds: 600}}
    - {do: wait-etcd, with: {members: 3, timeoutSeconds: 300}}
    - {do: unmark-node}
  # The cluster: wait for CoreDNS and kube-proxy; wait for RBAC access to kubelet-config.
  - stage: add-ons
    targets: cluster
    steps:
    - {do: wait-add-ons, with: {version: v1.36.3, timeoutSeconds: 690}}
    - {do: wait-kubelet-config-access, with: {timeoutSeconds: 120}}
