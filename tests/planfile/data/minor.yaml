# A plan for tests, in the layout of earlier versions: pinned facts come before the steps.
#
# What `kubectl upgrade-cp apply` will do to this cluster: exactly the steps below, in this order, and nothing else.
# To review it:
#   kubectl upgrade-cp validate PLAN   is it sound and safe? prints its digest
#   kubectl upgrade-cp show PLAN       what each step runs on each node
# To run what was reviewed:
#   kubectl upgrade-cp apply PLAN --digest sha256:...
# You may edit it: `apply` refuses an edit that makes it unsafe. If the cluster has changed since, `apply` refuses it as
# well: plan again. It holds no dates and nothing about the machine where it was made, so git shows real changes only.
apiVersion: upgrade-cp/v2
kind: UpgradePlan
madeBy: "0.1"
cluster: {name: lab, uid: a51146d3-8077-4f99-aeba-84cf1d5e9b24, caHash: sha256:a51146d38077ff992eba84cf1d5e9b249073503eb74868699016153b031a38f7, from: v1.34.4, to: v1.35.4}
clusterConfiguration: {controlPlaneEndpoint: 10.99.0.1:6443, imageRepository: registry.k8s.io, etcd: stacked, etcdImageTag: none}
controlPlanes:
- name: cp1
  uid: 306b6a7b-c621-43ed-aaa6-bc48f76bfab6
  address: 10.99.0.11
  hostKey: SHA256:MGtqe8YhQ+16prxI92v6tlhZpsjxT5sF7FJ4AQbZZRU
  versions: {kubelet: v1.34.4, kubeProxy: v1.34.4, apiserver: v1.34.4, controllerManager: v1.34.4, scheduler: v1.34.4, etcd: 3.6.5}
  etcdMember: 306b6a7bc62143ed
  packages: apt
  repository: v1.34
  held: [kubeadm, kubectl, kubelet]
  manifests:
    etcd: sha256:6c9e7561a5850ff11ad09b14aa887c17f231be0d9b84bbd09100715ba470c8b1
    kubeApiserver: sha256:b9df9db2f46266b64807720526bd05132adc66b98d4dbfcf742fc31fb86c6b30
    kubeControllerManager: sha256:fd200a12fbb90a4722ddf80b5ba52a4e4e03abac6f27416842b9ae24412bc944
    kubeScheduler: sha256:46aff9b58180bd1e72b877e79cef61ea9084ff297dd5a259ae3e9bf1c8dd015c
- name: cp2
  uid: f8d56352-89df-43d3-ae3a-c8e12342e8d0
  address: 10.99.0.12
  hostKey: SHA256:+NVjUonfI9NOOsjhI0Lo0DLcQzo18slopK8KSHMIYgY
  versions: {kubelet: v1.34.4, kubeProxy: v1.34.4, apiserver: v1.34.4, controllerManager: v1.34.4, scheduler: v1.34.4, etcd: 3.6.5}
  etcdMember: f8d5635289df23d3
  packages: apt
  repository: v1.34
  held: [kubeadm, kubectl, kubelet]
  manifests:
    etcd: sha256:a745a93d88fc2bd30259f39c9192bbe22cbae57dc36ee95c2f6cf5189ce93312
    kubeApiserver: sha256:67e8f94815a698c1471189e9d24e678bf765ecf1be547dd33cf55ae0306845fa
    kubeControllerManager: sha256:0177507871decec8df46a3fb7ea5261391abcb4f434652596309a5290cfaa537
    kubeScheduler: sha256:aeba093e5be28d5ceb96cb0247c10fd1eebf6fec65fdd4df30200009fd5d71fa
- name: cp3
  uid: 15fcbca3-73ac-4001-a6fd-95867a8a1997
  address: 10.99.0.13
  hostKey: SHA256:Ffy8o3OsQAH2/ZWGeooZl+CcJhtDtWtDM9QYosKM4iE
  versions: {kubelet: v1.34.4, kubeProxy: v1.34.4, apiserver: v1.34.4, controllerManager: v1.34.4, scheduler: v1.34.4, etcd: 3.6.5}
  etcdMember: 15fcbca373ac4001
  packages: apt
  repository: v1.34
  held: [kubeadm, kubectl, kubelet]
  manifests:
    etcd: sha256:da07700f98832cc91055e2cbe04fae6f5af881b6ab7269a24c744021e3345a98
    kubeApiserver: sha256:245e3ae998705e8f119104a06d0535ac3bba2f25a2125bb48c8b7ece39db1953
    kubeControllerManager: sha256:4592a49ac0892b6694b2e677cbba7e249128c13fa2e378675ae2790d9e37024e
    kubeScheduler: sha256:685eb849e733ddc9fa1e710381525f7d6e99d39586ba8111eed07e4a9a6d5d49
pools:
- name: workers
  kubelet: v1.34.4
  packages: apt
  nodes:
  - {name: w1, uid: 60c5590f-72ee-4292-a954-5afc28bf63ca, address: 10.99.0.21}
  - {name: w2, uid: 06f8faea-3b5f-4976-a1b6-d063a07ba4ff, address: 10.99.0.22}
  - {name: w3, uid: 55eae50b-75e2-4299-af2c-18be84ca0797, address: 10.99.0.23}
