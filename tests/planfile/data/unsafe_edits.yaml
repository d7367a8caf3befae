# Edits that make minor.yaml unsafe, by the invariant that refuses them. Each replaces the first `old` by `new`.
# message: a part of the error message
# line: a part of the line that the message names
# stage: replace `old` in this stage of the first hop, or in every stage if it is `everywhere`
# hops: 2 to add a second hop to the plan, and to edit that one
# Other plans to edit:
# etcd_moves: true for minor.yaml with stages that move etcd members to 3.6.6
# etcd_on_workers: true for minor.yaml with a pool that runs etcd members
# rollback: true for plans/rollback.yaml
# two_steps: true for plans/two-steps.yaml
# by_kubeadm: true for these two as they were when kubeadm replaced one static pod after the other

names_are_unique:
- message: cp1 appears twice in the plan
  line: '- name: cp1'
  old: '- name: cp2'
  new: '- name: cp1'
- message: cp1 appears twice in the plan
  line: '{name: cp1'
  old: '{name: w2'
  new: '{name: cp1'
- message: appears twice in the plan
  line: 'uid: 306b6a7b'
  old: '  uid: f8d56352-89df-43d3-ae3a-c8e12342e8d0'
  new: '  uid: 306b6a7b-c621-43ed-aaa6-bc48f76bfab6'
- message: appears twice in the plan
  line: 'etcdMember: 306b6a7bc62143ed'
  old: 'etcdMember: f8d5635289df23d3'
  new: 'etcdMember: 306b6a7bc62143ed'

managed_names_are_unique:
- message: kube-system/pool1 appears twice in the plan
  line: 'uid: 00000000-0000-4000-9000-000000000002'
  old: "preflight:\n"
  new: |
    machineDeployments:
    - {namespace: kube-system, name: pool1, uid: 00000000-0000-4000-9000-000000000001, api: cluster.k8s.io/v1alpha1, replicas: 2, version: v1.34.4, strategy: RollingUpdate}
    - {namespace: kube-system, name: pool1, uid: 00000000-0000-4000-9000-000000000002, api: cluster.k8s.io/v1alpha1, replicas: 2, version: v1.34.4, strategy: RollingUpdate}
    preflight:
- message: 00000000-0000-4000-9000-000000000001 appears twice in the plan
  line: 'name: pool2'
  old: "preflight:\n"
  new: |
    machineDeployments:
    - {namespace: kube-system, name: pool1, uid: 00000000-0000-4000-9000-000000000001, api: cluster.k8s.io/v1alpha1, replicas: 2, version: v1.34.4, strategy: RollingUpdate}
    - {namespace: kube-system, name: pool2, uid: 00000000-0000-4000-9000-000000000001, api: cluster.k8s.io/v1alpha1, replicas: 2, version: v1.34.4, strategy: RollingUpdate}
    preflight:

addresses_are_real:
- message: is the address of two nodes
  line: 10.99.0.11}
  old: 10.99.0.22}
  new: 10.99.0.11}
- message: is the address of two nodes
  line: '"::ffff:a63:b"'
  old: 10.99.0.22}
  new: '"::ffff:a63:b"}'
- message: is not an IP address
  line: 10.99.0.999}
  old: 10.99.0.22}
  new: 10.99.0.999}
- message: not a valid address for a remote node
  line: 127.0.0.1}
  old: 10.99.0.22}
  new: 127.0.0.1}
- message: not a valid address for a remote node
  line: '"::ffff:7f00:1"'
  old: 10.99.0.22}
  new: '"::ffff:7f00:1"}'
- message: not a valid address for a remote node
  line: 224.0.0.1}
  old: 10.99.0.22}
  new: 224.0.0.1}

etcd_is_of_one_kind:
- message: this entry for cp2 does not match
  line: 'etcdMember: external'
  old: 'etcdMember: f8d5635289df23d3'
  new: 'etcdMember: external'
- message: this entry for cp1 does not match
  line: 'etcd: 3.6.5'
  old: 'etcd: stacked'
  new: 'etcd: external'

hops_lead_to_the_target:
- message: the first hop starts at v1.34.4
  line: 'from: v1.34.4'
  old: 'from: v1.34.4, to'
  new: 'from: v1.34.3, to'
- message: cluster.to is v1.35.5
  line: 'to: v1.35.4'
  old: 'to: v1.35.4}'
  new: 'to: v1.35.5}'
- message: v1.35.3 is not v1.35.4, where the previous hop ends
  line: '- from: v1.35.3'
  hops: 2
  old: '- from: v1.35.4'
  new: '- from: v1.35.3'

hops_are_single_minors:
- message: the hop from v1.34.4 to v1.36.4 spans 2 minor versions
  line: 'to: v1.36.4'
  stage: everywhere
  old: v1.35
  new: v1.36
- message: v1.35.4 is not newer than v1.35.4
  line: 'to: v1.35.4'
  hops: 2
  old: 'to: v1.36.4'
  new: 'to: v1.35.4'

control_planes_are_in_reach:
- message: apiserver v1.33.9 is 2 minor versions behind
  line: 'apiserver: v1.33.9'
  old: 'apiserver: v1.34.4'
  new: 'apiserver: v1.33.9'
- message: scheduler v1.36.0 is newer
  line: 'scheduler: v1.36.0'
  old: 'scheduler: v1.34.4'
  new: 'scheduler: v1.36.0'
- message: v1.35.9 is newer than v1.35.4
  line: 'apiserver: v1.35.9'
  old: 'apiserver: v1.34.4'
  new: 'apiserver: v1.35.9'
- message: v1.34.4 is not v1.35.4, the version that this maintenance plan keeps
  line: 'apiserver: v1.34.4'
  old: '- from: v1.34.4'
  new: '- from: v1.35.4'

steps_name_the_hop:
- message: v1.35.3 is not v1.35.4
  line: 'v1.35.3'
  old: |2
      # cp1: install kubeadm; kubeadm upgrade apply.
  new: |2
      - stage: prepare
        targets: all
        workersInParallel: true
        steps:
        - {do: fetch-packages, with: {version: v1.35.3}}
        - {do: pull-images, with: {version: v1.35.4}}
      # cp1: install kubeadm; kubeadm upgrade apply.
- message: v1.35.3 is not v1.35.4
  line: v1.35.3
  stage: first-control-plane
  old: |2
        - {do: kubeadm-apply, with: {version: v1.35.4, ignorePreflightErrors: [SystemVerification]}}
  new: |2
        - {do: kubeadm-apply, with: {version: v1.35.3, ignorePreflightErrors: [SystemVerification]}}
- message: v1.36.0 is not v1.35.4
  line: v1.36.0
  stage: workers
  old: |2
        - {do: install-kubelet, with: {version: v1.35.4}}
  new: |2
        - {do: install-kubelet, with: {version: v1.36.0}}
