"""A slow node, for scripts that have included lib/time-limits.sh."""


def slow_clock(slowness: str) -> str:
    """Shell code after which each `sleep` adds a second to `clock`. `slowness` is an expression, which may use that."""
    return (
        "clock=0; seconds_since_boot() { echo $clock; }; sleep() { clock=$((clock + 1)); }; "
        f"measure_slowness() {{ SLOWNESS=$(({slowness})); }}; measure_slowness"
    )
