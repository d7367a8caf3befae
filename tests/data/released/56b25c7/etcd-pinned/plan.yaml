# yaml-language-server: $schema=https://raw.githubusercontent.com/kubectl-upgrade-cp/kubectl-upgrade-cp/main/schemas/plan.v1.schema.json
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
apiVersion: upgrade-cp/v1
kind: UpgradePlan
madeBy: "0.1"
cluster: {name: sample, uid: e57f8628-b39f-45ce-91d2-9f598e8027e9, caHash: sha256:517b263282c116e51d9e4a6e961933aef345b6cecd1ac7ebd56068c86026080f, from: v1.36.3, to: v1.37.3}
clusterConfiguration: {controlPlaneEndpoint: 192.0.2.1:6443, imageRepository: registry.k8s.io, etcd: stacked, etcdImageTag: none}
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
preflight:
- {check: package-holds, result: info, message: "on hold on every node: kubeadm, kubectl, kubelet; installed all the same, and held again afterwards"}
- check: etcd-minimum
  result: warn
  node: cp1
  message: "etcd is at 3.6.8, below 3.6.11, which v1.37 needs first: older patches of etcd 3.6 may not work beside a member at 3.7 while members are replaced one by one"
  fix: "the plan brings every member to 3.6.11-0, one at a time, before that; https://etcd.io/docs/v3.7/upgrades/upgrade_3_7/"
- check: etcd-minimum
  result: warn
  node: cp2
  message: "etcd is at 3.6.8, below 3.6.11, which v1.37 needs first: older patches of etcd 3.6 may not work beside a member at 3.7 while members are replaced one by one"
  fix: "the plan brings every member to 3.6.11-0, one at a time, before that; https://etcd.io/docs/v3.7/upgrades/upgrade_3_7/"
- check: etcd-minimum
  result: warn
  node: cp3
  message: "etcd is at 3.6.8, below 3.6.11, which v1.37 needs first: older patches of etcd 3.6 may not work beside a member at 3.7 while members are replaced one by one"
  fix: "the plan brings every member to 3.6.11-0, one at a time, before that; https://etcd.io/docs/v3.7/upgrades/upgrade_3_7/"
- check: only-worker
  result: warn
  node: w1
  message: "no other node takes its pods: they are down while it is drained"
  fix: "add a node until the upgrade is over, or let a control plane take pods: kubectl taint nodes cp1 node-role.kubernetes.io/control-plane:NoSchedule-"
