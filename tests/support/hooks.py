"""The names and hashes of sample hooks."""

BEFORE_DRAIN, AFTER_DRAIN, BEFORE_UNCORDON, AFTER_UNCORDON = MOMENTS = (
    "before-drain",
    "after-drain",
    "before-uncordon",
    "after-uncordon",
)
HOOKS = {name: f"sha256:{number:064x}" for number, name in enumerate(MOMENTS)}