- message: v1.34.4 is not v1.35.4
  line: v1.34.4
  stage: workers
  old: |2
        - {do: wait-node, with: {version: v1.35.4, timeoutSeconds: 300}}
  new: |2
        - {do: wait-node, with: {version: v1.34.4, timeoutSeconds: 300}}

kubelets_keep_up:
- message: a kubelet at v1.35.9 would be downgraded
  line: '- {do: install-kubelet, with: {version: v1.35.4}}'
  old: '  kubelet: v1.34.4'
  new: '  kubelet: v1.35.9'
- message: kubelet v1.31.4 is 4 minor versions behind
  line: 'to: v1.35.4'
  old: '  kubelet: v1.34.4'
  new: '  kubelet: v1.31.4'

names_are_unique_in_stages:
- message: a second stage named workers
  line: 'stage: workers'
  stage: canary
  old: 'stage: canary'
  new: 'stage: workers'
- message: a second step named wait-etcd
  line: '- {do: wait-etcd, with: {members: 3, timeoutSeconds: 300}}'
  stage: first-control-plane
  old: |2
        - {do: wait-etcd, with: {members: 3, timeoutSeconds: 300}}
  new: |2
        - {do: wait-etcd, with: {members: 3, timeoutSeconds: 300}}
        - {do: wait-etcd, with: {members: 3, timeoutSeconds: 300}}
- message: drain-node is the name of another step
  line: 'as: drain-node'
  stage: first-control-plane
  old: '{do: mark-node}'
  new: '{do: mark-node, as: drain-node}'

targets_exist:
- message: the plan has no node cp9
  line: '[cp9]'
  stage: first-control-plane
  old: '[cp1]'
  new: '[cp9]'
- message: the plan has no node w9
  line: '[cp2, cp3, w9]'
  stage: other-control-planes
  old: '[cp2, cp3]'
  new: '[cp2, cp3, w9]'
- message: 'the plan has no pool gpu (known: workers)'
  line: 'pool: gpu'
  stage: canary
  old: 'pool: workers'
  new: 'pool: gpu'
- message: this stage has no targets
  line: 'targets: []'
  stage: other-control-planes
  old: '[cp2, cp3]'
  new: '[]'
- message: this stage has no targets
  line: 'targets: {pool: workers}'
  stage: canary
  old: 'count: 1'
  new: 'count: 3'

steps_stand_where_they_belong:
- message: kubeadm-apply needs a node target, but this stage has a cluster target
  line: '- {do: kubeadm-apply, with: {version: v1.35.4, ignorePreflightErrors: [SystemVerification]}}'
  stage: first-control-plane
  old: '[cp1]'
  new: cluster
- message: wait-add-ons needs a cluster target, but this stage has a node target
  line: wait-add-ons
  stage: add-ons
  old: 'targets: cluster'
  new: 'targets: all'
- message: this stage has a machineDeployments target
  line: wait-add-ons
  stage: add-ons
  old: 'targets: cluster'
  new: 'targets: machineDeployments'

etcd_services_stop_one_at_a_time:
- message: reboot-node runs on several nodes of workers at once, but these nodes run etcd members
  line: 'do: reboot-node'
  etcd_on_workers: true
  stage: workers
  old: "maxUnavailable: 10%\n    steps:\n"
  new: "maxUnavailable: 100%\n    steps:\n    - {do: reboot-node, with: {when: always}}\n"

backups_are_of_control_planes:
- message: backup-etcd runs on w2, which has no etcd
  line: 'do: backup-etcd'
  stage: workers
  old: |2
        - {do: mark-node}
  new: |2
        - {do: backup-etcd, with: {before: v1.35.4}}
        - {do: mark-node}

many_at_once_is_safe:
- message: running drain-node in parallel
  line: 'workersInParallel: true'
  old: |2
      # cp1: install kubeadm; kubeadm upgrade apply.
  new: |2
      - stage: prepare
        targets: all
        workersInParallel: true
        steps:
        - {do: fetch-packages, with: {version: v1.35.4}}
        - {do: mark-node}
        - {do: drain-node, with: {timeoutSeconds: 900, onTimeout: stop, emptyDir: delete, unmanagedPods: stop}}
        - {do: pull-images, with: {version: v1.35.4}}
        - {do: uncordon-node}
        - {do: unmark-node}
      # cp1: install kubeadm; kubeadm upgrade apply.
- message: would make all targets unavailable at once
  line: 'workersInParallel: true'
  stage: other-control-planes
  old: |2
        targets: [cp2, cp3]
  new: |2
        targets: [cp2, cp3]
        workersInParallel: true
- message: would make all targets unavailable at once
  line: 'workersInParallel: true'
  stage: workers
  old: |2
        maxUnavailable: 10%
  new: |2
        workersInParallel: true
- message: requires workersInParallel
  line: 'workersAtOnce: 4'
  stage: workers
  old: |2
        maxUnavailable: 10%
  new: |2
        maxUnavailable: 10%
        workersAtOnce: 4
- message: cannot have maxUnavailable
  line: 'workersInParallel: true'
  stage: workers
  old: |2
        maxUnavailable: 10%
  new: |2
        workersInParallel: true
        maxUnavailable: 10%
- message: maxUnavailable is only allowed in a stage for a pool
  line: 'maxUnavailable: 100%'
  stage: other-control-planes
  old: |2
        targets: [cp2, cp3]
  new: |2
        targets: [cp2, cp3]
        maxUnavailable: 100%
- message: the run must not continue with another
  line: 'maxFailures: 1'
  stage: other-control-planes
  old: |2
        targets: [cp2, cp3]
  new: |2
        targets: [cp2, cp3]
        maxFailures: 1

only_waiting_nodes_prepare_ahead:
- message: is only allowed in a non-parallel stage that upgrades a pool
  line: 'prepareAhead: true'
  stage: add-ons
  old: |2
        steps:
  new: |2
        prepareAhead: true
        steps:

kubeadm_apply_leads:
- message: no stage of this hop has kubeadm-apply
  line: '- from: v1.34.4'
  stage: first-control-plane
  old: |2
        - {do: kubeadm-apply, with: {version: v1.35.4, ignorePreflightErrors: [SystemVerification]}}
  new: |2
        - {do: kubeadm-node, with: {version: v1.35.4, ignorePreflightErrors: [SystemVerification]}}
- message: a second kubeadm-apply
  line: '- {do: kubeadm-apply, with: {version: v1.35.4, ignorePreflightErrors: [SystemVerification]}}'
  stage: other-control-planes
  old: |2
        - {do: kubeadm-node, with: {version: v1.35.4, ignorePreflightErrors: [SystemVerification]}}
  new: |2
        - {do: kubeadm-apply, with: {version: v1.35.4, ignorePreflightErrors: [SystemVerification]}}
