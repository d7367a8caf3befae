"""Tests a seeded sample of mutants of the scripts for nodes, and fails if less than 90% are noticed. Needs root.

A mutant skips one command, ignores its failure, makes a test always true or false, drops a `!`, or changes an operator
or an exit code. Messages, other constants, `case` patterns and code in strings, such as awk programs, are not mutated.

It is `noticed` if a test fails with it, and passes without it both before and afterwards. `UNDECIDED` means that the
sandbox failed or was silent for three minutes. A busy machine can cause that, so it counts as `UNNOTICED`.
"""

import argparse
import hashlib
import sys
from functools import partial

from kubectl_upgrade import node
from tests.shell_rules.mutation.judge import NOTICED, ControlError, judge, run_control
from tests.shell_rules.mutation.mutants import Mutant, mutants_of
from tests.shell_rules.mutation.scope import SCOPE

GOAL_PERCENT = 90
say = partial(print, flush=True)


def all_mutants() -> dict[Mutant, str]:
    """Each mutant, with its test file."""
    bundle = node.bundle()
    return {
        mutant: tests
        for tests, entries in SCOPE.items()
        for script, *functions in map(str.split, entries)
        for mutant in mutants_of(script, bundle[script])
        if not functions or mutant.function in functions
    }


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.shell_rules.mutation", description=__doc__)
    parser.add_argument("only", nargs="*", metavar="NAME", help="a script (lib/watch.sh), a function or a mutant's ID")
    parser.add_argument("--seed", type=int, default=1, help="determines the order of the mutants (default: 1)")
    parser.add_argument("--sample", type=int, default=300, help="how many to test (default: 300)")
    parser.add_argument("--skip", type=int, default=0, help="how many to skip first, for a disjoint sample")
    options = parser.parse_args()

    tests = all_mutants()
    chosen = [one for one in tests if not options.only or {one.script, one.function, one.id} & set(options.only)]
    chosen.sort(key=lambda mutant: hashlib.sha256(f"{options.seed} {mutant.id}".encode()).digest())
    sample = chosen[options.skip :][: options.sample]
    if not sample:
        parser.error("no mutant is selected; tests/shell_rules/mutation/scope.py lists the scripts")
    for file in ["test_sandbox.py", *sorted({tests[mutant] for mutant in sample})]:
        say(f"without a mutant: {file}")
        run_control(file)
    missed = []
    for number, mutant in enumerate(sample, 1):
        verdict = judge(mutant, tests[mutant])
        say(f"{number}/{len(sample)} {verdict} {mutant}")
        if verdict != NOTICED:
            missed.append(f"{verdict} {mutant}")
    noticed = len(sample) - len(missed)
    say("", *missed, f"{noticed} of {len(sample)} noticed (seed {options.seed}; {len(tests)} mutants exist)", sep="\n")
    return int(100 * noticed < GOAL_PERCENT * len(sample))


if __name__ == "__main__":
    try:
        sys.exit(main())
    except ControlError as error:
        sys.exit(f"error: {error}")
