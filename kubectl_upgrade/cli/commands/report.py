"""`report`: print the report of a run."""

import sys
from typing import Annotated

import typer

from kubectl_upgrade.cli.completion import kept_runs
from kubectl_upgrade.cli.views.run_report import Form, format_report


def report(
    wanted: Annotated[
        str,
        typer.Argument(
            metavar="RUN",
            autocompletion=kept_runs,
            help="The run's id, or a prefix of it. Default: the latest run on this machine.",
        ),
    ] = "",
    *,
    output: Annotated[
        Form, typer.Option("--output", "-o", help="Output format. html is a single self-contained page.")
    ] = "markdown",
) -> None:
    """Print the report of a run: what it has changed, its outages and data loss, its failures and its timeline.

    Does not contact the cluster.

    kubectl upgrade-cp report -o html > run.html
    """
    from kubectl_upgrade.world.state.directory import default_root
    from kubectl_upgrade.world.state.stored_runs import chosen_run, stored_runs

    run = chosen_run(stored_runs(default_root()), wanted)
    sys.stdout.write(format_report(run.run, run.entries, output))
