# A repair of the control plane. `apply` repeats the diagnosis, and runs the stages only if it leads to the same repair.
#   kubectl upgrade-cp show PLAN                        review it, including what will be lost
#   kubectl upgrade-cp apply PLAN --digest sha256:...   run what was reviewed
apiVersion: upgrade-cp/v1
kind: RepairPlan
madeBy: "0.2"
cluster: {name: prod, version: v1.36.3, caHash: sha256:cccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccc}
diagnosis:
- {check: etcd-space, result: warn, message: "etcd's database has reached its quota (NOSPACE), so it rejects all writes", fix: the plan compacts and defragments it}
etcd: {healthy: [cp2, cp3, cp1], defragment: true, members: [a0, a1, a2]}
stages:
- {stage: backup, targets: [cp2], steps: [backup-etcd]}
- {stage: compact, targets: [cp2], steps: [compact-etcd]}
- {stage: defragment, targets: [cp2, cp3, cp1], steps: [defragment-etcd]}
- {stage: alarms, targets: [cp2], steps: [disarm-etcd-alarms]}
- {stage: verify, targets: [cp1, cp2, cp3], parallel: true, steps: [wait-api-server]}
controlPlanes:
- {name: cp1, address: 192.0.2.11, manifests: sha256:dddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddd, etcd: 192.0.2.11:2379}
- {name: cp2, address: 192.0.2.12, manifests: sha256:dddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddd, etcd: 192.0.2.12:2379}
- {name: cp3, address: 192.0.2.13, manifests: sha256:dddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddd, etcd: 192.0.2.13:2379}