- message: exactly one node, which must be a control plane
  line: '- {do: kubeadm-apply, with: {version: v1.35.4, ignorePreflightErrors: [SystemVerification]}}'
  stage: first-control-plane
  old: '[cp1]'
  new: '[cp1, cp2]'
- message: exactly one node, which must be a control plane
  line: '- {do: kubeadm-apply, with: {version: v1.35.4, ignorePreflightErrors: [SystemVerification]}}'
  stage: first-control-plane
  old: '[cp1]'
  new: '[w1]'

control_planes_all_get_kubeadm:
- message: runs no kubeadm step on cp3
  line: '- stage: first-control-plane'
  stage: other-control-planes
  old: '[cp2, cp3]'
  new: '[cp2]'

nodes_are_upgraded_once:
- message: runs twice on cp1 in this hop
  line: '- {do: kubeadm-node, with: {version: v1.35.4, ignorePreflightErrors: [SystemVerification]}}'
  stage: other-control-planes
  old: '[cp2, cp3]'
  new: '[cp1, cp2, cp3]'
- message: runs twice on cp1 in this hop
  line: 'as: again'
  stage: control-plane-kubelets
  old: |2
        - {do: install-kubelet, with: {version: v1.35.4}}
  new: |2
        - {do: install-kubelet, with: {version: v1.35.4}}
        - {do: install-kubelet, as: again, with: {version: v1.35.4}}
- message: install-kubelet runs twice on w1 in this hop
  line: '- {do: install-kubelet'
  stage: workers
  old: '{pool: workers}'
  new: '[w1, w2, w3]'

what_runs_is_installed_first:
- message: pull-images is not preceded by fetch-packages in this stage
  line: '- {do: pull-images'
  old: |2
      # cp1: install kubeadm; kubeadm upgrade apply.
  new: |2
      - stage: prepare
        targets: all
        workersInParallel: true
        steps:
        - {do: pull-images, with: {version: v1.35.4}}
        - {do: fetch-packages, with: {version: v1.35.4}}
      # cp1: install kubeadm; kubeadm upgrade apply.
- message: kubeadm-apply is not preceded by install-kubeadm
  line: '- {do: kubeadm-apply, with: {version: v1.35.4, ignorePreflightErrors: [SystemVerification]}}'
  stage: first-control-plane
  old: |2
        - {do: install-kubeadm, with: {version: v1.35.4}}
  new: ''
- message: prepare-kubelet is not preceded by install-kubeadm
  line: '- {do: prepare-kubelet, with: {version: v1.35.4, ignorePreflightErrors: [SystemVerification]}}'
  stage: workers
  old: |2
        - {do: install-kubeadm, with: {version: v1.35.4}}
        - {do: prepare-kubelet, with: {version: v1.35.4, ignorePreflightErrors: [SystemVerification]}}
  new: |2
        - {do: prepare-kubelet, with: {version: v1.35.4, ignorePreflightErrors: [SystemVerification]}}
        - {do: install-kubeadm, with: {version: v1.35.4}}
- message: restart-kubelet is not preceded by install-kubelet in this stage
  line: '- {do: restart-kubelet'
  stage: control-plane-kubelets
  old: |2
        - {do: install-kubelet, with: {version: v1.35.4}}
  new: ''

rollouts_follow_control_planes:
- message: upgrade-machine-deployment runs before kubeadm has upgraded every control plane in this hop
  line: upgrade-machine-deployment
  stage: other-control-planes
  old: |2
        - {do: wait-control-plane, with: {version: v1.35.4, timeoutSeconds: 600}}
  new: |2
        - {do: upgrade-machine-deployment, with: {version: v1.35.4}}
        - {do: wait-control-plane, with: {version: v1.35.4, timeoutSeconds: 600}}
- message: upgrade-machine-deployment runs twice in this hop
  line: 'as: again'
  stage: add-ons
  old: "    steps:\n"
  new: |2
        steps:
        - {do: upgrade-machine-deployment, with: {version: v1.35.4}}
        - {do: upgrade-machine-deployment, with: {version: v1.35.4}, as: again}

kubelets_follow_control_planes:
- message: install-kubelet runs before kubeadm has upgraded every control plane
  line: '- {do: install-kubelet, with: {version: v1.35.4}}'
  stage: first-control-plane
  old: |2
        - {do: wait-control-plane, with: {version: v1.35.4, timeoutSeconds: 600}}
  new: |2
        - {do: install-kubelet, with: {version: v1.35.4}}
        - {do: restart-kubelet, with: {version: v1.35.4}}
        - {do: wait-node, with: {version: v1.35.4, timeoutSeconds: 300}}
        - {do: wait-control-plane, with: {version: v1.35.4, timeoutSeconds: 600}}
- message: restart-kubelet runs before kubeadm has upgraded every control plane
  line: '- {do: restart-kubelet, with: {version: v1.35.4}}'
  stage: other-control-planes
  old: |2
        - {do: wait-control-plane, with: {version: v1.35.4, timeoutSeconds: 600}}
  new: |2
        - {do: restart-kubelet, with: {version: v1.35.4}}
        - {do: wait-node, with: {version: v1.35.4, timeoutSeconds: 300}}
        - {do: wait-control-plane, with: {version: v1.35.4, timeoutSeconds: 600}}
- message: prepare-kubelet runs before kubeadm has upgraded every control plane
  line: '- {stage: early'
  old: '  - stage: other-control-planes'
  new: "  - {stage: early, targets: [w1], steps: [{do: prepare-kubelet, with: {version: v1.35.4}}]}\n  - stage: other-control-planes"

no_step_is_retired:
- message: unpin-etcd is retired
  line: '- {stage: early'
  old: '  - stage: other-control-planes'
  new: "  - {stage: early, targets: cluster, steps: [{do: unpin-etcd}]}\n  - stage: other-control-planes"

workers_have_their_own_steps:
- message: restart-kubelet runs on w1, which is a worker
  line: '- {do: restart-kubelet'
  stage: canary
  old: 'do: replace-kubelet'
  new: 'do: restart-kubelet'
- message: kubeadm-node runs on w1, which is a worker
  line: '- {do: kubeadm-node, with: {version: v1.35.4, ignorePreflightErrors: [SystemVerification]}}'
  stage: other-control-planes
  old: '[cp2, cp3]'
  new: '[cp2, cp3, w1]'
- message: restart-kubelet runs on w1, which is a worker
  line: '- {do: restart-kubelet'
  stage: control-plane-kubelets
  old: '[cp1, cp2, cp3]'
  new: '[cp1, cp2, cp3, w1]'

