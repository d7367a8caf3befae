"""Measures how many changed rules the tests notice: `make mutation`. Its settings are in pyproject.toml."""

import json
import shutil
import subprocess
import sys
from pathlib import Path

from bench.figures import print_error, print_figure
from tests.resilience import removed_rules

MUTMUT = Path(sys.executable).with_name("mutmut")
MUTANTS = Path("mutants")


def judge(stats: dict[str, int]) -> int:
    """Print the score of mutmut's statistics. Returns 1 if it is below 90%, or if some mutants have no result."""
    noticed = stats["killed"] + stats["timeout"] + stats["suspicious"] + stats["segfault"]
    tried = noticed + stats["survived"] + stats["no_tests"]
    if not tried or tried < stats["total"]:
        print_error(f"mutmut has tested only {tried} of {stats['total']} mutants; its output above says why")
        return 1
    print_figure("mutation-score", round(100 * noticed / tried, 1), "%", ">= 90")
    print_figure("mutation-tried", tried, "changes", ">= 1000")
    if noticed < 0.9 * tried:
        print_error(f"to list the mutants that no test has noticed, run: {MUTMUT} results")
        return 1
    return 0


def main() -> int:
    # mutmut keeps a result until the mutated function changes, even if the test that noticed the mutant is gone.
    if MUTANTS.exists():
        shutil.rmtree(MUTANTS)
    subprocess.run([MUTMUT, "run"], check=False)
    subprocess.run([MUTMUT, "export-cicd-stats"], check=True)
    return max(judge(json.loads((MUTANTS / "mutmut-cicd-stats.json").read_text())), removed_rules.main())


if __name__ == "__main__":
    sys.exit(main())
