# Written by `make scenarios`: the last passing run of each scenario, and its latest run if that did not pass.
# A scenario that is not listed has no recorded run.
test_breakages.py:
  passed: {commit: 8350ea8f26c8, finished: '2026-12-29T18:30:03Z', seconds: 1189}
test_cilium.py:
  passed: {commit: 3be90fb8f616, finished: '2026-12-30T01:08:35Z', seconds: 833}
test_connection_hold.py:
  passed: {commit: 7603be3f4a94, finished: '2026-12-31T03:05:15Z', seconds: 676}
test_containerd.py:
  passed: {commit: 8350ea8f26c8, finished: '2026-12-29T19:10:01Z', seconds: 2236}
test_containerd_recovery.py:
  passed: {commit: 1acd9978aa52, finished: '2026-12-29T11:45:40Z', seconds: 503}
test_containerd_tarball.py:
  passed: {commit: 1c267b7326a2, finished: '2026-12-29T11:25:57Z', seconds: 588}
test_five_minors.py:
  passed: {commit: c5a33f769efe, finished: '2026-12-31T04:42:35Z', seconds: 885}
test_forecast.py:
  passed: {commit: 763c3cd0fa3d, finished: '2026-12-29T23:58:34Z', seconds: 832}
test_hardened.py:
  passed: {commit: 1acd9978aa52, finished: '2026-12-29T12:24:59Z', seconds: 1069}
test_health_gate.py:
  passed: {commit: 676e4decc382, finished: '2026-12-31T01:00:16Z', seconds: 1108}
test_hops_compiled.py:
  passed: {commit: dec4b3f04a52, finished: '2026-12-30T00:14:29Z', seconds: 954}
test_hops_downloaded.py:
  passed: {commit: 1acd9978aa52, finished: '2026-12-29T15:12:45Z', seconds: 1228}
test_hops_newest.py:
  passed: {commit: c26d710547a2, finished: '2026-12-29T17:20:08Z', seconds: 2180}
test_hops_oldest.py:
  passed: {commit: c5a33f769efe, finished: '2026-12-31T04:57:02Z', seconds: 858}
test_interrupted.py:
  passed: {commit: 1acd9978aa52, finished: '2026-12-29T13:02:09Z', seconds: 2758}
test_job.py:
  passed: {commit: 676e4decc382, finished: '2026-12-31T00:03:09Z', seconds: 309}
test_kept_settings.py:
  passed: {commit: 676e4decc382, finished: '2026-12-31T00:24:10Z', seconds: 441}
test_lab.py:
  passed: {commit: 1acd9978aa52, finished: '2026-12-29T14:59:33Z', seconds: 589}
test_layouts.py:
  passed: {commit: 676e4decc382, finished: '2026-12-31T01:58:03Z', seconds: 1086}
test_lost_plan.py:
  passed: {commit: 7603be3f4a94, finished: '2026-12-31T02:39:33Z', seconds: 283}
test_lost_quorum.py:
  passed: {commit: 1acd9978aa52, finished: '2026-12-29T12:16:11Z', seconds: 1906}
test_moved_socket.py:
  passed: {commit: 8350ea8f26c8, finished: '2026-12-29T18:07:02Z', seconds: 372}
test_one_drain.py:
  passed: {commit: 1acd9978aa52, finished: '2026-12-29T14:21:28Z', seconds: 3379}
test_one_node_script.py:
  passed: {commit: d6ce779731a8, finished: '2026-12-30T19:52:07Z', seconds: 382}
test_one_restart.py:
  passed: {commit: 1c267b7326a2, finished: '2026-12-29T11:37:17Z', seconds: 1428}
test_plain_binaries.py:
  passed: {commit: 7603be3f4a94, finished: '2026-12-31T02:53:57Z', seconds: 200}
test_power_cut.py:
  passed: {commit: d27d58551ee7, finished: '2026-12-29T08:25:25Z', seconds: 816}
test_prepare.py:
  passed: {commit: 7603be3f4a94, finished: '2026-12-31T02:44:00Z', seconds: 266}
