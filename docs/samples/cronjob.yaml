# Repeats a campaign each time its maintenance window opens; see `kubectl upgrade-cp explain guides/fleets/a-job`. Replace IMAGE and DIGEST.
apiVersion: batch/v1
kind: CronJob
metadata: {name: upgrade-2027-01}
spec:
  schedule: "1 22 * * mon-thu"
  timeZone: Europe/Berlin
  concurrencyPolicy: Forbid
  failedJobsHistoryLimit: 10
  jobTemplate:
    spec:
      backoffLimit: 10
      podFailurePolicy:
        rules:
        - {action: Ignore, onPodConditions: [{type: DisruptionTarget}]}
        # start another pod only if the cluster was unreachable (6), or the pod was killed (137) or deleted (143).
        # A pause (8), a failure (5) and an application that is down (9) need a person.
        - {action: FailJob, onExitCodes: {operator: NotIn, values: [6, 137, 143]}}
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
            seccompProfile: {type: RuntimeDefault}
          containers:
          - name: apply
            image: IMAGE
            args: [apply, /plans/prod.upgrade.yaml, --campaign=2027-01, --digest=DIGEST, --yes]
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
            - {name: plans, mountPath: /plans}
            - {name: access, mountPath: /access}
            - {name: tmp, mountPath: /tmp}
          volumes:
          - {name: plans, configMap: {name: upgrade-plans}}
          - {name: access, secret: {secretName: upgrade-access, defaultMode: 0440}}
          - {name: tmp, emptyDir: {}}
