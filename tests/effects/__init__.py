"""Verifies on real clusters that `show --node` lists everything that a plan changes.

`new_cluster` records the commands that the plugin runs on nodes, the files that they change (both with fanotify, which
needs Linux 6.6), and writes to the API (from the audit log). When the cluster is deleted, the test fails with every
change that its step does not list. Add that to the step's `effects()`, or a read-only command to programs.py. Then
judge the recording again, which needs no cluster:

    python -m tests.effects /var/tmp/upgrade-cp-lab/effects/CLUSTER
    python -m tests.effects --unseen    # the entries that no recording confirms

A script may change what its own step lists, and an ssh session only what is under `every run`. The client's requests
are compared with all steps that it runs itself.

These are not checked:

- Repairs, `backups`, actions without a plan, and clusters that do not come from `new_cluster`.
- Commands and files on virtual machines or nodes with a slow disk, and the API in scenarios that pass `audit=False`.
- Files in memory (/run, /tmp, /proc, /sys), empty directories, signals, and requests to the container runtime.
- The caches, logs and locks of package managers and sudo, and the files of a listed package manager.
- Programs that a listed or read-only command starts, although their files are.
- The first writes of a process whose PID another process had a fraction of a second earlier.
"""
