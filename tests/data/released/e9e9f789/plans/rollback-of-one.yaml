# Rollback of sample: v1.37.3 -> v1.36.3
#   Nodes     1 control plane, 1 worker; at most 1 worker at a time
#   etcd      3.7.0 -> the version in the backups
#   API       requests wait while cp1, the only control plane, restarts (in 1 stage)
#   Drains    2 nodes, timeout 15 min (pods can extend it to 2 h); they wait for unfinished work; emptyDir data is deleted; pods without a controller stop the run
#   Rollback  restores the backup f93dad6d-v1.37.3; data written since the upgrade is kept
#   Waivers   none
#
# This summary describes the plan as it was generated. `apply` runs exactly the steps under `hops`, in order.
# You may edit the plan; `apply` refuses edits that make it unsafe.
#   kubectl upgrade-cp show PLAN                        review it; prints the current summary and the digest
#   kubectl upgrade-cp apply PLAN --digest sha256:...   run what was reviewed
apiVersion: upgrade-cp/v1
kind: UpgradePlan
madeBy: "0.1"
cluster: {name: sample, from: v1.37.3, to: v1.36.3, uid: e57f8628-b39f-45ce-91d2-9f598e8027e9, caHash: sha256:517b263282c116e51d9e4a6e961933aef345b6cecd1ac7ebd56068c86026080f}
# Findings of the checks. Every check that is not listed here has passed.
preflight:
- {check: package-holds, result: info, message: "held on every node: kubeadm, kubectl, kubelet; the packages are upgraded despite the hold, which is then restored"}
- {check: quorum, result: warn, message: "the cluster has a single control plane, so the API is unavailable while etcd and the API server restart"}
- check: only-worker
  result: warn
  node: w1
  message: "no other node takes its pods: they are down while it is drained"
  fix: "add a node until the upgrade is over, or let a control plane take pods: kubectl taint nodes cp1 node-role.kubernetes.io/control-plane:NoSchedule-"
availability: {write: lease/upgrade-cp-probe, everySeconds: 1}
hops:
- from: v1.37.3
  to: v1.36.3
  stages:
  # All 2 nodes, control planes one at a time, workers 2 at a time: download packages; pull images; test pod networking before any change.
  - stage: prepare
    targets: all
    parallel: true
    atOnce: 2
    steps:
    - {do: fetch-packages, with: {version: v1.36.3, back: true}}
    - {do: pull-images, with: {version: v1.36.3}}
    - {do: take-pod-baseline}
  # cp1: back up etcd and /etc/kubernetes.
  - stage: backup
    targets: [cp1]
    steps:
    - {do: backup-etcd, with: {version: v1.36.3}}
  # cp1: test the new control plane on a copy of the data.
  - stage: trial
    targets: [cp1]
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
    - {do: wait-add-ons, with: {version: v1.36.3, timeoutSeconds: 630}}
  # Pool workers, 1 node: install kubeadm; prepare the new kubelet and its configuration; cordon and drain; replace the kubelet; test the node with a pod; install kubelet and kubectl.
  - stage: workers
    targets: {pool: workers}
    maxUnavailable: 10%
    steps:
    - {do: mark-node}
    - {do: install-kubeadm, with: {version: v1.36.3, back: true}}
    - {do: prepare-kubelet, with: {version: v1.36.3}}
    - {do: drain-node, with: {timeoutSeconds: 900, maxTimeoutSeconds: 7200, onTimeout: stop, emptyDir: delete, unmanagedPods: stop, unfinishedWork: wait, keepMajority: true}}
    - {do: replace-kubelet, with: {version: v1.36.3}}
    - {do: wait-node, with: {version: v1.36.3, timeoutSeconds: 300}}
    - {do: try-pod, with: {timeoutSeconds: 180, everyWorker: true}}
    - {do: uncordon-node}
    - {do: install-kubelet, with: {version: v1.36.3, back: true}}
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
  # cp1: cordon and drain; restore the control plane and its kubelet in one restart; install kubeadm.
  # holdConnections makes clients wait for the API server instead of failing. Firewall rules that expire by themselves delay new connections to its port, and its key in etcd's masterleases is deleted, so that the Service `kubernetes` keeps its endpoint. Set the field to false to restart without that.
  - stage: control-planes
    targets: [cp1]
    steps:
    - {do: mark-node}
    - {do: drain-node, with: {timeoutSeconds: 900, maxTimeoutSeconds: 7200, onTimeout: stop, emptyDir: delete, unmanagedPods: stop, unfinishedWork: wait, keepMajority: true}}
    - {do: restore-control-plane, with: {holdConnections: true, version: v1.36.3}}
    - {do: wait-node, with: {version: v1.36.3, timeoutSeconds: 300}}
    - {do: wait-control-plane, with: {version: v1.36.3, timeoutSeconds: 600}}
    - {do: wait-etcd, with: {members: 1, timeoutSeconds: 300}}
    - {do: uncordon-node}
    - {do: install-kubeadm, with: {version: v1.36.3, back: true}}
    - {do: unmark-node}
  # The cluster: wait for RBAC access to kubelet-config; wait for CoreDNS and kube-proxy.
  - stage: add-ons
    targets: cluster
    steps:
    - {do: wait-kubelet-config-access, with: {timeoutSeconds: 120}}
    - {do: wait-add-ons, with: {version: v1.36.3, timeoutSeconds: 630}}
