# yaml-language-server: $schema=../../schemas/policy.v1.schema.json
# A policy, not a plan. To make a plan from it: kubectl upgrade-cp plan -f upgrade.yaml -o p.yaml
apiVersion: upgrade-cp/v1
kind: UpgradePolicy

to: 1.37
window: Mon-Thu 22:00-04:00 Europe/Berlin
osUpdates: security

# These limits apply to every pool that does not set its own.
maxUnavailable: 10%
canary: 2  # the drain of the second one moves applications to the first
soak: 10m

# Pools are upgraded in this order. Workers that match no selector follow, in the pool `workers`.
pools:
- name: web
  selector: tier=web
  maxUnavailable: 25%
- name: gpu
  selector: nvidia.com/gpu.present=true
  optional: true  # the autoscaler may have removed all of them
  maxUnavailable: 2
  soak: 30m
  drainTimeout: 1h
- name: storage
  selector: tier in (ceph, database)
  maxUnavailable: 1
  canary: 0
  drainTimeout: 45m

# waivers:
# - check: cgroup-v1
#   reason: nodes move to cgroup v2 in the first quarter
#   until: 2027-03-31
