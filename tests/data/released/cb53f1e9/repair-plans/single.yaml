# A repair of the control plane. `apply` repeats the diagnosis, and runs the stages only if it leads to the same repair.
#   kubectl upgrade-cp show PLAN                        review it, including what will be lost
#   kubectl upgrade-cp apply PLAN --digest sha256:...   run what was reviewed
apiVersion: upgrade-cp/v1
kind: RepairPlan
madeBy: "0.2"
cluster: {name: prod, version: v1.36.3, caHash: sha256:cccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccc}
etcd:
  restore:
    source: 1a2b3c4d-v1.37.3
    copies:
    - {node: cp1, revision: 20000, written: "2026-11-30T00:00:00Z", fingerprint: sha256:cccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccc}
stages:
- {stage: prepare, targets: [cp1], parallel: true, steps: [prepare-etcd-repair]}
- {stage: copy, targets: [cp1], parallel: true, steps: [copy-etcd-data]}
- {stage: trial, targets: source, steps: [try-restore]}
- {stage: stop, targets: [cp1], parallel: true, steps: [stop-control-plane]}
- {stage: restore, targets: source, steps: [restore-etcd]}
- {stage: verify, targets: [cp1], parallel: true, steps: [wait-api-server]}
- {stage: locks, targets: source, steps: [remove-restored-locks]}
controlPlanes:
- {name: cp1, address: 192.0.2.11, manifests: sha256:dddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddd, etcd: 192.0.2.11:2379}