worker_kubelets_follow_kubeadm:
- message: install-kubelet runs before prepare-kubelet on w1
  line: '- {do: install-kubelet, with: {version: v1.35.4}}'
  stage: canary
  old: |2
        - {do: install-kubeadm, with: {version: v1.35.4}}
        - {do: prepare-kubelet, with: {version: v1.35.4, ignorePreflightErrors: [SystemVerification]}}
  new: ''
- message: install-kubelet runs before prepare-kubelet on w2
  line: 'as: early'
  stage: workers
  old: |2
        - {do: prepare-kubelet, with: {version: v1.35.4, ignorePreflightErrors: [SystemVerification]}}
  new: |2
        - {do: install-kubelet, with: {version: v1.35.4}, as: early}
        - {do: prepare-kubelet, with: {version: v1.35.4, ignorePreflightErrors: [SystemVerification]}}

replaced_kubelets_are_installed:
- message: replace-kubelet is not followed by install-kubelet in this stage
  line: '- {do: replace-kubelet'
  stage: workers
  old: |2
        - {do: install-kubelet, with: {version: v1.35.4}}
  new: ''
- message: replace-kubelet runs on cp1, which is a control plane
  line: '- {do: replace-kubelet'
  stage: control-plane-kubelets
  old: |2
        - {do: install-kubelet, with: {version: v1.35.4}}
  new: |2
        - {do: replace-kubelet, with: {version: v1.35.4}}
        - {do: install-kubelet, with: {version: v1.35.4}}

nothing_changes_after_the_test_pod:
- message: install-kubelet changes w2 after its test pod
  line: '- {do: install-kubelet'
  stage: workers
  old: |2
        - {do: install-kubelet, with: {version: v1.35.4}}
  new: |2
        - {do: try-pod}
        - {do: install-kubelet, with: {version: v1.35.4}}

tested_control_planes_have_a_baseline:
- message: try-pod tests control planes, but take-pod-baseline records no baseline on them
  line: 'take-pod-baseline'
  stage: control-plane-kubelets
  old: '- {do: uncordon-node}'
  new: "- {do: take-pod-baseline}\n    - {do: try-pod}\n    - {do: uncordon-node}"

steps_have_their_waits:
- message: wait-node without a version would not wait for the kubelet of this hop
  line: '- {do: wait-node'
  stage: workers
  old: 'wait-node, with: {version: v1.35.4, '
  new: 'wait-node, with: {'
- message: kubeadm-apply is not followed by wait-etcd
  line: '- {do: kubeadm-apply, with: {version: v1.35.4, ignorePreflightErrors: [SystemVerification]}}'
  stage: first-control-plane
  old: |2
        - {do: wait-etcd, with: {members: 3, timeoutSeconds: 300}}
  new: ''
- message: kubeadm-node is not followed by wait-control-plane
  line: '- {do: kubeadm-node, with: {version: v1.35.4, ignorePreflightErrors: [SystemVerification]}}'
  stage: other-control-planes
  old: |2
        - {do: wait-control-plane, with: {version: v1.35.4, timeoutSeconds: 600}}
  new: ''
- message: kubeadm-node is not followed by wait-etcd
  line: '- {do: kubeadm-node, with: {version: v1.35.4, ignorePreflightErrors: [SystemVerification]}}'
  stage: other-control-planes
  old: |2
        - {do: kubeadm-node, with: {version: v1.35.4, ignorePreflightErrors: [SystemVerification]}}
        - {do: kubelet-via-own-apiserver}
        - {do: wait-control-plane, with: {version: v1.35.4, timeoutSeconds: 600}}
        - {do: wait-etcd, with: {members: 3, timeoutSeconds: 300}}
  new: |2
        - {do: wait-control-plane, with: {version: v1.35.4, timeoutSeconds: 600}}
        - {do: wait-etcd, with: {members: 3, timeoutSeconds: 300}}
        - {do: kubeadm-node, with: {version: v1.35.4, ignorePreflightErrors: [SystemVerification]}}
- message: kubeadm-apply is not followed by wait-etcd
  line: '- {do: kubeadm-apply, with: {version: v1.35.4, ignorePreflightErrors: [SystemVerification]}}'
  stage: first-control-plane
  old: |2
        - {do: wait-etcd, with: {members: 3, timeoutSeconds: 300}}
        - {do: unmark-node}
  new: |2
        - {do: unmark-node}
        - {do: wait-etcd, with: {members: 3, timeoutSeconds: 300}}
- message: replace-kubelet is not followed by wait-node
  line: '- {do: replace-kubelet, with: {version: v1.35.4}}'
  stage: workers
  old: |2
        - {do: wait-node, with: {version: v1.35.4, timeoutSeconds: 300}}
  new: ''
- message: replace-kubelet is not followed by wait-node
  line: '- {do: replace-kubelet, with: {version: v1.35.4}}'
  stage: workers
  old: |2
        - {do: wait-node, with: {version: v1.35.4, timeoutSeconds: 300}}
        - {do: uncordon-node}
  new: |2
        - {do: uncordon-node}
        - {do: wait-node, with: {version: v1.35.4, timeoutSeconds: 300}}
- message: install-kubelet is not followed by restart-kubelet
  line: '- {do: install-kubelet, with: {version: v1.35.4}}'
  stage: control-plane-kubelets
  old: |2
        - {do: restart-kubelet, with: {version: v1.35.4}}
  new: ''
- message: restart-kubelet is not followed by wait-control-plane
  line: '- {do: restart-kubelet'
  stage: control-plane-kubelets
  old: |2
        - {do: wait-control-plane, with: {version: v1.35.4, timeoutSeconds: 600}}
  new: ''
- message: restart-kubelet is not followed by wait-etcd
  line: '- {do: restart-kubelet'
  stage: control-plane-kubelets
  old: |2
        - {do: wait-etcd, with: {members: 3, timeoutSeconds: 300}}
  new: ''

wait_etcd_counts_all:
- message: etcd has 3 members
  line: 'members: 1'
  stage: other-control-planes
  old: 'members: 3'
  new: 'members: 1'

pairs_are_closed:
- message: drain-node is not followed by uncordon-node
  line: '- {do: drain-node, with: {timeoutSeconds: 900, onTimeout: stop, emptyDir: delete, unmanagedPods: stop}}'
  stage: workers
  old: |2
        - {do: uncordon-node}
  new: ''
- message: mark-node is not followed by unmark-node
  line: '- {do: mark-node}'
  stage: other-control-planes
  old: |2
        - {do: unmark-node}
  new: ''
- message: uncordon-node is not preceded by drain-node
  line: '- {do: uncordon-node}'
  stage: control-plane-kubelets
  old: |2
        - {do: drain-node, with: {timeoutSeconds: 900, onTimeout: stop, emptyDir: delete, unmanagedPods: stop}}
  new: ''
