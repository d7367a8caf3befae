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
etcd:
  healthy: [cp2, cp1]
  removeMembers: [a2]
  gone: [cp3]
  goneAddresses:
  - {name: cp3, address: 192.0.2.13}
  members: [a0, a1, a2]
stages:
- {stage: backup, targets: [cp2], steps: [backup-etcd]}
- {stage: remove-members, targets: [cp2], steps: [remove-etcd-members]}
- {stage: alarms, targets: [cp2], steps: [disarm-etcd-alarms]}
- {stage: verify, targets: [cp1, cp2], parallel: true, steps: [wait-api-server]}
- {stage: gone, targets: [cp2], steps: [delete-nodes]}
controlPlanes:
- {name: cp1, address: 192.0.2.11, manifests: sha256:dddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddd, etcd: 192.0.2.11:2379}
- {name: cp2, address: 192.0.2.12, manifests: sha256:dddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddd, etcd: 192.0.2.12:2379}
