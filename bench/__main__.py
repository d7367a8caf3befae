"""Run the benchmarks that need no real cluster, each in its own process: `python -m bench [NAME...]`."""

import subprocess
import sys

from bench.figures import log

PARTS = ("start", "scale_plan_file", "scale_apply", "api_load", "ssh_25", "scale_plan", "forecast")


def main(parts: tuple[str, ...] = PARTS) -> int:
    """Run the benchmarks one at a time. Returns 1 if one of them failed; a missed goal is not a failure."""
    failed = []
    for part in parts:
        log(part)
        if subprocess.run([sys.executable, "-m", f"bench.{part}"], check=False).returncode:
            log(f"{part} failed")
            failed.append(part)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main(tuple(sys.argv[1:]) or PARTS))
