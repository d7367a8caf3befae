# Ordinary production workloads, which Flux applies.
# web: several replicas behind a Service, with a PodDisruptionBudget
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: default}
spec:
  replicas: 4
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
      - name: app
        image: busybox:lab
        # It keeps serving after SIGTERM, until every kube-proxy has removed it from the Service.
        args: [sh, -c, "mkdir /www; echo ok >/www/index.html; httpd -h /www; trap 'sleep 8; exit' TERM; sleep 1d & wait"]
        readinessProbe: {tcpSocket: {port: 80}, periodSeconds: 2, timeoutSeconds: 5}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web, namespace: default}
spec: {maxUnavailable: 1, selector: {matchLabels: {app: web}}}
---
apiVersion: v1
kind: Service
metadata: {name: web, namespace: default}
spec: {selector: {app: web}, ports: [{port: 80}]}
---
# solo: one replica behind a Service
apiVersion: apps/v1
kind: Deployment
metadata: {name: solo, namespace: default}
spec:
  replicas: 1
  selector: {matchLabels: {app: solo}}
  template:
    metadata: {labels: {app: solo}}
    spec:
      containers:
      - name: app
        image: busybox:lab
        args: [sh, -c, "mkdir /www; echo ok >/www/index.html; httpd -h /www; trap 'sleep 8; exit' TERM; sleep 1d & wait"]
        readinessProbe: {tcpSocket: {port: 80}, periodSeconds: 2, timeoutSeconds: 5}
---
apiVersion: v1
kind: Service
metadata: {name: solo, namespace: default}
spec: {selector: {app: solo}, ports: [{port: 80}]}
---
# db: needs a majority of its members, which start slowly, and has no PodDisruptionBudget
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: default}
spec:
  replicas: 3
  serviceName: db
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      containers:
      - name: app
        image: busybox:lab
        args: [sh, -c, "trap exit TERM; sleep 15; httpd; sleep 1d & wait"]
        readinessProbe: {tcpSocket: {port: 80}, periodSeconds: 2, timeoutSeconds: 5}
---
# tick: short pods that come and go
apiVersion: batch/v1
kind: CronJob
metadata: {name: tick, namespace: default}
spec:
  schedule: "* * * * *"
  jobTemplate:
    spec:
      template:
        metadata: {labels: {app: tick}}
        spec:
          restartPolicy: Never
          terminationGracePeriodSeconds: 2
          containers: [{name: app, image: "busybox:lab", args: [sleep, "20"]}]
---
# flappy: fails its readiness probe for 15 of every 85 seconds
apiVersion: apps/v1
kind: Deployment
metadata: {name: flappy, namespace: default}
spec:
  replicas: 2
  selector: {matchLabels: {app: flappy}}
  template:
    metadata: {labels: {app: flappy}}
    spec:
      containers:
      - name: app
        image: busybox:lab
        args: [sh, -c, "trap exit TERM; httpd -h /tmp; while :; do touch /tmp/ready; sleep 70 & wait; rm /tmp/ready; sleep 15 & wait; done"]
        readinessProbe: {httpGet: {port: 80, path: /ready}, periodSeconds: 4, timeoutSeconds: 5, failureThreshold: 2}
---
# preview: in a namespace of its own
apiVersion: v1
kind: Namespace
metadata: {name: preview-17}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: preview, namespace: preview-17}
spec:
  replicas: 2
  selector: {matchLabels: {app: preview}}
  template:
    metadata: {labels: {app: preview}}
    spec:
      containers: [{name: app, image: "busybox:lab", args: [sh, -c, "trap exit TERM; sleep 1d & wait"]}]
---
# queue: a HorizontalPodAutoscaler sets its replicas from the metrics of metrics-server
apiVersion: apps/v1
kind: Deployment
metadata: {name: queue, namespace: default}
spec:
  selector: {matchLabels: {app: queue}}
  template:
    metadata: {labels: {app: queue}}
    spec:
      containers:
      - name: app
        image: busybox:lab
        args: [sh, -c, "trap exit TERM; sleep 1d & wait"]
        resources: {requests: {cpu: 20m}}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: queue, namespace: default}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: queue}
  minReplicas: 2
  maxReplicas: 4
  metrics: [{type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 80}}}]
---
# spread: the tainted control planes count as empty domains, so a worker takes only one replica
apiVersion: apps/v1
kind: Deployment
metadata: {name: spread, namespace: default}
spec:
  replicas: 2
  selector: {matchLabels: {app: spread}}
  template:
    metadata: {labels: {app: spread}}
    spec:
      containers: [{name: app, image: "busybox:lab", args: [sh, -c, "trap exit TERM; sleep 1d & wait"]}]
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: DoNotSchedule
        labelSelector: {matchLabels: {app: spread}}
---
# ingress: a host port, so a worker takes only one replica
apiVersion: apps/v1
kind: Deployment
metadata: {name: ingress, namespace: default}
spec:
  replicas: 2
  selector: {matchLabels: {app: ingress}}
  template:
    metadata: {labels: {app: ingress}}
    spec:
      containers:
      - name: app
        image: busybox:lab
        args: [sh, -c, "trap exit TERM; sleep 1d & wait"]
        ports: [{containerPort: 8443, hostPort: 8443}]
---
# cache: one replica with an emptyDir that looks like state, but may be deleted
apiVersion: apps/v1
kind: Deployment
metadata: {name: cache, namespace: default}
spec:
  replicas: 1
  selector: {matchLabels: {app: cache}}
  template:
    metadata:
      labels: {app: cache}
      annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: data}
    spec:
      containers:
      - name: app
        image: busybox:lab
        args: [sh, -c, "trap exit TERM; sleep 1d & wait"]
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, emptyDir: {}}]
---
# files: a local volume ties it to w2
apiVersion: v1
kind: PersistentVolume
metadata: {name: files}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  storageClassName: local
  local: {path: /srv}
  nodeAffinity:
    required:
      nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [w2]}]}]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: files, namespace: default}
spec: {accessModes: [ReadWriteOnce], storageClassName: local, resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: files, namespace: default}
spec:
  replicas: 2
  selector: {matchLabels: {app: files}}
  template:
    metadata: {labels: {app: files}}
    spec:
      containers:
      - name: app
        image: busybox:lab
        args: [sh, -c, "trap exit TERM; sleep 1d & wait"]
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: files}}]
