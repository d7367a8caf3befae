"""Measure every command that needs no cluster, for clusters of several sizes, and print a table in Markdown.

`download` is left out, because it would measure the network, and `completion`, which only writes one small file.

The plan has three control plane nodes and several pools of workers, and `fleet` has ten such plans. The state directory
has four runs of it, each with a killed client and a failed step.
"""

import argparse
import shlex
import subprocess
import sys
from collections.abc import Sequence
from contextlib import chdir
from multiprocessing import get_context
from pathlib import Path
from shutil import rmtree
from tempfile import TemporaryDirectory

from bench.commands.inputs import FLEET, NEWER_PLAN, PLAN, STATE, create_inputs
from bench.figures import Usage, log, run_measured

_PROGRAM = (sys.executable, "-c", "from kubectl_upgrade.cli.main import main; main()")
COMMANDS = (
    f"show {PLAN}",
    f"show {PLAN} -o markdown",
    f"show {PLAN} -o json",
    f"show {PLAN} -o yaml",
    f"show {PLAN} --node w1",
    f"show {PLAN} --text",
    f"show {PLAN} --downloads",
    f"show {FLEET}",
    f"validate {PLAN}",
    f"validate {FLEET}",
    f"diff {PLAN} {NEWER_PLAN}",
    f"rehearse {PLAN} --pace 0",
    "report",
    "report -o html",
    "report -o json",
    "report -o yaml",
    "runs",
    "runs show",
    "runs plan",
    "runs output",
    "runs prune",
    "__complete report ''",
)
# these read neither a plan nor a run, so they are measured once
COMMANDS_WITHOUT_INPUT = ("--help", "explain quorum", "config", "rbac", "bundle", "options")


def main(words: Sequence[str] = ()) -> None:
    """Print each row as soon as it is measured."""
    args = _parser().parse_args(words)
    with TemporaryDirectory() as scratch:
        inputs = [_inputs(args.keep or Path(scratch), workers, args.seed) for workers in args.workers]
        _print_row("Command", *(f"{workers:,} workers" for workers in args.workers))
        _print_row(*["---"] * (len(inputs) + 1))
        for command in (*COMMANDS, *COMMANDS_WITHOUT_INPUT):
            if command.startswith(tuple(args.only)) and not command.startswith(tuple(args.skip)):
                used = (_measure(command, each) for each in inputs[: None if command in COMMANDS else 1])
                cells = [f"{each.cpu_seconds:.1f} s, {each.mib:,.0f} MiB" for each in used]
                _print_row(f"`{command}`", *cells, *["the same"] * (len(inputs) - len(cells)))


def _inputs(parent: Path, workers: int, seed: int) -> Path:
    """Create the inputs unless they exist. Another process does that, so that its memory is freed."""
    directory = (parent / f"{workers}-workers-seed-{seed}").absolute()
    if not directory.exists():
        log(f"simulating an upgrade of {workers} workers")
        unfinished = directory.with_suffix(".new")
        rmtree(unfinished, ignore_errors=True)
        with get_context("spawn").Pool(1) as pool:
            pool.apply(create_inputs, (unfinished, workers, seed))
        unfinished.rename(directory)
    return directory


def _measure(command: str, inputs: Path) -> Usage:
    environment = {"XDG_STATE_HOME": str(inputs / STATE), "XDG_CONFIG_HOME": str(inputs / "config")}
    with chdir(inputs):
        return run_measured(
            [*_PROGRAM, *shlex.split(command)],
            env=environment,
            stderr=subprocess.DEVNULL,
            exit_code=1 if command.startswith("diff") else 0,
        )


def _print_row(*cells: str) -> None:
    sys.stdout.write(f"| {' | '.join(cells)} |\n")
    sys.stdout.flush()


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m bench.commands", description=__doc__)
    parser.add_argument("--workers", type=int, nargs="+", default=[5, 500, 5000])
    parser.add_argument("--seed", type=int, default=0, help="another seed gives other pools and failures")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="keep the inputs there, and reuse them")
    parser.add_argument("--only", nargs="+", default=[""], metavar="COMMAND", help="how the commands begin")
    parser.add_argument("--skip", nargs="+", default=[], metavar="COMMAND", help="how the commands begin")
    return parser


if __name__ == "__main__":
    main(sys.argv[1:])
