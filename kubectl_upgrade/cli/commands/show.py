"""`show`: print a plan for review: one screen of summary, then its stages."""

import sys
from collections.abc import Iterable, Iterator
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Literal

import typer

from kubectl_upgrade.advice.apply_command import SOME_PLAN
from kubectl_upgrade.cli.connecting.connection import HooksFlag, hooks_directory
from kubectl_upgrade.cli.flags.hooks import hook_lines, hook_texts
from kubectl_upgrade.cli.plan_files.plan_file import STDIN, PlanOrDirectory, is_wave, name_of, plan_bytes
from kubectl_upgrade.cli.settings import Settings, config_path
from kubectl_upgrade.cli.terminal.output import as_text
from kubectl_upgrade.cli.terminal.wrapping import columns_of, wrap_text
from kubectl_upgrade.cli.views.plan_review import review_text
from kubectl_upgrade.model.errors import UsageError
from kubectl_upgrade.text.formatting import escape_for_terminal

if TYPE_CHECKING:
    from kubectl_upgrade.planfile.plan import Plan
    from kubectl_upgrade.repair.plans.plan import RepairPlan


Output = Literal["text", "markdown", "json", "yaml"]


def show(
    file: PlanOrDirectory,
    *,
    node: Annotated[
        str,
        typer.Option(
            "--node",
            metavar="NODE",
            help="List this node's steps, and the commands, files and API objects that they change.",
        ),
    ] = "",
    output: Annotated[
        Output, typer.Option("--output", "-o", help="Output format. Use markdown for pull requests.")
    ] = "text",
    text: Annotated[
        bool,
        typer.Option("--text", help="Also print the scripts that run on the nodes, their arguments, and your hooks."),
    ] = False,
    verbose: Annotated[
        bool, typer.Option("--verbose", help="Also print the steps of each stage, and the notes of the checks.")
    ] = False,
    max_bytes: Annotated[
        int | None,
        typer.Option(
            "--max-bytes",
            min=100,
            metavar="N",
            help="With -o markdown: shorten the review to N bytes, to fit into a comment. Warnings are kept longest.",
        ),
    ] = None,
    downloads: Annotated[
        bool,
        typer.Option(
            "--downloads", help="Print only the images and packages to mirror, as lines of KIND NAME VERSION SOURCE."
        ),
    ] = False,
    kubeadm: Annotated[
        list[Path] | None,
        typer.Option(
            "--kubeadm",
            metavar="FILE",
            help="With --downloads: ask this kubeadm binary for the image tags of its version. Can be repeated.",
        ),
    ] = None,
    hooks: HooksFlag = None,
) -> None:
    """Print a plan for review. Does not contact the cluster.

    The first screen has the warnings, a summary, and every difference from the plan that `plan` writes by default. One
    line for each stage follows. --verbose, --node, --text and the other formats list the steps.

    For a directory, the first screen has each warning once, with its clusters. Plans that differ only in names and size
    are then reviewed as one group, and one digest covers all plans.
    """
    if max_bytes is not None and (output != "markdown" or text):
        raise UsageError("--max-bytes shortens only Markdown without scripts", fix="use -o markdown, without --text")
    if kubeadm and not downloads:
        raise UsageError("--kubeadm is only used for the list of downloads", fix="add --downloads")
    if downloads:
        from kubectl_upgrade.cli.views.downloads import show_downloads

        if node or text or output == "markdown":
            raise UsageError("--downloads cannot be used with --node, --text or -o markdown", fix="remove that flag")
        show_downloads(file, output, kubeadm or ())
    elif is_wave(file):
        if node:
            raise UsageError("--node cannot be used with a directory", fix="name the plan file of that node's cluster")
        _show_wave(file, output, hooks, max_bytes, verbose=verbose or text, text=text)
    else:
        _show_plan(file, output, hooks, max_bytes, node=node, verbose=verbose or text or bool(node), text=text)


