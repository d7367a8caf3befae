# A repair of the control plane. `apply` repeats the diagnosis, and runs the stages only if it leads to the same repair.
#   kubectl upgrade-cp show PLAN                        review it, including what will be lost
#   kubectl upgrade-cp apply PLAN --digest sha256:...   run what was reviewed
apiVersion: upgrade-cp/v1
kind: RepairPlan
madeBy: "0.2"
cluster: {name: prod, version: v1.36.3, caHash: sha256:cccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccc}
diagnosis:
- {check: etcd-member, result: warn, node: cp1, message: "etcd cannot open a copy of its data: panic: freepages: failed to get all reachable pages"}
- {check: etcd-member, result: warn, node: cp3, message: "etcd cannot open a copy of its data: failed to open database: invalid database"}
- {check: etcd-quorum, result: warn, message: etcd has lost its quorum, fix: the plan restores it from the newest intact data}
etcd:
  restore:
    source: members
    copies:
    - {node: cp1, revision: 50000, written: "2026-11-30T23:50:00Z"}
    - {node: cp2, revision: 50000, written: "2026-11-30T23:50:00Z"}
  members: [a0, a1, a2]
stages:
- {stage: prepare, targets: [cp1, cp2, cp3], parallel: true, steps: [prepare-etcd-repair]}
- {stage: copy, targets: [cp1, cp2], parallel: true, steps: [copy-etcd-data]}
- {stage: trial, targets: source, steps: [try-restore]}
- {stage: stop, targets: [cp1, cp2, cp3], parallel: true, steps: [stop-control-plane]}
- {stage: restore, targets: source, steps: [restore-etcd]}
- {stage: rejoin, targets: others, steps: [join-etcd]}
- {stage: verify, targets: [cp1, cp2, cp3], parallel: true, steps: [wait-api-server]}
controlPlanes:
- {name: cp1, address: 192.0.2.11, manifests: sha256:dddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddd, etcd: 192.0.2.11:2379}
- {name: cp2, address: 192.0.2.12, manifests: sha256:dddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddd, etcd: 192.0.2.12:2379}
- {name: cp3, address: 192.0.2.13, manifests: sha256:dddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddd, etcd: 192.0.2.13:2379}
