"""Random upgrades, rollbacks and maintenance runs with stops and takeovers, whose results an observer has to confirm.

`python -m tests.resilience.results [--seeds N] [--first K] [--verbose]`
"""

import argparse
from collections import Counter

from bench.figures import print_error, print_figure
from kubectl_upgrade.simulation import loop
from tests.resilience.results.story import Story


def run_seed(seed):
    """The story of this seed. Its `defect` says what the observer could not confirm."""
    story = Story(seed)
    loop.run(story.happen())
    return story


def main(words):
    parser = argparse.ArgumentParser(prog="python -m tests.resilience.results")
    parser.add_argument("--seeds", type=int, default=500)
    parser.add_argument("--first", type=int, default=0)
    parser.add_argument("--verbose", action="store_true", help="print each story, and not only the wrong ones")
    args = parser.parse_args(words)
    counts = Counter(wrong=0)
    for seed in range(args.first, args.first + args.seeds):
        story = run_seed(seed)
        counts.update(story.counts, seeds=1, wrong=bool(story.defect))
        if story.defect or args.verbose:
            print_error(story)
    for name, count in counts.items():
        print_figure(f"results-{name}", count, "", "== 0" if name == "wrong" else "")
    return 1 if counts["wrong"] else 0
