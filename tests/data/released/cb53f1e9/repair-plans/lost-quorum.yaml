# A repair of the control plane. `apply` repeats the diagnosis, and runs the stages only if it leads to the same repair.
#   kubectl upgrade-cp show PLAN                        review it, including what will be lost
#   kubectl upgrade-cp apply PLAN --digest sha256:...   run what was reviewed
apiVersion: upgrade-cp/v1
kind: RepairPlan
madeBy: "0.2"
cluster: {name: prod, version: v1.36.3, caHash: sha256:cccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccc}
waivers:
- {check: control-plane-gone, reason: the machine has burnt out, until: "2999-12-31"}
diagnosis:
- {check: control-plane-gone, result: waived, node: cp3, message: "ssh to 192.0.2.13: no route to host", fix: the plan removes it from the cluster}
- {check: etcd-member, result: warn, node: cp1, message: "etcd cannot open a copy of its data: failed to open database: invalid database"}
- {check: etcd-quorum, result: warn, message: etcd has lost its quorum, fix: the plan restores it from the newest intact data}
etcd:
  gone: [cp3]
  goneAddresses:
  - {name: cp3, address: 192.0.2.13}
  restore:
    source: members
    copies:
    - {node: cp2, revision: 50000, written: "2026-11-30T23:50:00Z"}
  members: [a0, a1, a2]
stages:
- {stage: prepare, targets: [cp1, cp2], parallel: true, steps: [prepare-etcd-repair]}
- {stage: copy, targets: [cp2], parallel: true, steps: [copy-etcd-data]}
- {stage: trial, targets: source, steps: [try-restore]}
- {stage: stop, targets: [cp1, cp2], parallel: true, steps: [stop-control-plane]}
- {stage: restore, targets: source, steps: [restore-etcd]}
- {stage: rejoin, targets: others, steps: [join-etcd]}
- {stage: verify, targets: [cp1, cp2], parallel: true, steps: [wait-api-server]}
- {stage: gone, targets: source, steps: [delete-nodes]}
controlPlanes:
- {name: cp1, address: 192.0.2.11, manifests: sha256:dddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddd, etcd: 192.0.2.11:2379}
- {name: cp2, address: 192.0.2.12, manifests: sha256:dddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddd, etcd: 192.0.2.12:2379}
