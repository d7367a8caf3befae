# Takes a backup every night, and deletes all but the newest 14.
# See `kubectl upgrade-cp explain guides/rollback`. Replace IMAGE.
apiVersion: batch/v1
kind: CronJob
metadata: {name: control-plane-backup}
spec:
  schedule: "17 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # while one node is down, each retry would replace an older backup on the others
      backoffLimit: 0
      activeDeadlineSeconds: 7200
      template:
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            fsGroup: 65532
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile: {type: RuntimeDefault}
          containers:
          - name: save
            image: IMAGE
            args: [backups, save, --keep=14, --backup-to=/backups]
            env:
            - {name: KUBECONFIG, value: /access/kubeconfig}
            - {name: UPGRADE_CP_SSH_CONFIG, value: /access/ssh_config}
            resources:
              requests: {cpu: 100m, memory: 256Mi}
            securityContext:
              allowPrivilegeEscalation: false
              readOnlyRootFilesystem: true
              capabilities: {drop: [ALL]}
            volumeMounts:
            - {name: backups, mountPath: /backups}
            - {name: access, mountPath: /access}
            - {name: tmp, mountPath: /tmp}
          volumes:
          - {name: backups, persistentVolumeClaim: {claimName: control-plane-backups}}
          - {name: access, secret: {secretName: upgrade-access, defaultMode: 0440}}
          - {name: tmp, emptyDir: {}}
