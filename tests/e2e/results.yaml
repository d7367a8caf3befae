# Written by `make proof`; see docs/internals/testing.md. Each item has its runs, oldest first.
# `code` is a hash of the product's code, and `cluster` is a hash of the clusters that the scenario declared.
carried:
- old: b0f8c8720638
  new: a2d381640d97
  commit: ba35af971e65
  because: Only messages changed, and the health gate reads the warnings of pods during a long wait.
  repeat: []
- old: f1b21c63ea81
  new: a2d381640d97
  commit: ba35af971e65
  because: The changes concern the health gate, ssh fingerprints in the redactor, messages and two declared files. None touches how connections are held.
  repeat: []
- old: a2d381640d97
  new: 398ffd3a44d2
  commit: cab371755654
  because: The command that continues a run no longer has --yes, and two comments changed.
  repeat: []
- old: 65c4a600a403
  new: bbe707c55db0
  commit: 8d5c9494f150
  because: The fix changes only the end of a run whose journal is incomplete, as after a takeover.
  repeat: [chaos, lives]
- old: bbe707c55db0
  new: bdac1e2ee2d0
  commit: a98e18acd6d7
  because: The fix matters only if a live API server stops responding for over 4 s during a trial or backup. In trial_size, the slowest request took 2.3 s.
  repeat: [stalled_disk, minimum_memory]
- old: bdac1e2ee2d0
  new: 5ec3e7d24c5f
  commit: 6a65484f57bc
  because: The fix changes only the redaction of a quoted value that begins with a call of kubeadm, which one message of a repair contains.
  repeat: [repair, repair-matrix, fuzz]
- old: 5ec3e7d24c5f
  new: e7294b8cdb6f
  commit: ad44913d44e4
  because: Redaction now exempts only the exact command that a repair suggests, whose message is printed as before. One comment moved.
  repeat: []
- old: f99e14226222
  new: 23ee16897a40
  commit: f615ebca4a1d
  because: Only the words that name a basis of the estimated duration changed.
  repeat: []
- old: 23ee16897a40
  new: 971ab76aa00b
  commit: d900957ef76f
  because: Only the choice of the error changed, after the sandbox image could not be pulled.
  repeat: [disk_budget]
- old: 971ab76aa00b
  new: 3f0a703866ba
  commit: 1b916f00f891
  because: Only the advice of one error, for a container runtime that does not respond, and a comment changed.
  repeat: []
- old: 028ad204e1ba
  new: d555e62e8273
  commit: b281652a8387
  because: 'Only the rules changed: they list the images of v1.38.0, and link to its source instead of its release candidate.'
  repeat: []
- old: d555e62e8273
  new: 53685a29af4d
  commit: 3c7defcb52d7
  because: The fix changes only backup-etcd with an ID and without KEEP, which it had refused. Only repairs call it that way.
  repeat: []
- old: 53685a29af4d
  new: 5d8caaa3ee37
  commit: 3c43120152db
  because: The fix only raises the CPU priority of the two loops that watch a trial, forecast or backup. The repeated scenarios test them under load.
  repeat: [stalled_disk, minimum_memory, trial_size]