test_rare_actions.py:
  passed: {commit: 94ffebacbaa9, finished: '2026-12-30T23:29:48Z', seconds: 595}
test_released_plans.py:
  passed: {commit: 1acd9978aa52, finished: '2026-12-29T15:01:44Z', seconds: 2975}
test_renewal.py:
  passed: {commit: 1acd9978aa52, finished: '2026-12-29T12:02:08Z', seconds: 964}
test_repair.py:
  passed: {commit: 8350ea8f26c8, finished: '2026-12-29T19:17:52Z', seconds: 2266}
test_repair_large.py:
  passed: {commit: 1acd9978aa52, finished: '2026-12-29T14:49:44Z', seconds: 581}
test_repair_single.py:
  passed: {commit: 676e4decc382, finished: '2026-12-31T01:08:23Z', seconds: 471}
test_reviewed_upgrade.py:
  passed: {commit: 676e4decc382, finished: '2026-12-31T01:20:26Z', seconds: 502}
test_rhel.py:
  passed: {commit: 676e4decc382, finished: '2026-12-31T00:16:37Z', seconds: 318}
test_rollback.py:
  passed: {commit: 763c3cd0fa3d, finished: '2026-12-30T00:16:24Z', seconds: 1902}
test_rollback_partial.py:
  passed: {commit: c7869abeb772, finished: '2026-12-29T11:54:37Z', seconds: 1351}
test_rollback_single.py:
  passed: {commit: 34cbbb40a760, finished: '2026-12-29T11:32:06Z', seconds: 2185}
test_rpm.py:
  passed: {commit: a693c4a2dcc5, finished: '2026-12-31T03:35:01Z', seconds: 369}
test_single_control_plane.py:
  passed: {commit: 676e4decc382, finished: '2026-12-31T00:41:36Z', seconds: 1035}
test_slow_nodes.py:
  passed: {commit: 8350ea8f26c8, finished: '2026-12-29T18:27:07Z', seconds: 1205}
test_stops.py:
  passed: {commit: 676e4decc382, finished: '2026-12-31T01:39:39Z', seconds: 1141}
test_three_minors.py:
  passed: {commit: 676e4decc382, finished: '2026-12-31T00:11:10Z', seconds: 472}
test_trial.py:
  passed: {commit: ca4d9f9a295d, finished: '2026-12-30T23:57:51Z', seconds: 679}
test_trial_external_etcd.py:
  passed: {commit: 676e4decc382, finished: '2026-12-31T01:11:44Z', seconds: 190}
test_trial_size.py:
  passed: {commit: b8ff6c10e4a0, finished: '2026-12-30T01:15:33Z', seconds: 418}
test_trial_third_node.py:
  passed: {commit: 17044dfedc64, finished: '2026-12-30T22:20:48Z', seconds: 379}
test_try_pod.py:
  passed: {commit: 7603be3f4a94, finished: '2026-12-31T02:50:35Z', seconds: 394}
test_two_step.py:
  passed: {commit: 1acd9978aa52, finished: '2026-12-29T13:11:57Z', seconds: 2818}
test_typical.py:
  passed: {commit: 359c865aa5cf, finished: '2026-12-30T00:45:10Z', seconds: 1431}
test_virtual_ip.py:
  passed: {commit: 1acd9978aa52, finished: '2026-12-29T12:24:59Z', seconds: 1371}
test_virtual_ip_static_pod.py:
  passed: {commit: 1acd9978aa52, finished: '2026-12-29T14:30:14Z', seconds: 2667}
test_virtual_machine.py:
  passed: {commit: 934edf8b39c5, finished: '2026-12-29T18:11:58Z', seconds: 2502}
test_workers.py:
  passed: {commit: 1acd9978aa52, finished: '2026-12-29T15:28:51Z', seconds: 1757}
test_workloads.py:
  passed: {commit: 5049e227d091, finished: '2026-12-29T09:52:33Z', seconds: 1186}
