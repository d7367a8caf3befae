"""The only place that decides whether a loss counts against a run. It does, unless there is evidence for an excuse.

| File | Excuses |
|---|---|
| `scope.py` | unrelated, ignored |
| `rollouts.py` | redeployed |
| `departures.py` | left, replaced |
| `uncounted.py` | scaled down, evicted, not readable, not compared |

An excuse only decides whether the run stops. Its result comes from `workloads/snapshots/comparison.py`, which knows
none.
"""
