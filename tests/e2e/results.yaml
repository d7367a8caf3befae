# Written by `make scenarios`: the last passing run of each scenario, and its latest run if that did not pass.
# A scenario that is not listed has no recorded run.
test_connection_hold.py:
  passed: {commit: 0aaa04cad08d, finished: '2026-12-29T01:52:47Z', seconds: 979}
test_health_gate.py:
  passed: {commit: c91a66ae9a6e, finished: '2026-12-28T12:58:54Z', seconds: 1327}
test_try_pod.py:
  failed: {commit: c91a66ae9a6e, finished: '2026-12-28T12:36:48Z', seconds: 653}
