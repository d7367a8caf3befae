# Written by `make scenarios`: the last passing run of each scenario, and its latest run if that did not pass.
# A scenario that is not listed has no recorded run.
test_breakages.py:
  failed: {commit: 1acd9978aa52, finished: '2026-12-29T14:52:16Z', seconds: 1847}
test_connection_hold.py:
  passed: {commit: 0aaa04cad08d, finished: '2026-12-29T01:52:47Z', seconds: 979}
test_containerd.py:
  failed: {commit: 1acd9978aa52, finished: '2026-12-29T13:45:47Z', seconds: 2618}
test_containerd_recovery.py:
  passed: {commit: 1acd9978aa52, finished: '2026-12-29T11:45:40Z', seconds: 503}
test_containerd_tarball.py:
  passed: {commit: 1c267b7326a2, finished: '2026-12-29T11:25:57Z', seconds: 588}
test_forecast.py:
  failed: {commit: 34cbbb40a760, finished: '2026-12-29T11:05:08Z', seconds: 568}
test_hardened.py:
  passed: {commit: 1acd9978aa52, finished: '2026-12-29T12:24:59Z', seconds: 1069}
test_health_gate.py:
  passed: {commit: c91a66ae9a6e, finished: '2026-12-28T12:58:54Z', seconds: 1327}
test_hops_downloaded.py:
  passed: {commit: 1acd9978aa52, finished: '2026-12-29T15:12:45Z', seconds: 1228}
test_interrupted.py:
  passed: {commit: 1acd9978aa52, finished: '2026-12-29T13:02:09Z', seconds: 2758}
test_kept_settings.py:
  passed: {commit: db8e528e1ce5, finished: '2026-12-29T09:46:01Z', seconds: 1288}
test_lab.py:
  passed: {commit: 1acd9978aa52, finished: '2026-12-29T14:59:33Z', seconds: 589}
test_layouts.py:
  passed: {commit: 1acd9978aa52, finished: '2026-12-29T15:28:38Z', seconds: 1614}
test_lost_quorum.py:
  passed: {commit: 1acd9978aa52, finished: '2026-12-29T12:16:11Z', seconds: 1906}
test_one_drain.py:
  passed: {commit: 1acd9978aa52, finished: '2026-12-29T14:21:28Z', seconds: 3379}
test_one_restart.py:
  passed: {commit: 1c267b7326a2, finished: '2026-12-29T11:37:17Z', seconds: 1428}
test_plain_binaries.py:
  passed: {commit: db8e528e1ce5, finished: '2026-12-29T09:39:53Z', seconds: 921}
test_power_cut.py:
  passed: {commit: d27d58551ee7, finished: '2026-12-29T08:25:25Z', seconds: 816}
test_prepare.py:
  passed: {commit: d27d58551ee7, finished: '2026-12-29T08:42:07Z', seconds: 263}
test_rare_actions.py:
  passed: {commit: 1acd9978aa52, finished: '2026-12-29T12:07:11Z', seconds: 753}
test_released_plans.py:
  passed: {commit: 1acd9978aa52, finished: '2026-12-29T15:01:44Z', seconds: 2975}
test_renewal.py:
  passed: {commit: 1acd9978aa52, finished: '2026-12-29T12:02:08Z', seconds: 964}
test_repair.py:
  timed-out: {commit: 1acd9978aa52, finished: '2026-12-29T13:25:09Z', seconds: 3609}
test_repair_large.py:
  passed: {commit: 1acd9978aa52, finished: '2026-12-29T14:49:44Z', seconds: 581}
test_repair_single.py:
  passed: {commit: 34cbbb40a760, finished: '2026-12-29T11:08:57Z', seconds: 797}
test_rollback.py:
  timed-out: {commit: 1acd9978aa52, finished: '2026-12-29T14:12:08Z', seconds: 3611}
test_rollback_partial.py:
  passed: {commit: c7869abeb772, finished: '2026-12-29T11:54:37Z', seconds: 1351}
test_rollback_single.py:
  passed: {commit: 34cbbb40a760, finished: '2026-12-29T11:32:06Z', seconds: 2185}
test_single_control_plane.py:
  failed: {commit: c7869abeb772, finished: '2026-12-29T11:44:25Z', seconds: 1107}
test_trial.py:
  passed: {commit: 1acd9978aa52, finished: '2026-12-29T15:25:31Z', seconds: 766}
test_trial_external_etcd.py:
  passed: {commit: 1c267b7326a2, finished: '2026-12-29T11:13:29Z', seconds: 271}
test_trial_size.py:
  failed: {commit: 1acd9978aa52, finished: '2026-12-29T14:40:03Z', seconds: 589}
test_try_pod.py:
  passed: {commit: f33bc9ea8eaf, finished: '2026-12-29T11:16:09Z', seconds: 660}
test_two_step.py:
  passed: {commit: 1acd9978aa52, finished: '2026-12-29T13:11:57Z', seconds: 2818}
test_virtual_ip.py:
  passed: {commit: 1acd9978aa52, finished: '2026-12-29T12:24:59Z', seconds: 1371}
test_virtual_ip_static_pod.py:
  passed: {commit: 1acd9978aa52, finished: '2026-12-29T14:30:14Z', seconds: 2667}
test_workers.py:
  passed: {commit: 1acd9978aa52, finished: '2026-12-29T15:28:51Z', seconds: 1757}
test_workloads.py:
  passed: {commit: 5049e227d091, finished: '2026-12-29T09:52:33Z', seconds: 1186}
