# Written by `make scenarios`: the last passing run of each scenario, and its latest run if that did not pass.
# A scenario that is not listed has no recorded run.
test_connection_hold.py:
  passed: {commit: 0aaa04cad08d, finished: '2026-12-29T01:52:47Z', seconds: 979}
test_health_gate.py:
  passed: {commit: c91a66ae9a6e, finished: '2026-12-28T12:58:54Z', seconds: 1327}
test_kept_settings.py:
  passed: {commit: db8e528e1ce5, finished: '2026-12-29T09:46:01Z', seconds: 1288}
test_one_restart.py:
  failed: {commit: d27d58551ee7, finished: '2026-12-29T08:44:13Z', seconds: 1128}
test_plain_binaries.py:
  passed: {commit: db8e528e1ce5, finished: '2026-12-29T09:39:53Z', seconds: 921}
test_power_cut.py:
  passed: {commit: d27d58551ee7, finished: '2026-12-29T08:25:25Z', seconds: 816}
test_prepare.py:
  passed: {commit: d27d58551ee7, finished: '2026-12-29T08:42:07Z', seconds: 263}
test_trial.py:
  failed: {commit: db8e528e1ce5, finished: '2026-12-29T09:54:34Z', seconds: 1801}
test_trial_external_etcd.py:
  failed: {commit: db8e528e1ce5, finished: '2026-12-29T09:32:46Z', seconds: 494}
test_try_pod.py:
  failed: {commit: c91a66ae9a6e, finished: '2026-12-28T12:36:48Z', seconds: 653}
test_workers.py:
  failed: {commit: 47e229159e71, finished: '2026-12-29T08:37:45Z', seconds: 1565}
test_workloads.py:
  passed: {commit: 5049e227d091, finished: '2026-12-29T09:52:33Z', seconds: 1186}
