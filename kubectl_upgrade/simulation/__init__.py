"""A simulated cluster behind the World interface, with virtual time, reproducible order and faults on demand.

Where a behaviour is modelled:

- `kubeadm.py`: `kubeadm upgrade`, phase by phase; `kept_settings.py`: the manual settings that survive it
- `one_restart.py`: a control plane and its kubelet are replaced in one restart, or put back
- `actions.py`: every action that the tool runs on nodes, also those in `backups.py`, `packages.py` and `rollback.py`
- `helper.py`: fences and the units of actions; `ssh.py`: how a client reaches them
- `facts.py`, `control_plane_facts.py`: what a node answers when it is observed
- `api.py`: the API server's answers; `api_paths.py`: the paths that it serves
- `store.py`, `objects.py`, `status.py`: the objects in the API
- `workloads.py`, `rollouts.py`, `controllers.py`, `machines.py`: the controllers, which move pods and replace Machines
- `restarts.py`: nodes, kubelets and static pods restart, networks are lost; `faults.py`: what goes wrong, and where

`sample.py` makes clusters, `world.py` the World of one, and `loop.py` runs it all.
"""