- message: mark-node is not preceded by unmark-node
  line: 'as: again'
  stage: first-control-plane
  old: |2
        - {do: mark-node}
  new: |2
        - {do: mark-node}
        - {do: mark-node, as: again}

nodes_are_marked:
- message: kubeadm-apply runs on a node that is not marked
  line: '- {do: kubeadm-apply, with: {version: v1.35.4, ignorePreflightErrors: [SystemVerification]}}'
  stage: first-control-plane
  old: |2
        - {do: mark-node}
  new: ''
- message: drain-node runs on a node that is not marked
  line: '- {do: drain-node, with: {timeoutSeconds: 900, onTimeout: stop, emptyDir: delete, unmanagedPods: stop}}'
  stage: workers
  old: |2
        - {do: mark-node}
        - {do: drain-node, with: {timeoutSeconds: 900, onTimeout: stop, emptyDir: delete, unmanagedPods: stop}}
  new: |2
        - {do: drain-node, with: {timeoutSeconds: 900, onTimeout: stop, emptyDir: delete, unmanagedPods: stop}}
        - {do: mark-node}

kubelets_change_on_drained_nodes:
- message: install-kubelet changes a kubelet from v1.34 to v1.35
  line: '- {do: install-kubelet, with: {version: v1.35.4}}'
  stage: control-plane-kubelets
  old: |2
        - {do: drain-node, with: {timeoutSeconds: 900, onTimeout: stop, emptyDir: delete, unmanagedPods: stop}}
  new: ''
- message: replace-kubelet changes a kubelet
  line: '- {do: replace-kubelet, with: {version: v1.35.4}}'
  stage: workers
  old: |2
        - {do: replace-kubelet, with: {version: v1.35.4}}
        - {do: install-kubelet, with: {version: v1.35.4}}
        - {do: wait-node, with: {version: v1.35.4, timeoutSeconds: 300}}
        - {do: uncordon-node}
  new: |2
        - {do: uncordon-node}
        - {do: replace-kubelet, with: {version: v1.35.4}}
        - {do: install-kubelet, with: {version: v1.35.4}}
        - {do: wait-node, with: {version: v1.35.4, timeoutSeconds: 300}}

waivers_are_allowed:
- message: version-skew cannot be waived
  line: version-skew
  old: '- {check: cgroup-v1, kubeadmErrors: [SystemVerification], reason: nodes move to cgroup v2 in Q1, until: "2026-12-24"}'
  new: '- {check: version-skew, kubeadmErrors: [SystemVerification], reason: nodes move to cgroup v2 in Q1, until: "2026-12-24"}'
- message: cgroup-v1 is waived twice
  line: '- {check: cgroup-v1, kubeadmErrors: [SystemVerification], reason: nodes move to cgroup v2 in Q1, until: "2026-12-24"}'
  old: '- {check: cgroup-v1, kubeadmErrors: [SystemVerification], reason: nodes move to cgroup v2 in Q1, until: "2026-12-24"}'
  new: |-
    - {check: cgroup-v1, kubeadmErrors: [SystemVerification], reason: nodes move to cgroup v2 in Q1, until: "2026-12-24"}
    - {check: cgroup-v1, kubeadmErrors: [SystemVerification], reason: nodes move to cgroup v2 in Q1, until: "2026-12-24"}
- message: 'does not cover the kubeadm error CoreDNSMigration (it covers: SystemVerification)'
  line: '- {check: cgroup-v1, kubeadmEr'
  old: '[SystemVerification], r'
  new: '[SystemVerification, CoreDNSMigration], r'
- message: 'does not cover the kubeadm error Swap (it covers: none)'
  line: drain
  old: '- {check: cgroup-v1, kubeadmErrors: [SystemVerification], reason: nodes move to cgroup v2 in Q1, until: "2026-12-24"}'
  new: '- {check: drain, kubeadmErrors: [Swap], reason: x, until: "2026-12-24"}'
- message: a waiver needs a reason
  line: 'reason: " "'
  old: 'reason: nodes move to cgroup v2 in Q1'
  new: 'reason: " "'
- message: 2026-02-30 is not a valid date
  line: '2026-02-30'
  old: '2026-12-24'
  new: '2026-02-30'

ignored_errors_are_waived:
- message: no waiver lists Swap
  line: Swap
  stage: first-control-plane
  old: '[SystemVerification]'
  new: '[SystemVerification, Swap]'
- message: no waiver lists SystemVerification
  line: '- {do: kubeadm-apply, with: {version: v1.35.4, ignorePreflightErrors: [SystemVerification]}}'
  old: |
    waivers:
    - {check: cgroup-v1, kubeadmErrors: [SystemVerification], reason: nodes move to cgroup v2 in Q1, until: "2026-12-24"}
  new: ''

kubelets_return_from_the_endpoint:
- message: kubelet-via-endpoint is not followed by a kubeadm step and kubelet-via-own-apiserver
  line: kubelet-via-endpoint
  stage: first-control-plane
  old: "    - {do: kubelet-via-own-apiserver}\n"
  new: ''
- message: kubelet-via-endpoint is not followed by a kubeadm step and kubelet-via-own-apiserver
  line: kubelet-via-endpoint
  stage: other-control-planes
  old: "    - {do: kubelet-via-own-apiserver}\n    - {do: wait-control-plane, with: {version: v1.35.4, timeoutSeconds: 600}}\n"
  new: "    - {do: wait-control-plane, with: {version: v1.35.4, timeoutSeconds: 600}}\n    - {do: kubelet-via-own-apiserver}\n"
- message: kubelet-via-own-apiserver is not preceded by kubelet-via-endpoint and a kubeadm step
  line: kubelet-via-own-apiserver
  stage: other-control-planes
  old: "    - {do: kubelet-via-endpoint}\n"
  new: ''
- message: kubelet-via-endpoint is not followed by a kubeadm step and kubelet-via-own-apiserver
  line: kubelet-via-endpoint
  stage: control-plane-kubelets
  old: "    - {do: install-kubelet"
  new: "    - {do: kubelet-via-endpoint}\n    - {do: install-kubelet"

the_endpoint_serves_kubelets:
- message: is the address of a single control plane
  line: kubelet-via-endpoint
  old: 'controlPlaneEndpoint: 10.99.0.1:6443'
  new: 'controlPlaneEndpoint: "10.99.0.12:6443"'
- message: is the address of a single control plane
  line: kubelet-via-endpoint
  old: 'controlPlaneEndpoint: 10.99.0.1:6443'
  new: 'controlPlaneEndpoint: "CP3:6443"'
- message: is the address of a single control plane
  line: kubelet-via-endpoint
  old: 'controlPlaneEndpoint: 10.99.0.1:6443'
  new: 'controlPlaneEndpoint: "[0:0:0:0:0:ffff:10.99.0.11]"'
