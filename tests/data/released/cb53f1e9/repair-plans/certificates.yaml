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
- {check: expired-certificates, result: warn, node: w1, message: "valid only until 2026-11-30: kubelet", fix: the plan renews them}
- {check: expired-certificates, result: warn, node: w2, message: "valid only until 2026-11-30: kubelet", fix: the plan renews them}
renewal: {together: [cp1, cp2, cp3], kubelets: [cp1, cp2, cp3]}
stages:
- {stage: certificates, targets: [cp1, cp2, cp3], parallel: true, steps: [renew-expired-certificates]}
- {stage: start, targets: [cp1, cp2, cp3], parallel: true, steps: [wait-api-server]}
- {stage: kubelets, targets: [w1, w2], parallel: true, steps: [renew-kubelet-certificate]}
controlPlanes:
- {name: cp1, address: 192.0.2.11, manifests: sha256:dddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddd, etcd: 192.0.2.11:2379}
- {name: cp2, address: 192.0.2.12, manifests: sha256:dddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddd, etcd: 192.0.2.12:2379}
- {name: cp3, address: 192.0.2.13, manifests: sha256:dddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddd, etcd: 192.0.2.13:2379}
workers:
- {name: w1, address: 192.0.2.101}
- {name: w2, address: 192.0.2.102}
