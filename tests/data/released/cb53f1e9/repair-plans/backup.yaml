# A repair of the control plane. `apply` repeats the diagnosis, and runs the stages only if it leads to the same repair.
#   kubectl upgrade-cp show PLAN                        review it, including what will be lost
#   kubectl upgrade-cp apply PLAN --digest sha256:...   run what was reviewed
apiVersion: upgrade-cp/v1
kind: RepairPlan
madeBy: "0.2"
cluster: {name: prod, version: v1.36.3, caHash: sha256:cccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccc}
diagnosis:
- {check: restore-source, result: warn, message: "etcd is working, and has newer data than 1a2b3c4d-v1.37.3", fix: "to keep that data, plan without --restore"}
etcd:
  restore:
    source: 1a2b3c4d-v1.37.3
    copies:
    - {node: cp1, revision: 20000, written: "2026-11-30T00:00:00Z", fingerprint: sha256:cccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccc}
    - {node: cp2, revision: 20000, written: "2026-11-30T00:00:00Z", fingerprint: sha256:cccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccc}
    - {node: cp3, revision: 20000, written: "2026-11-30T00:00:00Z", fingerprint: sha256:cccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccc}
    despiteQuorum: true
  members: [a0, a1, a2]
stages:
- {stage: prepare, targets: [cp1, cp2, cp3], parallel: true, steps: [prepare-etcd-repair]}
- {stage: copy, targets: [cp1, cp2, cp3], parallel: true, steps: [copy-etcd-data]}
- {stage: trial, targets: source, steps: [try-restore]}
- {stage: stop, targets: [cp1, cp2, cp3], parallel: true, steps: [stop-control-plane]}
- {stage: restore, targets: source, steps: [restore-etcd]}
- {stage: rejoin, targets: others, steps: [join-etcd]}
- {stage: verify, targets: [cp1, cp2, cp3], parallel: true, steps: [wait-api-server]}
- {stage: locks, targets: source, steps: [remove-restored-locks]}
controlPlanes:
- {name: cp1, address: 192.0.2.11, manifests: sha256:dddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddd, etcd: 192.0.2.11:2379}
- {name: cp2, address: 192.0.2.12, manifests: sha256:dddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddd, etcd: 192.0.2.12:2379}
- {name: cp3, address: 192.0.2.13, manifests: sha256:dddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddd, etcd: 192.0.2.13:2379}