runs:
  air_gap:
  - {outcome: passed, code: 53685a29af4d, commit: eba910f9816c, finished: '2027-01-09T18:19:15Z', seconds: 2339, cluster: 8989b724, beside: stops two_step}
  boot_webhook:
  - {outcome: passed, code: 53685a29af4d, commit: eba910f9816c, finished: '2027-01-09T18:53:09Z', seconds: 1115, cluster: ca1e05eb, beside: layouts}
  breakages:
  - {outcome: passed, code: 53685a29af4d, commit: 289acb649906, finished: '2027-01-09T14:07:19Z', seconds: 1168, cluster: b82c4e5a, beside: rare_actions}
  broken_files:
  - {outcome: passed, code: d555e62e8273, commit: 4e0720279e79, finished: '2027-01-09T02:23:07Z', seconds: 498, cluster: 86d06965}
  broken_network:
  - {outcome: passed, code: 53685a29af4d, commit: 289acb649906, finished: '2027-01-09T15:07:51Z', seconds: 534, cluster: '23847864', beside: trial_third_node}
  busy:
  - {outcome: failed, code: d555e62e8273, commit: dabf5be6e345, finished: '2027-01-09T01:20:07Z', seconds: 24, explanation: 'The test: its judge called a stop needless that kept a drain from leaving a database''s data behind. That database had come from a node outside the plan.'}
  - {outcome: passed, code: d555e62e8273, commit: 571b00235148, finished: '2027-01-09T02:04:35Z', seconds: 15}
  chaos:
  - {outcome: passed, code: d555e62e8273, commit: dabf5be6e345, finished: '2027-01-09T01:12:27Z', seconds: 340}
  cilium:
  - {outcome: passed, code: 53685a29af4d, commit: fd6c2305e58e, finished: '2027-01-10T02:19:28Z', seconds: 2087, cluster: 1d30bab1}
  connection_hold:
  - {outcome: failed, code: 53685a29af4d, commit: fd6c2305e58e, finished: '2027-01-10T02:52:18Z', seconds: 828, cluster: b82c4e5a, explanation: 'The test expected the expired rules of a killed action to stay until abort, but systemd removes them once the components are ready. Both ways of removal now have a test.'}
  - {outcome: passed, code: 53685a29af4d, commit: 016fbfda1551, finished: '2027-01-10T03:32:25Z', seconds: 1178, cluster: b82c4e5a}
  containerd:
  - {outcome: passed, code: 53685a29af4d, commit: fd6c2305e58e, finished: '2027-01-10T01:44:41Z', seconds: 673, cluster: 3ce8b207}
  containerd_recovery:
  - {outcome: passed, code: 53685a29af4d, commit: 58bc8d6abfe6, finished: '2027-01-09T11:55:23Z', seconds: 654, cluster: ac225ad0, beside: prepare}
  containerd_tarball:
  - {outcome: passed, code: 53685a29af4d, commit: 289acb649906, finished: '2027-01-09T15:35:10Z', seconds: 574, cluster: d5314409, beside: moved_socket}
  crash-matrix:
  - {outcome: passed, code: d555e62e8273, commit: dabf5be6e345, finished: '2027-01-09T02:01:17Z', seconds: 1516}
  disk_budget:
  - {outcome: passed, code: 53685a29af4d, commit: 289acb649906, finished: '2027-01-09T14:29:48Z', seconds: 385, cluster: 72d3f4b3, beside: rollback}
  dual_stack:
  - {outcome: passed, code: d555e62e8273, commit: 39258f5b958e, finished: '2027-01-08T22:44:57Z', seconds: 563, cluster: a7804368}
  first_upgrade:
  - {outcome: passed, code: d555e62e8273, commit: 39258f5b958e, finished: '2027-01-08T22:53:18Z', seconds: 501, cluster: 72d3f4b3}
  five_minors:
  - {outcome: passed, code: 53685a29af4d, commit: 1e7bc8bf19c1, finished: '2027-01-10T07:07:43Z', seconds: 1235, cluster: 988db0c5, beside: hops_oldest}
  forecast:
  - {outcome: passed, code: d555e62e8273, commit: 2bda6ba18179, finished: '2027-01-09T10:34:38Z', seconds: 723, cluster: abf89458, beside: repair}
  fuzz:
  - {outcome: passed, code: d555e62e8273, commit: dabf5be6e345, finished: '2027-01-09T01:35:30Z', seconds: 38}
  gate-mutation:
  - {outcome: failed, code: d555e62e8273, commit: dabf5be6e345, finished: '2027-01-09T01:20:22Z', seconds: 15, explanation: 'The test: it started pytest twice in one process, which fails with the plugin of hypothesis.'}
  - {outcome: passed, code: d555e62e8273, commit: 571b00235148, finished: '2027-01-09T02:05:37Z', seconds: 62}
  hardened:
  - {outcome: passed, code: 53685a29af4d, commit: 289acb649906, finished: '2027-01-09T14:48:00Z', seconds: 708, cluster: 349de49c, beside: trial_external_etcd plain_binaries power_cut}
  health_gate:
  - {outcome: passed, code: d555e62e8273, commit: 2245896dfcd2, finished: '2027-01-09T06:47:56Z', seconds: 1327, cluster: 1c8dd30d, beside: hops_newest}
  hops_compiled:
  - {outcome: passed, code: 53685a29af4d, commit: f775b07afe01, finished: '2027-01-10T09:16:27Z', seconds: 4358, cluster: 122cb486, beside: slow_nodes three_minors}
  hops_newest:
  - {outcome: passed, code: d555e62e8273, commit: 2245896dfcd2, finished: '2027-01-09T06:50:57Z', seconds: 1508, cluster: 684e8f49, beside: health_gate rpm}
  hops_oldest:
  - {outcome: passed, code: 53685a29af4d, commit: 1e7bc8bf19c1, finished: '2027-01-10T07:08:37Z', seconds: 1290, cluster: ccee734c, beside: five_minors}
  interrupted:
  - {outcome: passed, code: d555e62e8273, commit: 2245896dfcd2, finished: '2027-01-09T07:19:55Z', seconds: 1738, cluster: 349de49c, beside: rpm single_control_plane}
  ipv6:
  - {outcome: passed, code: 53685a29af4d, commit: a78f92fbaa14, finished: '2027-01-09T22:52:50Z', seconds: 650, cluster: 1b62f4d5}
  ipvs_guide:
  - {outcome: passed, code: 53685a29af4d, commit: 85a33c39b028, finished: '2027-01-10T06:39:49Z', seconds: 821, cluster: 2a9bcbe4}
  job:
  - {outcome: passed, code: d555e62e8273, commit: 2bda6ba18179, finished: '2027-01-09T10:50:10Z', seconds: 489, cluster: c5177ac6, beside: lost_plan one_drain}
  journal:
  - {outcome: passed, code: d555e62e8273, commit: dabf5be6e345, finished: '2027-01-09T01:29:55Z', seconds: 467}
  jump-host:
  - {outcome: passed, code: 53685a29af4d, commit: a6dd6d8d50e5, finished: '2027-01-09T16:37:21Z', seconds: 345}
  kept_settings:
  - {outcome: passed, code: d555e62e8273, commit: 6e0f02fe000a, finished: '2027-01-09T03:35:14Z', seconds: 696, cluster: 1a4c1b2a, beside: released_runs trial}
  killed_action:
  - {outcome: passed, code: d555e62e8273, commit: 4e0720279e79, finished: '2027-01-09T02:30:37Z', seconds: 450, cluster: 86d06965}
  lab:
  - {outcome: passed, code: 53685a29af4d, commit: 85a33c39b028, finished: '2027-01-10T06:46:59Z', seconds: 429, cluster: 2b0c557c}
  last_lines:
  - {outcome: passed, code: d555e62e8273, commit: 2245896dfcd2, finished: '2027-01-09T07:38:26Z', seconds: 346, cluster: e9ac83b2, beside: repair}
  layouts:
  - {outcome: passed, code: 53685a29af4d, commit: eba910f9816c, finished: '2027-01-09T18:56:32Z', seconds: 2236, cluster: 18c4c2f6, beside: two_step boot_webhook, skipped: 1 (kube-dns exists)}
  lives:
  - {outcome: failed, code: d555e62e8273, commit: dabf5be6e345, finished: '2027-01-09T01:18:39Z', seconds: 372, explanation: 'The test: it compared which nodes had installed kubeadm ahead of their turn when a run stopped, which a fault on one of them changes.'}
  - {outcome: passed, code: d555e62e8273, commit: 571b00235148, finished: '2027-01-09T02:04:20Z', seconds: 182}
  local_data:
  - {outcome: passed, code: 028ad204e1ba, commit: b2b53ef83890, finished: '2027-01-08T22:30:51Z', seconds: 537, cluster: 72d3f4b3, beside: released_runs}
  lost_plan:
  - {outcome: passed, code: d555e62e8273, commit: 2bda6ba18179, finished: '2027-01-09T10:42:33Z', seconds: 472, cluster: e9ac83b2, beside: repair job}
  lost_quorum:
  - {outcome: passed, code: 53685a29af4d, commit: eba910f9816c, finished: '2027-01-09T17:22:54Z', seconds: 1241, cluster: 836dda81, beside: one_restart}
  machine-deployments:
  - {outcome: passed, code: 53685a29af4d, commit: fd6c2305e58e, finished: '2027-01-10T01:33:29Z', seconds: 711}
  matrix-bash-gawk:
  - {outcome: passed, code: 53685a29af4d, commit: dbbf5afece0e, finished: '2027-01-10T09:48:22Z', seconds: 1914}
  matrix-debian-13:
  - {outcome: passed, code: 53685a29af4d, commit: a96e609350fc, finished: '2027-01-10T03:11:59Z', seconds: 1179, skipped: 18 (this system lacks iptables or nft); 8 (got empty parameter set for (node)); 1 (needs rpmbuild); 1 (this system has no sshd)}
  matrix-dnf5:
  - {outcome: passed, code: 53685a29af4d, commit: a6dd6d8d50e5, finished: '2027-01-09T16:39:41Z', seconds: 140}
  matrix-uutils:
  - {outcome: passed, code: 53685a29af4d, commit: 4ec26031fd53, finished: '2027-01-10T10:21:59Z', seconds: 2016, skipped: 18 (this system lacks iptables or nft); 1 (this system has no sshd)}
  minimum_memory:
  - {outcome: passed, code: 5d8caaa3ee37, commit: 3c43120152db, finished: '2027-01-10T13:06:54Z', seconds: 431, cluster: 86d06965}
  moved_socket:
  - {outcome: passed, code: 53685a29af4d, commit: 289acb649906, finished: '2027-01-09T15:39:58Z', seconds: 911, cluster: 3343c87c, beside: rollback_partial containerd_tarball}
  mutation:
  - {outcome: failed, code: d555e62e8273, commit: dabf5be6e345, finished: '2027-01-09T01:34:53Z', seconds: 44, explanation: 'The test: it started pytest twice in one process, which fails with the plugin of hypothesis.'}
  - {outcome: passed, code: d555e62e8273, commit: 571b00235148, finished: '2027-01-09T02:14:49Z', seconds: 552}
  no_drain:
  - {outcome: passed, code: 53685a29af4d, commit: 289acb649906, finished: '2027-01-09T14:23:22Z', seconds: 757, cluster: '98769167', beside: rollback}
  one_drain:
  - {outcome: passed, code: d555e62e8273, commit: 2bda6ba18179, finished: '2027-01-09T10:59:18Z', seconds: 1005, cluster: 20a6b22b, beside: job}
  one_node_script:
  - {outcome: passed, code: 53685a29af4d, commit: eba910f9816c, finished: '2027-01-09T19:05:26Z', seconds: 534, cluster: 4cbd39a6}
  one_restart:
  - {outcome: passed, code: 53685a29af4d, commit: eba910f9816c, finished: '2027-01-09T17:24:43Z', seconds: 1348, cluster: c5177ac6, beside: lost_quorum renewal}
  outages:
  - {outcome: passed, code: d555e62e8273, commit: 4e0720279e79, finished: '2027-01-09T02:36:51Z', seconds: 374, cluster: 3ebca389}
  packaging:
  - {outcome: passed, code: d555e62e8273, commit: 39258f5b958e, finished: '2027-01-08T22:35:34Z', seconds: 281}
  pinned_database:
  - {outcome: passed, code: 53685a29af4d, commit: 3cd468189b07, finished: '2027-01-09T22:58:43Z', seconds: 351, cluster: 734024f4}
  plain_binaries:
  - {outcome: passed, code: 53685a29af4d, commit: 289acb649906, finished: '2027-01-09T14:46:01Z', seconds: 355, cluster: 861557c1, beside: hardened}
  power_cut:
  - {outcome: passed, code: 53685a29af4d, commit: 289acb649906, finished: '2027-01-09T14:58:56Z', seconds: 774, cluster: f3201314, beside: hardened reviewed_upgrade trial_third_node}
  preflight:
  - {outcome: passed, code: 53685a29af4d, commit: a6dd6d8d50e5, finished: '2027-01-09T16:28:20Z', seconds: 195, cluster: 69f0b2b0}
  prepare:
  - {outcome: passed, code: 53685a29af4d, commit: 58bc8d6abfe6, finished: '2027-01-09T12:01:17Z', seconds: 1009, cluster: c5177ac6, beside: containerd_recovery}
  production_guide:
  - {outcome: passed, code: d555e62e8273, commit: 2bda6ba18179, finished: '2027-01-09T10:22:34Z', seconds: 561, cluster: abf89458, beside: repair}
  races:
  - {outcome: passed, code: d555e62e8273, commit: dabf5be6e345, finished: '2027-01-09T01:19:43Z', seconds: 64}
  rare_actions:
  - {outcome: passed, code: 53685a29af4d, commit: 289acb649906, finished: '2027-01-09T14:10:43Z', seconds: 1371, cluster: f3201314, beside: breakages rollback}
  refusals:
  - {outcome: passed, code: 53685a29af4d, commit: a6dd6d8d50e5, finished: '2027-01-09T16:31:36Z', seconds: 196, cluster: 69f0b2b0}
  regulated:
  - {outcome: passed, code: 53685a29af4d, commit: 0ed38b87922c, finished: '2027-01-09T22:41:58Z', seconds: 761, cluster: 72d3f4b3}
  released_runs:
  - {outcome: passed, code: d555e62e8273, commit: 6e0f02fe000a, finished: '2027-01-09T03:27:04Z', seconds: 784, cluster: c5177ac6, beside: repair_single kept_settings}
  renewal:
  - {outcome: passed, code: 53685a29af4d, commit: eba910f9816c, finished: '2027-01-09T17:40:16Z', seconds: 1041, cluster: e7d503f9, beside: one_restart stops}
  repair:
  - {outcome: failed, code: d555e62e8273, commit: 2bda6ba18179, finished: '2027-01-09T10:42:01Z', seconds: 3159, cluster: 349de49c, explanation: 'The product: backup-etcd refused the arguments of a repair''s backup, so four repairs stopped before they changed anything.', beside: workers production_guide forecast lost_plan}
  - {outcome: passed, code: 53685a29af4d, commit: 58bc8d6abfe6, finished: '2027-01-09T11:44:28Z', seconds: 2700, cluster: 349de49c}
  repair-matrix:
  - {outcome: passed, code: d555e62e8273, commit: dabf5be6e345, finished: '2027-01-09T01:34:09Z', seconds: 253}
  repair_large:
  - {outcome: passed, code: 53685a29af4d, commit: 289acb649906, finished: '2027-01-09T14:36:12Z', seconds: 373, cluster: 8d6fb3b9, beside: minimum_memory trial_external_etcd}
  repair_single:
  - {outcome: passed, code: d555e62e8273, commit: 6e0f02fe000a, finished: '2027-01-09T03:23:37Z', seconds: 576, cluster: 72d3f4b3, beside: released_runs}
  results:
  - {outcome: passed, code: d555e62e8273, commit: dabf5be6e345, finished: '2027-01-09T01:06:47Z', seconds: 172}
  reviewed_upgrade:
  - {outcome: passed, code: 53685a29af4d, commit: 289acb649906, finished: '2027-01-09T14:58:04Z', seconds: 604, cluster: 58a69071, beside: power_cut}
  rhel:
  - {outcome: passed, code: 53685a29af4d, commit: 0971049325e1, finished: '2027-01-09T22:29:15Z', seconds: 632, cluster: f9316da9}
  rollback:
  - {outcome: passed, code: 53685a29af4d, commit: 289acb649906, finished: '2027-01-09T14:30:00Z', seconds: 1361, cluster: 349de49c, beside: rare_actions no_drain disk_budget minimum_memory}
  rollback_partial:
  - {outcome: passed, code: 53685a29af4d, commit: 289acb649906, finished: '2027-01-09T15:25:36Z', seconds: 961, cluster: 836dda81, beside: rollback_single moved_socket}
  rollback_single:
  - {outcome: passed, code: 53685a29af4d, commit: 289acb649906, finished: '2027-01-09T15:24:47Z', seconds: 1014, cluster: 272dabef, beside: trial_third_node rollback_partial}
  rpm:
  - {outcome: passed, code: d555e62e8273, commit: 2245896dfcd2, finished: '2027-01-09T06:58:15Z', seconds: 618, cluster: e7ee4191, beside: hops_newest interrupted}
  shell-mutation:
  - {outcome: passed, code: 53685a29af4d, commit: a6dd6d8d50e5, finished: '2027-01-09T17:02:13Z', seconds: 1151}
  single_control_plane:
  - {outcome: passed, code: d555e62e8273, commit: 2245896dfcd2, finished: '2027-01-09T07:32:39Z', seconds: 2062, cluster: c5177ac6, beside: interrupted try_pod repair}
  slow-scripts:
  - {outcome: passed, code: 5d8caaa3ee37, commit: 3679197c9659, finished: '2027-01-10T13:41:34Z', seconds: 401}
  slow_nodes:
  - {outcome: passed, code: 53685a29af4d, commit: f775b07afe01, finished: '2027-01-10T08:45:42Z', seconds: 2512, cluster: 5954c54d, beside: hops_compiled}
  stalled_disk:
  - {outcome: passed, code: 5d8caaa3ee37, commit: 3c43120152db, finished: '2027-01-10T12:59:43Z', seconds: 400, cluster: 77a7142a}
  stock_machine:
  - {outcome: passed, code: 53685a29af4d, commit: 85a33c39b028, finished: '2027-01-10T06:12:04Z', seconds: 1638, cluster: 8320eb47}
  stopped-lives:
  - {outcome: passed, code: d555e62e8273, commit: dabf5be6e345, finished: '2027-01-09T01:22:09Z', seconds: 107}
  stops:
  - {outcome: passed, code: 53685a29af4d, commit: eba910f9816c, finished: '2027-01-09T17:49:39Z', seconds: 1494, cluster: 72d3f4b3, beside: renewal air_gap}
  three_minors:
  - {outcome: passed, code: 53685a29af4d, commit: f775b07afe01, finished: '2027-01-10T09:14:35Z', seconds: 1731, cluster: 049f99ec, beside: hops_compiled}
  trial:
  - {outcome: passed, code: d555e62e8273, commit: 6e0f02fe000a, finished: '2027-01-09T03:43:07Z', seconds: 963, cluster: f3201314, beside: kept_settings workloads}
  trial_external_etcd:
  - {outcome: passed, code: 53685a29af4d, commit: 289acb649906, finished: '2027-01-09T14:40:04Z', seconds: 232, cluster: e539f62c, beside: repair_large hardened}
  trial_size:
  - {outcome: passed, code: 5d8caaa3ee37, commit: 3c43120152db, finished: '2027-01-10T13:29:29Z', seconds: 1353, cluster: 72d3f4b3}
  trial_third_node:
  - {outcome: passed, code: 53685a29af4d, commit: 289acb649906, finished: '2027-01-09T15:09:35Z', seconds: 691, cluster: 836dda81, beside: power_cut broken_network rollback_single}
  try_pod:
  - {outcome: passed, code: d555e62e8273, commit: 2245896dfcd2, finished: '2027-01-09T07:28:23Z', seconds: 508, cluster: e9ac83b2, beside: single_control_plane}
  two_step:
  - {outcome: passed, code: 53685a29af4d, commit: eba910f9816c, finished: '2027-01-09T18:34:33Z', seconds: 2692, cluster: 836dda81, beside: air_gap layouts}
  typical:
  - {outcome: passed, code: 53685a29af4d, commit: 6fde0397ab02, finished: '2027-01-09T22:18:40Z', seconds: 2704, cluster: 68142df9}
  upgrade:
  - {outcome: passed, code: 53685a29af4d, commit: 07172a46500d, finished: '2027-01-09T21:33:34Z', seconds: 2648, cluster: 6b83e617}
  virtual_ip:
  - {outcome: passed, code: 53685a29af4d, commit: 85a33c39b028, finished: '2027-01-10T05:28:44Z', seconds: 1334, cluster: 956d8055}
  virtual_ip_static_pod:
  - {outcome: passed, code: 53685a29af4d, commit: 85a33c39b028, finished: '2027-01-10T05:44:46Z', seconds: 963, cluster: 956d8055}
  virtual_machine:
  - {outcome: passed, code: 53685a29af4d, commit: 85a33c39b028, finished: '2027-01-10T06:26:08Z', seconds: 844, cluster: 1211eb6c}
  waves:
  - {outcome: passed, code: d555e62e8273, commit: dabf5be6e345, finished: '2027-01-09T01:36:01Z', seconds: 31}
  workers:
  - {outcome: passed, code: d555e62e8273, commit: 2bda6ba18179, finished: '2027-01-09T10:13:11Z', seconds: 1427, cluster: abf89458, beside: repair}
  workloads:
  - {outcome: passed, code: d555e62e8273, commit: 6e0f02fe000a, finished: '2027-01-09T03:43:05Z', seconds: 470, cluster: e9ac83b2, beside: trial}
  world:
  - {outcome: passed, code: 53685a29af4d, commit: a6dd6d8d50e5, finished: '2027-01-09T16:25:06Z', seconds: 179, cluster: 69f0b2b0}
