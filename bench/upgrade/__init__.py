"""Compares three ways to upgrade a real cluster: the documented commands, an Ansible playbook, and this tool.

The ways take turns in each round. All start from the same snapshot, in which etcd needs no patch first, and upgrade one
worker at a time. A result counts only if the whole cluster is upgraded and the workload is available afterwards.

- HAProxy sends a refused connection to another server, and marks a server as down when /readyz twice fails to respond
  within 0.5 s.
- The documented way omits `kubeadm upgrade plan`, and does not wait after a kubelet restart. It retries a failed
  kubectl command, or kubeadm on a worker, up to nine times.
- The time of this tool includes `plan`, and the wait at the end of a run.
- A way that is an earlier commit runs with the Python and libraries of this checkout.
"""