# The cluster when the plan was made. `apply` refuses the plan if a control plane has changed since.
clusterConfiguration: {controlPlaneEndpoint: 192.0.2.1:6443, imageRepository: registry.k8s.io, etcd: stacked, etcdImageTag: none}
replacedObjects:
  kubeadmConfig: sha256:20019c21bcedbb9169083a3dbfb620d9ade9f0c1dbbb0cb02e02c7194effdbf1
  kubeletConfig: sha256:233abfd09aece4ca628c573889ef8260ec583764265b5dcd20c496fee1178d5f
  kubeProxy: sha256:8cfc5270d26ae321b09dace8f997d34a5629045d3a941e846244a65dd7d4ef2f
  coredns: sha256:5bf88dea12bf57748924bca4e5506eec9c5ced15d74b2a282407ce88744d8599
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
pools:
- name: workers
  kubelet: v1.37.3
  packages: apt
  nodes:
  - {name: w1, uid: b4dc1bc1-ce12-4d28-b06f-ea51c836fb6e, address: 192.0.2.101}
# Checksums of single nodes, fields and findings, and the number of targets of each step.
# preflight/package-holds=89c7e625 preflight/quorum=78e7fe48 preflight/only-worker=80c3ae3a
# clusterConfiguration/controlPlaneEndpoint=1f032d80 clusterConfiguration/imageRepository=3f9e9c5c
# clusterConfiguration/etcd=de983b70 clusterConfiguration/etcdImageTag=30a0924a controlPlanes/cp1=877ee8cf
# pools/w1=4e407796 targets/fetch_packages=2 targets/pull_images=2 targets/take_pod_baseline=2 targets/backup_etcd=1
# targets/try_control_plane=1 targets/mark_node=2 targets/restore_objects=1 targets/unmark_node=2 targets/wait_add_ons=1
# targets/install_kubeadm=2 targets/prepare_kubelet=1 targets/drain_node=2 targets/replace_kubelet=1 targets/wait_node=2
# targets/try_pod=1 targets/uncordon_node=2 targets/install_kubelet=1 targets/allow_etcd_downgrade=1
# targets/restore_control_plane=1 targets/wait_control_plane=1 targets/wait_etcd=1 targets/wait_kubelet_config_access=1
# was/parallel/dHJ1ZQ=1 was/at_once/Mg=1 was/fetch_packages.back/dHJ1ZQ=1 was/wait_add_ons.timeout_seconds/NjMw=1
# was/max_unavailable/IjEwJSI=1 was/install_kubeadm.back/dHJ1ZQ=1 was/drain_node.max_timeout_seconds/NzIwMA=1
# was/drain_node.unfinished_work/IndhaXQi=1 was/drain_node.keep_majority/dHJ1ZQ=1 was/try_pod.every_worker/dHJ1ZQ=1
# was/install_kubelet.back/dHJ1ZQ=1 was/allow_etcd_downgrade.line/IjMuNiI=1
# was/restore_control_plane.hold_connections/dHJ1ZQ=1 was/wait_etcd.members/MQ=1 all=c4539cb2
# Checksums of this plan as it was generated. `show` uses them to list the parts that were edited.
# availability=ab3bf047 cluster=e61e7641 clusterConfiguration=9cf5ef50 controlPlanes=1aa4b77b madeBy=5a4747fc
# pools=282f4633 preflight=74ffcd65 replacedObjects=36f8a750 v1.36.3/prepare=44cddf7d v1.36.3/backup=18cfa1d5
# v1.36.3/trial=9ac9b50d v1.36.3/configuration=fd7e8023 v1.36.3/restored-add-ons=8d0cc56b v1.36.3/workers=71f77f78
# v1.36.3/last-trial=49b366ac v1.36.3/etcd-downgrade=e84c85e6 v1.36.3/control-planes=0ecbf0e1 v1.36.3/add-ons=22fb985b
