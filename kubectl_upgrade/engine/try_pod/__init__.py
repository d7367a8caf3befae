"""The test pod of take-pod-baseline and try-pod.

The client creates the pod through the API and waits for kube-scheduler to place it (`scheduling.py`, `manifest.py`).
The step's action then tests it on the node (`runner.py`). `in_run.py` chooses the workers that are tested.
`precondition.py` stops a run that would drain nodes although no pod starts or has a network (`pod_start.py`,
`network.py`, `more_tests.py`). `pulls.py` tests image pulls around a reboot, with a pod of `api_pod.py`.
"""