preflight:
- {check: known-minor, result: pass}
- {check: upgrade-path, result: pass}
- {check: nodes-reachable, result: pass}
- {check: nodes-ready, result: pass}
- {check: version-skew, result: pass}
- {check: cgroup-v1, result: waived, node: w1, message: "runs on cgroup v1, which kubelet v1.35 refuses", fix: "move the node to cgroup v2, or waive this: failCgroupV1 is false in kubelet-config already"}
waivers:
- {check: cgroup-v1, kubeadmErrors: [SystemVerification], reason: nodes move to cgroup v2 in Q1, until: "2026-12-24"}
hops:
- from: v1.34.4
  to: v1.35.4
  stages:
  # cp1: install kubeadm; kubeadm upgrade apply.
  # While kubeadm replaces a node's etcd and API server, its kubelet talks to the cluster's endpoint. Otherwise the kubelet would wait for the API server that is being replaced, and kubeadm would take three times as long.
  - stage: first-control-plane
    targets: [cp1]
    steps:
    - {do: mark-node}
    - {do: install-kubeadm, with: {version: v1.35.4}}
    - {do: kubelet-via-endpoint}
    - {do: kubeadm-apply, with: {version: v1.35.4, ignorePreflightErrors: [SystemVerification]}}
    - {do: kubelet-via-own-apiserver}
    - {do: wait-control-plane, with: {version: v1.35.4, timeoutSeconds: 600}}
    - {do: wait-etcd, with: {members: 3, timeoutSeconds: 300}}
    - {do: unmark-node}
  # cp2, cp3, one at a time: install kubeadm; kubeadm upgrade node.
  # While kubeadm replaces a node's etcd and API server, its kubelet talks to the cluster's endpoint. Otherwise the kubelet would wait for the API server that is being replaced, and kubeadm would take three times as long.
  - stage: other-control-planes
    targets: [cp2, cp3]
    steps:
    - {do: mark-node}
    - {do: install-kubeadm, with: {version: v1.35.4}}
    - {do: kubelet-via-endpoint}
    - {do: kubeadm-node, with: {version: v1.35.4, ignorePreflightErrors: [SystemVerification]}}
    - {do: kubelet-via-own-apiserver}
    - {do: wait-control-plane, with: {version: v1.35.4, timeoutSeconds: 600}}
    - {do: wait-etcd, with: {members: 3, timeoutSeconds: 300}}
    - {do: unmark-node}
  # The cluster: wait for CoreDNS and kube-proxy; wait for RBAC access to kubelet-config.
  - stage: add-ons
    targets: cluster
    steps:
    - {do: wait-add-ons, with: {version: v1.35.4, timeoutSeconds: 600}}
    - {do: wait-kubelet-config-access, with: {timeoutSeconds: 120}}
  # cp1, cp2, cp3, one at a time: cordon and drain; install kubelet and kubectl; restart the kubelet.
  - stage: control-plane-kubelets
    targets: [cp1, cp2, cp3]
    steps:
    - {do: mark-node}
    - {do: drain-node, with: {timeoutSeconds: 900, onTimeout: stop, emptyDir: delete, unmanagedPods: stop}}
    - {do: install-kubelet, with: {version: v1.35.4}}
    - {do: restart-kubelet, with: {version: v1.35.4}}
    - {do: wait-node, with: {version: v1.35.4, timeoutSeconds: 300}}
    - {do: wait-control-plane, with: {version: v1.35.4, timeoutSeconds: 600}}
    - {do: wait-etcd, with: {members: 3, timeoutSeconds: 300}}
    - {do: uncordon-node}
    - {do: unmark-node}
  # Pool workers, 1 node: cordon and drain; install kubeadm; prepare the kubelet; replace it; install kubelet and kubectl.
  # Then it is watched for 600 s before the next stage.
  # Then the run stops; `apply` again goes on.
  - stage: canary
    targets: {pool: workers, count: 1}
    after: {soakSeconds: 600, pause: true}
    steps:
    - {do: mark-node}
    - {do: drain-node, with: {timeoutSeconds: 900, onTimeout: stop, emptyDir: delete, unmanagedPods: stop}}
    - {do: install-kubeadm, with: {version: v1.35.4}}
    - {do: prepare-kubelet, with: {version: v1.35.4, ignorePreflightErrors: [SystemVerification]}}
    - {do: replace-kubelet, with: {version: v1.35.4}}
    - {do: install-kubelet, with: {version: v1.35.4}}
    - {do: wait-node, with: {version: v1.35.4, timeoutSeconds: 300}}
    - {do: uncordon-node}
    - {do: unmark-node}
  # Pool workers, 2 nodes, at most 10% at once: cordon and drain; install kubeadm; prepare the kubelet; replace it; install kubelet and kubectl.
  - stage: workers
    targets: {pool: workers}
    maxUnavailable: 10%
    steps:
    - {do: mark-node}
    - {do: drain-node, with: {timeoutSeconds: 900, onTimeout: stop, emptyDir: delete, unmanagedPods: stop}}
    - {do: install-kubeadm, with: {version: v1.35.4}}
    - {do: prepare-kubelet, with: {version: v1.35.4, ignorePreflightErrors: [SystemVerification]}}
    - {do: replace-kubelet, with: {version: v1.35.4}}
    - {do: install-kubelet, with: {version: v1.35.4}}
    - {do: wait-node, with: {version: v1.35.4, timeoutSeconds: 300}}
    - {do: uncordon-node}
    - {do: unmark-node}