- message: is the address of a single control plane
  line: kubelet-via-endpoint
  old: 'controlPlaneEndpoint: 10.99.0.1:6443'
  new: 'controlPlaneEndpoint: "127.0.0.1:8443"'
- message: is not a valid host and port
  line: kubelet-via-endpoint
  old: 'controlPlaneEndpoint: 10.99.0.1:6443'
  new: 'controlPlaneEndpoint: "10.99.0.1:65536"'
- message: requires stacked etcd and more than one control plane
  line: kubelet-via-endpoint
  old: 'etcd: stacked'
  new: 'etcd: external'
- message: kubelet-via-endpoint runs on a worker
  line: kubelet-via-endpoint
  stage: canary
  old: "    - {do: prepare-kubelet, with: {version: v1.35.4, ignorePreflightErrors: [SystemVerification]}}\n"
  new: "    - {do: kubelet-via-endpoint}\n    - {do: prepare-kubelet, with: {version: v1.35.4, ignorePreflightErrors: [SystemVerification]}}\n    - {do: kubelet-via-own-apiserver}\n"

skipped_clean_ups_are_made_up:
- message: a worker skips the minor version whose kubeadm removes --pod-infra-container-image from
  line: '- {do: prepare-kubelet, with: {version: v1.36.4'
  stage: workers
  hops: 2
  old: |2
        - {do: replace-kubelet, with: {version: v1.35.4}}
        - {do: install-kubelet, with: {version: v1.35.4}}
  new: ''

etcd_is_patched_first:
- message: an etcd upgrade must consist of pull-etcd and replace-etcd, in this order
  line: '- {stage: pull, targets: [cp1]'
  old: '  - stage: first-control-plane'
  new: "  - {stage: pull, targets: [cp1], steps: [{do: pull-etcd, with: {version: v1.34.4, tag: 3.6.6-0}}]}\n  - stage: first-control-plane"
- message: pull-etcd runs after this hop has started to upgrade the control plane
  line: '- {stage: pull, targets: [cp1]'
  old: '  - stage: add-ons'
  new: "  - {stage: pull, targets: [cp1], steps: [{do: pull-etcd, with: {version: v1.34.4, tag: 3.6.6-0}}]}\n  - stage: add-ons"
- message: wait-add-ons is not allowed in a stage with pull-etcd
  line: 'wait-add-ons'
  old: '    - {do: wait-add-ons'
  new: "    - {do: pull-etcd, with: {version: v1.34.4, tag: 3.6.6-0}}\n    - {do: wait-add-ons"

etcd_moves_a_little:
- message: pull-etcd requires stacked etcd
  line: '- stage: prepare-etcd'
  old: 'etcd: stacked'
  new: 'etcd: external'
  etcd_moves: true
- message: 3.6.7-0 differs from 3.6.6-0, the etcd tag that this hop installs
  line: '- {do: replace-etcd'
  stage: etcd-members
  old: '3.6.6-0'
  new: '3.6.7-0'
  etcd_moves: true
- message: etcd on cp1 is at 3.6.5, and can only be upgraded to a newer patch release of that minor version
  line: '- {do: replace-etcd'
  old: '3.6.6-0'
  new: '3.7.0-0'
  stage: everywhere
  etcd_moves: true
- message: etcd on cp2 is at 3.6.5, and can only be upgraded to a newer patch release of that minor version
  line: '- {do: replace-etcd'
  old: '3.6.6-0'
  new: '3.6.5-0'
  stage: everywhere
  etcd_moves: true
- message: replace-etcd runs on cp2, but no pull-etcd step pulls the image there
  line: '- {do: replace-etcd'
  stage: prepare-etcd
  old: '[cp1, cp2, cp3]'
  new: '[cp1, cp3]'
  etcd_moves: true
- message: etcd on cp2 stays at 3.6.5 while the other members are upgraded to 3.6.6-0
  line: '- stage: prepare-etcd'
  stage: etcd-members
  old: '[cp1, cp2, cp3]'
  new: '[cp1, cp3]'
  etcd_moves: true
- message: pull-etcd runs on w1, which has no etcd
  line: '- {do: pull-etcd'
  stage: prepare-etcd
  old: '[cp1, cp2, cp3]'
  new: '[cp1, cp2, cp3, w1]'
  etcd_moves: true
- message: replace-etcd runs twice on cp1 in this hop
  line: '{stage: more'
  old: '  - stage: first-control-plane'
  new: "  - {stage: more, targets: [cp1], steps: [{do: replace-etcd, with: {tag: 3.6.6-0}}]}\n  - stage: first-control-plane"
  etcd_moves: true

windows_open:
- message: "the window is 600 s long, but the control planes may take "
  line: 'window: {from: "22:00"'
  stage: other-control-planes
  old: '    targets: [cp2, cp3]'
  new: |2
        targets: [cp2, cp3]
        window: {from: "22:00", to: "22:10", zone: UTC}
- message: window is only allowed in a stage for a pool, for control planes
  line: 'window: {from: "22:00"'
  old: '  - stage: first-control-plane'
  new: |2
      - stage: images
        targets: all
        workersInParallel: true
        window: {from: "22:00", to: "04:00", zone: UTC}
        steps:
        - {do: pull-images, with: {version: v1.35.4}}
      - stage: first-control-plane
- message: the window starts and ends at the same time
  line: 'window: {from: "22:00"'
  old: '    targets: {pool: workers, count: 1}'
  new: |2
        targets: {pool: workers, count: 1}
        window: {from: "22:00", to: "22:00", zone: UTC}
- message: "the window is 600 s long, but a node may take "
  line: 'window: {from: "22:00"'
  old: '    targets: {pool: workers, count: 1}'
  new: |2
        targets: {pool: workers, count: 1}
        window: {from: "22:00", to: "22:10", zone: UTC}
- message: time zone database has no Europe/Nowhere
  line: 'window: {from: "22:00"'
  old: '    targets: {pool: workers, count: 1}'
  new: |2
        targets: {pool: workers, count: 1}
        window: {from: "22:00", to: "04:00", zone: Europe/Nowhere}

drain_limits_have_drains:
- message: this stage does not drain any node
  line: 'drainLimitSeconds: 600'
  stage: other-control-planes
  old: '    targets: [cp2, cp3]'
  new: |2
        targets: [cp2, cp3]
        drainLimitSeconds: 600

skipped_nodes_are_workers:
- message: cp1 is a control plane, which cannot be skipped
  line: 'onTimeout: skip-node'
  stage: control-plane-kubelets
  old: 'onTimeout: stop'
  new: 'onTimeout: skip-node'

upgrades_roll_nothing_back:
- message: back is only allowed in a rollback
  line: 'install-kubelet'
  old: 'install-kubelet, with: {version: v1.35.4}'
  new: 'install-kubelet, with: {version: v1.35.4, back: true}'
