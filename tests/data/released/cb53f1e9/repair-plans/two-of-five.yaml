# A repair of the control plane. `apply` repeats the diagnosis, and runs the stages only if it leads to the same repair.
#   kubectl upgrade-cp show PLAN                        review it, including what will be lost
#   kubectl upgrade-cp apply PLAN --digest sha256:...   run what was reviewed
apiVersion: upgrade-cp/v1
kind: RepairPlan
madeBy: "0.2"
cluster: {name: prod, version: v1.36.3, caHash: sha256:cccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccc}
diagnosis:
- {check: etcd-member, result: warn, node: cp1, message: "etcd cannot open a copy of its data: failed to open database: invalid database", fix: "the plan replaces the member, and no data is lost"}
- {check: etcd-member, result: warn, node: cp4, message: "etcd cannot open a copy of its data: failed to open database: invalid database", fix: "the plan replaces the member, and no data is lost"}
etcd: {healthy: [cp3, cp5, cp2], removeMembers: [a0, a3], rejoin: [cp1, cp4], members: [a0, a1, a2, a3, a4]}
stages:
- {stage: prepare, targets: [cp1, cp4], parallel: true, steps: [prepare-etcd-repair]}
- {stage: backup, targets: [cp3], steps: [backup-etcd]}
- {stage: stop, targets: [cp1, cp4], parallel: true, steps: [stop-control-plane]}
- {stage: remove-members, targets: [cp3], steps: [remove-etcd-members]}
- {stage: alarms, targets: [cp3], steps: [disarm-etcd-alarms]}
- {stage: rejoin, targets: [cp1, cp4], steps: [join-etcd]}
- {stage: verify, targets: [cp1, cp2, cp3, cp4, cp5], parallel: true, steps: [wait-api-server]}
controlPlanes:
- {name: cp1, address: 192.0.2.11, manifests: sha256:dddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddd, etcd: 192.0.2.11:2379}
- {name: cp2, address: 192.0.2.12, manifests: sha256:dddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddd, etcd: 192.0.2.12:2379}
- {name: cp3, address: 192.0.2.13, manifests: sha256:dddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddd, etcd: 192.0.2.13:2379}
- {name: cp4, address: 192.0.2.14, manifests: sha256:dddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddd, etcd: 192.0.2.14:2379}
- {name: cp5, address: 192.0.2.15, manifests: sha256:dddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddd, etcd: 192.0.2.15:2379}
