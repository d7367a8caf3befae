"""Runs a plan. This is the only package that changes a cluster.

To follow a run, read `apply.py` (inspection, lock, fences, stages, cleanup), `schedule.py` (which stage is next),
`one_stage.py` (which node is next), `one_node.py` (what happens to that node) and `one_step.py`. They name no step:
`step_table.py` lists what particular steps need.
"""
