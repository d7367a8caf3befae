apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
---
# Replication, switchovers and PodDisruptionBudgets have the operator's defaults.
apiVersion: postgresql.cnpg.io/v1
kind: Cluster
metadata: {name: orders, namespace: default}
spec:
  instances: 3
  imageName: ghcr.io/cloudnative-pg/postgresql:15
  storage: {size: 1Gi, storageClass: local}
  managed:
    services:
      # for a client outside the cluster, which no drain or reboot interrupts
      additional:
      - selectorType: rw
        serviceTemplate:
          metadata: {name: orders-external}
          spec: {type: NodePort}
