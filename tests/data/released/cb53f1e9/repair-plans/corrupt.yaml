# A repair of the control plane. `apply` repeats the diagnosis, and runs the stages only if it leads to the same repair.
#   kubectl upgrade-cp show PLAN                        review it, including what will be lost
#   kubectl upgrade-cp apply PLAN --digest sha256:...   run what was reviewed
apiVersion: upgrade-cp/v1
kind: RepairPlan
madeBy: "0.2"
cluster: {name: prod, version: v1.36.3, caHash: sha256:cccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccc}
diagnosis:
- {check: etcd-member, result: warn, node: cp3, message: "etcd's data differs from that of cp1, cp2, whose hashes agree at revision 50000", fix: "the plan replaces the member, and no data is lost"}
etcd: {healthy: [cp2, cp1], removeMembers: [a2], rejoin: [cp3], members: [a0, a1, a2]}
stages:
- {stage: prepare, targets: [cp3], parallel: true, steps: [prepare-etcd-repair]}
- {stage: backup, targets: [cp2], steps: [backup-etcd]}
- {stage: stop, targets: [cp3], parallel: true, steps: [stop-control-plane]}
- {stage: remove-members, targets: [cp2], steps: [remove-etcd-members]}
- {stage: alarms, targets: [cp2], steps: [disarm-etcd-alarms]}
- {stage: rejoin, targets: [cp3], steps: [join-etcd]}
- {stage: verify, targets: [cp1, cp2, cp3], parallel: true, steps: [wait-api-server]}
controlPlanes:
- {name: cp1, address: 192.0.2.11, manifests: sha256:dddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddd, etcd: 192.0.2.11:2379}
- {name: cp2, address: 192.0.2.12, manifests: sha256:dddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddd, etcd: 192.0.2.12:2379}
- {name: cp3, address: 192.0.2.13, manifests: sha256:dddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddd, etcd: 192.0.2.13:2379}
