"""The only place that decides whether a loss counts against a run. It does, unless there is evidence for an excuse.

| File | Excuses |
|---|---|
| `scope.py` | unrelated, ignored |
| `rollouts.py` | redeployed |
| `departures.py` | left, replaced |
| `uncounted.py` | scaled down, evicted, unstable before, not readable, not compared |

Each excuse that a run has used is named in its summary and its report, together with the tests that it has skipped.
"""