- message: restore-kubelet-settings is only allowed in a rollback
  line: 'restore-kubelet-settings'
  stage: control-plane-kubelets
  old: '    - {do: install-kubelet'
  new: "    - {do: restore-kubelet-settings}\n    - {do: install-kubelet"

rollbacks_have_one_hop:
- message: v1.35.1 is neither v1.37.3 nor v1.36.3
  line: 'replace-kubelet'
  rollback: true
  old: 'replace-kubelet, with: {version: v1.36.3}'
  new: 'replace-kubelet, with: {version: v1.35.1}'

every_control_plane_is_restored:
- message: cp1 has no backup to restore
  line: 'name: cp1'
  rollback: true
  old: "  backup: f93dad6d-v1.37.3\n"
  new: ""
- message: cp1 is restored 0 times
  line: '- stage: prepare'
  rollback: true
  old: 'targets: [cp3, cp2, cp1]'
  new: 'targets: [cp3, cp2]'
- message: cp1 is restored 0 times
  line: '- stage: prepare'
  rollback: true
  by_kubeadm: true
  old: 'targets: [cp3, cp2, cp1]'
  new: 'targets: [cp3, cp2]'

kubelets_are_rolled_back_first:
- message: restore-control-plane runs while w2 has a kubelet newer than v1.36.3
  line: 'restore-control-plane'
  rollback: true
  old: 'targets: {pool: workers}'
  new: 'targets: {pool: workers, count: 1}'
- message: restore-manifests runs while w2 has a kubelet newer than v1.36.3
  line: 'restore-manifests'
  rollback: true
  by_kubeadm: true
  old: 'targets: {pool: workers}'
  new: 'targets: {pool: workers, count: 1}'

etcd_is_told_before_it_goes_back:
- message: etcd 3.6.11-0 is installed before allow-etcd-downgrade
  line: 'etcdTag: 3.6.11-0'
  rollback: true
  old: 'allow-etcd-downgrade, with: {line: "3.6"}'
  new: 'try-control-plane, with: {version: v1.36.3}'
- message: allow-etcd-downgrade runs after a control plane is restored
  line: 'allow-etcd-downgrade'
  rollback: true
  stage: etcd-members
  old: "    - {do: unmark-node}\n"
  new: "    - {do: unmark-node}\n    - {do: allow-etcd-downgrade, with: {line: '3.6'}}\n"
- message: etcd 3.6.11-0 is installed after the etcd version of the backup
  line: 'etcdTag: 3.6.11-0'
  rollback: true
  old: |-
    restore-control-plane, with: {version: v1.36.3, etcdTag: 3.6.11-0}}
        - {do: wait-node, with: {version: v1.36.3}}
        - {do: wait-control-plane, with: {version: v1.36.3}}
        - {do: wait-etcd, with: {members: 3}}
        - {do: uncordon-node}
        - {do: install-kubeadm, with: {version: v1.36.3, back: true}}
        - {do: unmark-node}
      # cp3, cp2, cp1, one at a time: restore the control plane and its kubelet in one restart.
      - stage: etcd-members
        targets: [cp3, cp2, cp1]
        steps:
        - {do: mark-node}
        - {do: restore-control-plane, with: {version: v1.36.3}}
  new: |-
    restore-control-plane, with: {version: v1.36.3}}
        - {do: wait-node, with: {version: v1.36.3}}
        - {do: wait-control-plane, with: {version: v1.36.3}}
        - {do: wait-etcd, with: {members: 3}}
        - {do: uncordon-node}
        - {do: install-kubeadm, with: {version: v1.36.3, back: true}}
        - {do: unmark-node}
      # cp3, cp2, cp1, one at a time: restore the control plane and its kubelet in one restart.
      - stage: etcd-members
        targets: [cp3, cp2, cp1]
        steps:
        - {do: mark-node}
        - {do: restore-control-plane, with: {version: v1.36.3, etcdTag: 3.6.11-0}}

objects_are_restored_before_their_readers:
- message: prepare-kubelet runs before restore-objects
  line: 'prepare-kubelet'
  rollback: true
  old: '{do: restore-objects}'
  new: '{do: restore-kubelet-settings}'

emulation_begins_and_ends:
- message: a two-step hop must have emulate-version, kubeadm on all control planes
  line: '- {do: emulate-version'
  two_steps: true
  old: "    - {do: end-emulation}\n"
  new: "    - {do: wait-kubelet-config-access, with: {timeoutSeconds: 120}}\n"
- message: a two-step hop must have emulate-version, kubeadm on all control planes
  line: '- {do: end-emulation}'
  two_steps: true
  old: "    - {do: emulate-version, with: {line: v1.36}}\n"
  new: "    - {do: wait-kubelet-config-access, with: {timeoutSeconds: 120}}\n"
- message: the emulation is ended 0 times on cp2
  line: '  - stage: prepare'
  two_steps: true
  stage: final-control-planes
  old: 'targets: [cp1, cp2, cp3]'
  new: 'targets: [cp1, cp3]'
- message: the emulation is ended 0 times on cp2
  line: '  - stage: prepare'
  two_steps: true
  by_kubeadm: true
  stage: final-control-planes
  old: 'targets: [cp1, cp2, cp3]'
  new: 'targets: [cp1, cp3]'

emulated_minors_are_the_hops:
- message: v1.35 is not v1.36, the version that this hop starts from
  line: '- {do: emulate-version'
  two_steps: true
  old: 'line: v1.36'
  new: 'line: v1.35'
- message: 'kubeadm-node has emulated: none, but this hop emulates v1.36'
  line: '- {do: kubeadm-node'
  two_steps: true
  stage: other-control-planes
  old: 'kubeadm-node, with: {version: v1.37.3, emulated: v1.36'
  new: 'kubeadm-node, with: {version: v1.37.3'
- message: 'kubeadm-apply has emulated: v1.34, but this hop emulates none'
  line: '- {do: kubeadm-apply'
  old: 'kubeadm-apply, with: {'
  new: 'kubeadm-apply, with: {emulated: v1.34, '

hooks_run_at_their_moment:
- message: before-drain is not directly before drain-node
  line: '- {do: before-drain'
  stage: workers
  old: "    - {do: mark-node}\n"
  new: "    - {do: before-drain, with: {file: 'sha256:0000000000000000000000000000000000000000000000000000000000000000'}}\n    - {do: mark-node}\n"
- message: after-drain is not directly after drain-node
  line: '- {do: after-drain'
  stage: workers
  old: "    - {do: uncordon-node}\n"
  new: "    - {do: after-drain, with: {file: 'sha256:0000000000000000000000000000000000000000000000000000000000000000'}}\n    - {do: uncordon-node}\n"
