"""A simulated cluster behind the World interface, with virtual time, reproducible order and faults on demand.

`sample.py` creates a cluster, `world.py` returns its World, and `loop.py` runs it. `cluster.py` and `node.py` hold the
state, and `faults.py` lists what can go wrong. The packages simulate what changes that state.
"""
