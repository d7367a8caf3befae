apiVersion: upgrade-cp/v1
kind: UpgradePolicy
to: v1.37.3
window: Sat,Sun 01:00-23:00 UTC
exclude: [w3]
surge: true
reboot: always
maxUnavailable: 2
canary: 1
soak: 10
pools:
- {name: web, selector: tier=web, maxUnavailable: 50%, drainTimeout: 2m, onDrainTimeout: skip-node}
- {name: storage, selector: "tier in (ceph, database)", maxUnavailable: 1, canary: 0, drainTimeout: 45m}
waivers:
- {check: cgroup-v1, reason: nodes move to cgroup v2 next year, until: 2099-03-31}
