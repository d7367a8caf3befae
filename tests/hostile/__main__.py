"""Tests the plan reader with a million random inputs and ten thousand hostile edits of real plans: `make fuzz`.

`python -m tests.hostile [--runs N] [--mutations N] [--seed N]`
"""

import argparse
import re
import shutil
import subprocess
import sys
import time
from pathlib import Path
from resource import RUSAGE_SELF, getrusage
from tempfile import TemporaryDirectory

from hypothesis import HealthCheck, Phase, given, seed, settings

from bench.figures import print_error, print_figure
from tests.hostile.guard import forbid
from tests.hostile.mutations import mutated_plans
from tests.hostile.show_plan import show_plan

CORPUS = Path(__file__).parent / "corpus"
LONGEST_SECONDS, MOST_MIB = 2, 200
# longer inputs find nothing more, and make a million of them take hours
_LONGEST_INPUT = 1500


def main() -> int:
    """Returns how many of the two tests have found a bug."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--runs", type=int, default=1_000_000)
    parser.add_argument("--mutations", type=int, default=10_000)
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    found = _coverage_guided(options.runs, options.seed) if options.runs else False
    return found + (_structured(options.mutations, options.seed) if options.mutations else False)


def _coverage_guided(runs: int, first: int) -> bool:
    """Runs in a separate process, which libFuzzer ends at the first bug. The input is saved in a file."""
    with TemporaryDirectory() as folder:
        shutil.copytree(CORPUS, f"{folder}/corpus")
        # this limit is for hangs; slow inputs are measured in CPU time
        limits = ["-timeout=300", f"-rss_limit_mb={MOST_MIB}", f"-max_len={_LONGEST_INPUT}"]
        words = [f"-runs={runs}", f"-seed={first}", *limits, "-print_final_stats=1", f"-artifact_prefix={folder}/"]
        program = [sys.executable, "-m", "tests.hostile.coverage_guided", *words, f"{folder}/corpus"]
        done = subprocess.run(program, stderr=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True, check=False)
        crashes = [path for path in Path(folder).iterdir() if path.is_file()]
        for path in crashes:
            print_error(f"{path.name}: {path.read_bytes()!r}")
    stats = dict(re.findall(r"^stat::(\w+): +(\d+)$", done.stderr, re.MULTILINE))
    if done.returncode or not stats:
        print_error(done.stderr[-5000:])
    print_figure("fuzzed-inputs", int(stats.get("number_of_executed_units", 0)), "inputs", ">= 1,000,000")
    print_figure("fuzzed-inputs-wrong", len(crashes) or int(done.returncode != 0), "inputs that fail, or take 2 s", "0")
    print_figure("fuzzed-inputs-memory", int(stats.get("peak_rss_mb", 0)), "MiB", f"< {MOST_MIB}")
    return done.returncode != 0


def _structured(count: int, first: int) -> bool:
    """Hypothesis reduces a failing plan to the smallest one."""
    attempts = forbid()
    slowest, accepted, tried = 0.0, 0, 0

    @seed(first)
    @settings(
        max_examples=count,
        database=None,
        deadline=None,
        phases=(Phase.generate, Phase.shrink),
        suppress_health_check=list(HealthCheck),
    )
    @given(mutated_plans())
    def run_checks(data: bytes) -> None:
        nonlocal slowest, accepted, tried
        began = time.process_time()
        accepted += bool(show_plan(data))
        tried += 1
        slowest = max(slowest, time.process_time() - began)

    wrong = False
    try:
        run_checks()
    except BaseException as bug:  # noqa: BLE001 - Forbidden is none that others catch
        wrong = True
        print_error(f"{type(bug).__name__}: {bug}\n{''.join(getattr(bug, '__notes__', ()))}"[:5000])
    memory = getrusage(RUSAGE_SELF).ru_maxrss / 1024
    print_figure("mutated-plans", tried, "plans", ">= 10,000")
    print_figure("mutated-plans-accepted", accepted, "plans", "> 0: some edits are harmless")
    print_figure("mutated-plans-wrong", int(wrong), "plans", "0")
    print_figure("processes-and-sockets", len(attempts), "attempts", "0")
    print_figure("mutated-plans-slowest", round(slowest, 3), "s", f"< {LONGEST_SECONDS}")
    print_figure("mutated-plans-memory", round(memory), "MiB", f"< {MOST_MIB}")
    return wrong or bool(attempts) or slowest >= LONGEST_SECONDS or memory >= MOST_MIB


if __name__ == "__main__":
    sys.exit(main())
