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
- {check: control-plane-gone, result: waived, node: cp1, message: "ssh to 192.0.2.11: no route to host", fix: the plan removes it from the cluster}
- {check: control-plane-gone, result: waived, node: cp2, message: "ssh to 192.0.2.12: no route to host", fix: the plan removes it from the cluster}
- {check: etcd-quorum, result: warn, message: etcd has lost its quorum, fix: the plan restores it from the newest intact data}
etcd:
  gone: [cp1, cp2]
  goneAddresses:
  - {name: cp1, address: 192.0.2.11}
  - {name: cp2, address: 192.0.2.12}
  restore:
    source: members
    copies:
    - {node: cp3, revision: 50000, written: "2026-11-30T23:50:00Z"}
  members: [a0, a1, a2]
stages:
- {stage: prepare, targets: [cp3], parallel: true, steps: [prepare-etcd-repair]}
- {stage: copy, targets: [cp3], parallel: true, steps: [copy-etcd-data]}
- {stage: trial, targets: source, steps: [try-restore]}
- {stage: stop, targets: [cp3], parallel: true, steps: [stop-control-plane]}
- {stage: restore, targets: source, steps: [restore-etcd]}
- {stage: verify, targets: [cp3], parallel: true, steps: [wait-api-server]}
- {stage: gone, targets: source, steps: [delete-nodes]}
controlPlanes:
- {name: cp3, address: 192.0.2.13, manifests: sha256:dddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddd, etcd: 192.0.2.13:2379}