def _show_plan(
    file: Path, output: Output, hooks: Path | None, max_bytes: int | None, *, node: str, verbose: bool, text: bool
) -> None:
    from kubectl_upgrade.planfile.stages.targets import node_targets
    from kubectl_upgrade.repair.plans.plan import RepairPlan
    from kubectl_upgrade.repair.plans.plan_file import load_any
    from kubectl_upgrade.review.as_json import review_data
    from kubectl_upgrade.review.as_markdown import review_markdown
    from kubectl_upgrade.review.first_screen import review
    from kubectl_upgrade.review.node_changes import node_changes
    from kubectl_upgrade.review.repair_review import repair_review, repair_stages
    from kubectl_upgrade.review.stage_details import stages

    data = plan_bytes(file)
    plan = load_any(data, name_of(file), for_review=True)
    if isinstance(plan, RepairPlan):
        names, screen, details = set(plan.nodes), repair_review(plan), list(repair_stages(plan, node))
    else:
        names = {target.name for target in node_targets(plan)}
        screen, details = review(plan, data), list(stages(plan, node))
    if node and node not in names:
        raise UsageError(f"--node: the plan has no node {node}", fix="`show --verbose` without --node lists all nodes")
    if output == "markdown":
        changes = () if isinstance(plan, RepairPlan) else node_changes(plan, node)
        path = SOME_PLAN if file == STDIN else str(file)
        typer.echo(review_markdown(screen, details, path, max_bytes, changes), nl=False)
    elif output != "text":
        typer.echo(as_text(review_data(plan, screen, details, node), output), nl=False)
    else:
        own_hooks = () if isinstance(plan, RepairPlan) else _hooks(plan, hooks, text=text)
        listed = _changes(plan, node) if node and not isinstance(plan, RepairPlan) else ()
        # a single write, because a plan for 5,000 workers has many lines
        typer.echo("\n".join([review_text(screen, details, verbose=verbose, scripts=text), *listed, *own_hooks]))
    if text:
        _print_scripts([plan], node)


def _show_wave(
    directory: Path, output: Output, hooks: Path | None, max_bytes: int | None, *, verbose: bool, text: bool
) -> None:
    from kubectl_upgrade.cli.waves import show as waves

    wave, reviews = waves.review_wave(directory)
    if output == "markdown":
        typer.echo(waves.wave_markdown(wave, reviews, max_bytes), nl=False)
    elif output != "text":
        typer.echo(as_text(waves.wave_review_data(wave, reviews), output), nl=False)
    else:
        typer.echo("\n".join(waves.overview_text(wave, reviews)))
        for reviewed in reviews:
            screen = replace(reviewed.screen, digest=wave.digest)
            steps = review_text(screen, reviewed.details, verbose=verbose, scripts=text)
            typer.echo(
                "\n".join([*waves.members_text(reviewed), steps, *_hooks(reviewed.group.plan, hooks, text=text)])
            )
    if text:
        _print_scripts(reviewed.group.plan for reviewed in reviews)


def _changes(plan: Plan, node: str) -> Iterator[str]:
    from kubectl_upgrade.review.node_changes import LEGEND, change_lines, node_changes

    for changes in node_changes(plan, node):
        yield ""
        yield from wrap_text("", f"{changes.title}. {LEGEND}", sys.stdout)
        yield ""
        yield from map(escape_for_terminal, change_lines(changes, columns_of(sys.stdout)))


def _hooks(plan: Plan, flag: Path | None, *, text: bool) -> Iterator[str]:
    if not plan.hooks:
        return
    folder = hooks_directory(Settings(config_path()), flag)
    yield ""
    yield from map(escape_for_terminal, hook_lines(plan, folder))
    if text:
        yield from hook_texts(plan, folder)


def _print_scripts(plans: Iterable[Plan | RepairPlan], node: str = "") -> None:
    from kubectl_upgrade.review.node_scripts import node_scripts

    scripts = {path: script for plan in plans for path, script in node_scripts(plan, node).items()}
    for path, script in scripts.items():
        typer.echo(f"\n===== {path} =====\n{script}")
