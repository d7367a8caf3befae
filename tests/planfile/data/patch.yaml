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
cluster: {name: small, uid: 81db8ebb-bbc6-4c6c-aad4-a6aa92b76e0c, caHash: sha256:81db8ebbbbc69c6c6ad4a6aa92b76e0c08af547da236b9e2c9dbe1d8285a8130, from: v1.35.4, to: v1.35.9}
clusterConfiguration: {controlPlaneEndpoint: 10.99.0.1:6443, imageRepository: registry.k8s.io, etcd: stacked, etcdImageTag: none}
controlPlanes:
- name: cp1
  uid: 306b6a7b-c621-43ed-aaa6-bc48f76bfab6
  address: 192.168.7.10
  hostKey: SHA256:MGtqe8YhQ+16prxI92v6tlhZpsjxT5sF7FJ4AQbZZRU
  versions: {kubelet: v1.35.4, kubeProxy: v1.35.4, apiserver: v1.35.4, controllerManager: v1.35.4, scheduler: v1.35.4, etcd: 3.6.6}
  etcdMember: 306b6a7bc62143ed
  packages: apt
  repository: v1.35
  held: [kubeadm, kubectl, kubelet]
  manifests:
    etcd: sha256:6c9e7561a5850ff11ad09b14aa887c17f231be0d9b84bbd09100715ba470c8b1
    kubeApiserver: sha256:b9df9db2f46266b64807720526bd05132adc66b98d4dbfcf742fc31fb86c6b30
    kubeControllerManager: sha256:fd200a12fbb90a4722ddf80b5ba52a4e4e03abac6f27416842b9ae24412bc944
    kubeScheduler: sha256:46aff9b58180bd1e72b877e79cef61ea9084ff297dd5a259ae3e9bf1c8dd015c
pools:
- name: workers
  kubelet: v1.35.4
  packages: apt
  nodes:
  - {name: w1, uid: 60c5590f-72ee-4292-a954-5afc28bf63ca, address: 192.168.7.11}
preflight:
- {check: known-minor, result: pass}
- {check: upgrade-path, result: pass}
- {check: nodes-reachable, result: pass}
- {check: nodes-ready, result: pass}
- {check: version-skew, result: pass}
hops:
- from: v1.35.4
  to: v1.35.9
  stages:
  # cp1: install kubeadm; kubeadm upgrade apply.
  - stage: first-control-plane
    targets: [cp1]
    steps:
    - {do: mark-node}
    - {do: install-kubeadm, with: {version: v1.35.9}}
    - {do: kubeadm-apply, with: {version: v1.35.9}}
    - {do: wait-control-plane, with: {version: v1.35.9, timeoutSeconds: 600}}
    - {do: wait-etcd, with: {members: 1, timeoutSeconds: 300}}
    - {do: unmark-node}
  # The cluster: wait for CoreDNS and kube-proxy; wait for RBAC access to kubelet-config.
  - stage: add-ons
    targets: cluster
    steps:
    - {do: wait-add-ons, with: {version: v1.35.9, timeoutSeconds: 600}}
    - {do: wait-kubelet-config-access, with: {timeoutSeconds: 120}}
  # cp1: install kubelet and kubectl; restart the kubelet.
  - stage: control-plane-kubelets
    targets: [cp1]
    steps:
    - {do: mark-node}
    - {do: install-kubelet, with: {version: v1.35.9}}
    - {do: restart-kubelet, with: {version: v1.35.9}}
    - {do: wait-node, with: {version: v1.35.9, timeoutSeconds: 300}}
    - {do: wait-control-plane, with: {version: v1.35.9, timeoutSeconds: 600}}
    - {do: wait-etcd, with: {members: 1, timeoutSeconds: 300}}
    - {do: unmark-node}
  # Pool workers, 1 node: install kubeadm; prepare the kubelet; replace it; install kubelet and kubectl.
  - stage: workers
    targets: {pool: workers}
    maxUnavailable: 10%
    steps:
    - {do: mark-node}
    - {do: install-kubeadm, with: {version: v1.35.9}}
    - {do: prepare-kubelet, with: {version: v1.35.9}}
    - {do: replace-kubelet, with: {version: v1.35.9}}
    - {do: install-kubelet, with: {version: v1.35.9}}
    - {do: wait-node, with: {version: v1.35.9, timeoutSeconds: 300}}
    - {do: unmark-node}