availability: {write: lease/upgrade-cp-probe, everySeconds: 1}
hops:
- from: v1.36.3
  to: v1.37.3
  stages:
  # All 4 nodes, control planes one at a time, then 2 side by side: fetch packages; ask the new kubelet whether it would start; pull images.
  - stage: prepare
    targets: all
    parallel: true
    atOnce: 2
    steps:
    - {do: fetch-packages, with: {version: v1.37.3}}
    - {do: try-kubelet, with: {version: v1.37.3}}
    - {do: pull-images, with: {version: v1.37.3}}
  # cp1, cp2, cp3, one at a time: pull etcd's image.
  - stage: prepare-etcd
    targets: [cp1, cp2, cp3]
    parallel: true
    steps:
    - {do: pull-etcd, with: {version: v1.36.3, tag: 3.6.11-0}}
  # cp1, cp2, cp3, one at a time: back up etcd and /etc/kubernetes.
  # As long as these backups exist, `kubectl upgrade-cp rollback` can take this hop back. It keeps what was written since.
  - stage: backup
    targets: [cp1, cp2, cp3]
    steps:
    - {do: backup-etcd, with: {version: v1.37.3}}
  # cp1, cp2, cp3, one at a time: try the new control plane on a copy of the data.
  - stage: trial
    targets: [cp1, cp2, cp3]
    steps:
    - {do: try-control-plane, with: {version: v1.37.3}}
  # The cluster: set etcd.local.imageTag.
  - stage: pin-etcd
    targets: cluster
    steps:
    - {do: pin-etcd, with: {tag: 3.6.11-0}}
  # cp1, cp2, cp3, one at a time: move etcd to the tag.
  # While kubeadm replaces a node's etcd and API server, its kubelet talks to the cluster's endpoint. Otherwise the kubelet would wait for the API server that is being replaced, and kubeadm would take twice as long.
  # This hop needs a newer etcd first. The kubeadm that is installed already upgrades each member, by an image tag that is in its configuration only until this is done.
  - stage: etcd-members
    targets: [cp1, cp2, cp3]
    steps:
    - {do: mark-node}
    - {do: kubelet-via-endpoint}
    - {do: move-etcd, with: {version: v1.36.3, tag: 3.6.11-0}}
    - {do: kubelet-via-own-apiserver}
    - {do: wait-control-plane, with: {version: v1.36.3, timeoutSeconds: 600}}
    - {do: wait-etcd, with: {members: 3, timeoutSeconds: 300}}
    - {do: unmark-node}
  # The cluster: put etcd.local.imageTag back.
  - stage: unpin-etcd
    targets: cluster
    steps:
    - {do: unpin-etcd}
  # cp1: install kubeadm; kubeadm upgrade apply.
  # While kubeadm replaces a node's etcd and API server, its kubelet talks to the cluster's endpoint. Otherwise the kubelet would wait for the API server that is being replaced, and kubeadm would take twice as long.
  # An API server that is replaced closes its port and waits for its requests to end. Watches do not end, so that it would wait for 30 s, until the kubelet kills it. It is told again to stop apiserverGraceSeconds after it has closed its port.
  # A kubelet notices only after 10 to 15 s that the old static pod is gone, unless the pod's mirror in the API changes. nudgeKubelet sets an annotation on this mirror pod.
  - stage: first-control-plane
    targets: [cp1]
    steps:
    - {do: mark-node}
    - {do: install-kubeadm, with: {version: v1.37.3}}
    - {do: kubelet-via-endpoint}
    - {do: kubeadm-apply, with: {version: v1.37.3, apiserverGraceSeconds: 5, nudgeKubelet: true}}
    - {do: kubelet-via-own-apiserver}
    - {do: wait-control-plane, with: {version: v1.37.3, timeoutSeconds: 600}}
    - {do: wait-etcd, with: {members: 3, timeoutSeconds: 300}}
    - {do: unmark-node}
  # cp2, cp3, one at a time: install kubeadm; kubeadm upgrade node.
  # While kubeadm replaces a node's etcd and API server, its kubelet talks to the cluster's endpoint. Otherwise the kubelet would wait for the API server that is being replaced, and kubeadm would take twice as long.
  # An API server that is replaced closes its port and waits for its requests to end. Watches do not end, so that it would wait for 30 s, until the kubelet kills it. It is told again to stop apiserverGraceSeconds after it has closed its port.
  # A kubelet notices only after 10 to 15 s that the old static pod is gone, unless the pod's mirror in the API changes. nudgeKubelet sets an annotation on this mirror pod.
  - stage: other-control-planes
    targets: [cp2, cp3]
    steps:
    - {do: mark-node}
    - {do: install-kubeadm, with: {version: v1.37.3}}
    - {do: kubelet-via-endpoint}
    - {do: kubeadm-node, with: {version: v1.37.3, apiserverGraceSeconds: 5, nudgeKubelet: true}}
    - {do: kubelet-via-own-apiserver}
    - {do: wait-control-plane, with: {version: v1.37.3, timeoutSeconds: 600}}
    - {do: wait-etcd, with: {members: 3, timeoutSeconds: 300}}
    - {do: unmark-node}
  # The cluster: wait for CoreDNS and kube-proxy; wait until nodes may read kubelet-config.
  - stage: add-ons
    targets: cluster
    steps:
    - {do: wait-add-ons, with: {version: v1.37.3, timeoutSeconds: 660}}
    - {do: wait-kubelet-config-access, with: {timeoutSeconds: 120}}
  # cp1, cp2, cp3, one at a time: cordon and drain; install kubelet and kubectl; restart the kubelet.
  - stage: control-plane-kubelets
    targets: [cp1, cp2, cp3]
    steps:
    - {do: mark-node}
    - {do: drain-node, with: {timeoutSeconds: 900, onTimeout: stop, emptyDir: delete, unmanagedPods: stop}}
    - {do: install-kubelet, with: {version: v1.37.3}}
    - {do: restart-kubelet, with: {version: v1.37.3}}
    - {do: wait-node, with: {version: v1.37.3, timeoutSeconds: 300}}
    - {do: wait-control-plane, with: {version: v1.37.3, timeoutSeconds: 600}}
    - {do: wait-etcd, with: {members: 3, timeoutSeconds: 300}}
    - {do: uncordon-node}
    - {do: unmark-node}
  # Pool workers, 1 node: cordon and drain; install kubeadm; kubeadm upgrade node; install kubelet and kubectl; restart the kubelet.
  - stage: workers
    targets: {pool: workers}
    maxUnavailable: 10%
    steps:
    - {do: mark-node}
    - {do: drain-node, with: {timeoutSeconds: 900, onTimeout: stop, emptyDir: delete, unmanagedPods: stop}}
    - {do: install-kubeadm, with: {version: v1.37.3}}
    - {do: kubeadm-node, with: {version: v1.37.3}}
    - {do: install-kubelet, with: {version: v1.37.3}}
    - {do: restart-kubelet, with: {version: v1.37.3}}
    - {do: wait-node, with: {version: v1.37.3, timeoutSeconds: 300}}
    - {do: uncordon-node}
    - {do: unmark-node}
