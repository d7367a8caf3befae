"""What each warning means, for `explain`. A test compares this with docs/reference/warnings.md."""

MEANINGS = {
    "blocker/CHECK": "`apply` refuses the plan because of a blocker.",
    "expired-waiver/CHECK": "`apply` refuses the plan: the waiver's last day (UTC) has passed.",
    "no-backup": "Not every control plane is backed up first, so rollback is impossible.",
    "nodes-left-behind": "Nodes in the plan do not reach the target version. Workers that `select` or `exclude` leave "
    "out get no warning; the summary lists them as `Excluded`.",
    "unmanaged-pods": "Drains delete pods that have no controller.",
    "max-unavailable": "`maxUnavailable` is more than one node, and more than half of a pool.",
    "max-failures": "`maxFailures` is more than one node, and more than half of a pool.",
    "short-timeout": "A timeout is under a minute.",
    "objects-lost": "A rollback has `--may-lose`, or a repair restores etcd.",
    "settings-lost": "kubeadm overwrites your settings.",
    "empty-soak/POOL": "The pool's canaries are likely to run no application during their soak.",
    "outdated-finding/CHECK": "A finding says that the plan takes care of a problem, but the step for that was "
    "removed.",
    "removed/NAME": "A step, `canary`, `pause`, `soakSeconds`, `window` or `drainLimitSeconds` is missing.",
    "moved/STEP": "A test, download, drain or wait was moved to another position in the plan.",
    "nodes-removed": "Nodes were deleted from the plan.",
    "nodes-moved/POOL": "Workers were moved to this pool, whose limits now apply to them.",
    "edited/FIELD": "Any other edit that is not known to be harmless.",
    "edited/STAGE": "A stage was added or removed, or was edited in a way that cannot be identified.",
    "no-checksums": "Checksums are missing or were changed, so edits can go unnoticed.",
    "waiver/CHECK": "The check's blockers, including future ones, do not stop the run.",
    "no-unit/FIELD": "A duration in a policy has no unit, and therefore means seconds: `soak: 10` is ten seconds. "
    "`check` and `plan` also print this.",
    "short-window": "A policy's window is shorter than a drain timeout plus 5 minutes, so no plan with that drain fits"
    " into it.",
}