- message: after-uncordon is in a stage without drain-node
  line: '- {do: after-uncordon'
  stage: first-control-plane
  old: "    - {do: unmark-node}\n"
  new: "    - {do: after-uncordon, with: {file: 'sha256:0000000000000000000000000000000000000000000000000000000000000000'}}\n    - {do: unmark-node}\n"

hooks_have_one_file:
- message: the hook before-uncordon has two different hashes
  line: '- {do: before-uncordon'
  stage: workers
  old: "    - {do: uncordon-node}\n"
  new: |2
        - {do: before-uncordon, as: once-more, with: {file: "sha256:0000000000000000000000000000000000000000000000000000000000000000"}}
        - {do: before-uncordon, with: {file: "sha256:1111111111111111111111111111111111111111111111111111111111111111"}}
        - {do: uncordon-node}

nothing_is_newer_than_what_is_emulated:
- message: cp1 has kubelet v1.37.0, which is newer than the emulated version v1.36
  line: '- from: v1.36.3'
  two_steps: true
  old: 'versions: {kubelet: v1.36.3'
  new: 'versions: {kubelet: v1.37.0'
- message: wait-add-ons runs before every control plane has stopped emulating v1.36
  line: '- {do: wait-add-ons'
  two_steps: true
  old: "    - {do: end-emulation}\n"
  new: "    - {do: end-emulation}\n    - {do: wait-add-ons, with: {version: v1.37.3, timeoutSeconds: 660}}\n"

maintenance_installs_no_kubernetes:
- message: install-kubeadm is not allowed in a maintenance hop, which stays at v1.34.4
  line: '{do: install-kubeadm'
  stage: everywhere
  old: v1.35
  new: v1.34

nodes_are_maintained_while_drained:
- message: reboot-node runs on a node that is not drained
  line: '{do: reboot-node'
  stage: workers
  old: '    - {do: mark-node}'
  new: |2-
        - {do: mark-node}
        - {do: reboot-node, with: {when: needed, timeoutSeconds: 900}}
- message: reboot-node runs twice on cp1 in this hop
  line: 'as: again'
  stage: control-plane-kubelets
  old: '    - {do: uncordon-node}'
  new: |2-
        - {do: reboot-node, with: {when: needed, timeoutSeconds: 900}}
        - {do: uncordon-node}
        - {do: drain-node, with: {timeoutSeconds: 900, onTimeout: stop, emptyDir: delete, unmanagedPods: stop}, as: drain}
        - {do: reboot-node, with: {when: needed, timeoutSeconds: 900}, as: again}
        - {do: uncordon-node, as: uncordon}

updates_are_fetched_first:
- message: install-updates (security) runs on w2, but no earlier step downloads these updates there
  line: '{do: install-updates'
  stage: workers
  old: '    - {do: uncordon-node}'
  new: |2-
        - {do: install-updates, with: {take: security}}
        - {do: uncordon-node}
renewals_stand_alone:
- message: renew-certificates is not allowed in an upgrade, which already does the same
  line: '- {do: renew-certificates'
  stage: first-control-plane
  old: "    - {do: unmark-node}\n"
  new: "    - {do: renew-certificates}\n    - {do: unmark-node}\n"

steps_reach_the_target:
- message: the steps leave kubelet at v1.37.3 on w1, w2, w3, so they do not reach v1.36.3
  line: 'to: v1.36.3'
  rollback: true
  old: 'replace-kubelet, with: {version: v1.36.3'
  new: 'replace-kubelet, with: {version: v1.37.3'
- message: the steps leave kube-apiserver at v1.37.3 on cp1, cp2, cp3
  line: 'to: v1.36.3'
  rollback: true
  stage: everywhere
  old: 'restore-control-plane, with: {version: v1.36.3'
  new: 'restore-control-plane, with: {version: v1.37.3'
- message: the steps leave kubelet at v1.34.4 on cp3, so they do not reach v1.35.4
  line: 'to: v1.35.4'
  stage: control-plane-kubelets
  old: 'targets: [cp1, cp2, cp3]'
  new: 'targets: [cp1, cp2]'

rollback_steps_name_the_target:
- message: install-kubeadm refers to v1.37.3, but this rollback returns to v1.36.3
  line: 'do: install-kubeadm'
  rollback: true
  old: 'install-kubeadm, with: {version: v1.36.3'
  new: 'install-kubeadm, with: {version: v1.37.3'
- message: wait-control-plane refers to v1.37.3, but this rollback returns to v1.36.3
  line: 'do: wait-control-plane'
  rollback: true
  old: 'wait-control-plane, with: {version: v1.36.3'
  new: 'wait-control-plane, with: {version: v1.37.3'

containerd_has_one_version:
- message: try-containerd names containerd 2.2.1
  line: '{do: try-containerd'
  stage: workers
  old: '    - {do: uncordon-node}'
  new: |2-
        - {do: fetch-containerd, with: {containerd: 2.3.8}}
        - {do: try-containerd, with: {containerd: 2.2.1}}
        - {do: uncordon-node}

containerd_steps_are_in_order:
- message: try-containerd runs on w2, but no earlier step
  line: '{do: try-containerd'
  stage: workers
  old: '    - {do: uncordon-node}'
  new: |2-
        - {do: try-containerd, with: {containerd: 2.3.8}}
        - {do: uncordon-node}
- message: keep-open-file-limit runs on w2 after
  line: '{do: keep-open-file-limit'
  stage: workers
  old: '    - {do: uncordon-node}'
  new: |2-
        - {do: fetch-containerd, with: {containerd: 2.3.8}}
        - {do: install-containerd, with: {containerd: 2.3.8}}
        - {do: keep-open-file-limit, with: {containerd: 2.3.8}}
        - {do: uncordon-node}

storage_settings_are_kept:
- message: does not keep kube-apiserver/--etcd-prefix
  line: "do: kubeadm-apply"
  old: "  etcdMember:"
  new: "  storageSettings: [kube-apiserver/--etcd-prefix]\n  etcdMember:"

only_permanent_gates_are_dropped:
- message: NodeSwap=true is not permanent
  line: "do: keep-settings"
  old: "    - {do: install-kubeadm"
  new: "    - {do: keep-settings, with: {settings: [], droppedGates: [NodeSwap=true]}}\n    - {do: install-kubeadm"
- message: ElasticIndexedJob=false is not permanent
  line: "do: replace-flags"
  old: "    - {do: wait-add-ons"
  new: "    - {do: replace-flags, with: {gates: [kube-apiserver/ElasticIndexedJob=false]}}\n    - {do: wait-add-ons"

only_a_single_apiserver_holds_connections:
- message: holdConnections requires a single control plane
  rollback: true
  line: "holdConnections: true"
  old: "do: restore-control-plane, with: {"
  new: "do: restore-control-plane, with: {holdConnections: true, "
