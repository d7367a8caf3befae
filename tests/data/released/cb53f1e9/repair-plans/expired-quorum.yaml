# A repair of the control plane. `apply` repeats the diagnosis, and runs the stages only if it leads to the same repair.
#   kubectl upgrade-cp show PLAN                        review it, including what will be lost
#   kubectl upgrade-cp apply PLAN --digest sha256:...   run what was reviewed
apiVersion: upgrade-cp/v1
kind: RepairPlan
madeBy: "0.2"
cluster: {name: prod, version: v1.36.3, caHash: sha256:cccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccc}
diagnosis:
- {check: expired-certificates, result: warn, node: cp1, message: "valid only until 2026-11-30: kubelet, admin.conf", fix: the plan renews them}
- {check: expired-certificates, result: warn, node: cp2, message: "valid only until 2026-11-30: kubelet, admin.conf", fix: the plan renews them}
- {check: expired-certificates, result: warn, node: cp3, message: "valid only until 2026-11-30: kubelet, admin.conf", fix: the plan renews them}
- {check: etcd-member, result: warn, node: cp1, message: "etcd's database /var/lib/etcd/member/snap/db is missing"}
- {check: etcd-member, result: warn, node: cp3, message: "etcd's database /var/lib/etcd/member/snap/db is missing"}
- {check: etcd-quorum, result: warn, message: etcd has lost its quorum, fix: the plan restores it from the newest intact data}
renewal: {together: [cp1, cp2, cp3], kubelets: [cp1, cp2, cp3], keepStopped: [cp1, cp3]}
etcd:
  restore:
    source: members
    copies:
    - {node: cp2, revision: 50000, written: "2026-11-30T23:50:00Z"}
  members: [a0, a1, a2]
stages:
- {stage: keep-stopped, targets: [cp1, cp3], parallel: true, steps: [stop-control-plane]}
- {stage: certificates, targets: [cp1, cp2, cp3], parallel: true, steps: [renew-expired-certificates]}
- {stage: prepare, targets: [cp1, cp2, cp3], parallel: true, steps: [prepare-etcd-repair]}
- {stage: copy, targets: [cp2], parallel: true, steps: [copy-etcd-data]}
- {stage: trial, targets: source, steps: [try-restore]}
- {stage: stop, targets: [cp1, cp2, cp3], parallel: true, steps: [stop-control-plane]}
- {stage: restore, targets: source, steps: [restore-etcd]}
- {stage: rejoin, targets: others, steps: [join-etcd]}
- {stage: verify, targets: [cp1, cp2, cp3], parallel: true, steps: [wait-api-server]}
controlPlanes:
- {name: cp1, address: 192.0.2.11, manifests: sha256:dddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddd, etcd: 192.0.2.11:2379}
- {name: cp2, address: 192.0.2.12, manifests: sha256:dddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddd, etcd: 192.0.2.12:2379}
- {name: cp3, address: 192.0.2.13, manifests: sha256:dddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddd, etcd: 192.0.2.13:2379}
