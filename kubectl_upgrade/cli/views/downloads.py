"""`show --downloads`: print what a mirror needs for a plan, or for a directory of plans."""

from collections.abc import Sequence
from pathlib import Path

import typer

from kubectl_upgrade.cli.plan_files.plan_file import is_wave, name_of, plan_bytes
from kubectl_upgrade.cli.terminal.output import as_text, notify
from kubectl_upgrade.cli.terminal.tables import table_lines
from kubectl_upgrade.cli.waves.directory import read_wave
from kubectl_upgrade.model.errors import UsageError
from kubectl_upgrade.repair.plans.plan import RepairPlan
from kubectl_upgrade.repair.plans.plan_file import load_any
from kubectl_upgrade.review.downloads import Downloads, binary_url
from kubectl_upgrade.world.local_kubeadm import default_image_tags


def show_downloads(file: Path, output: str, kubeadms: Sequence[Path]) -> None:
    """Print the list as `text`, `json` or `yaml`. If image tags are missing from it, raise UsageError afterwards."""
    downloads = Downloads(dict(map(default_image_tags, kubeadms)))
    if is_wave(file):
        read_wave(file, lambda _member, plan, _data: downloads.add(plan))
    elif isinstance(plan := load_any(plan_bytes(file), name_of(file)), RepairPlan):
        downloads.notes.add("a repair needs only the images that the static pod manifests already name")
    else:
        downloads.add(plan)
    rows, notes, unknown = sorted(downloads.found), sorted(downloads.notes), sorted(downloads.unknown)
    if output == "text":
        for line in table_lines(rows, 0):  # addresses are copied, so they are never wrapped
            typer.echo(line)
        for note in notes:
            notify(f"note: {note}")
    else:
        data = {"downloads": [row._asdict() for row in rows], "unknownImageTags": [*map(str, unknown)], "notes": notes}
        typer.echo(as_text(data, output), nl=False)
    if unknown:
        raise UsageError(
            "the list is incomplete: this version of upgrade-cp does not know the tags of etcd, CoreDNS and pause in "
            f"kubeadm {', '.join(map(str, unknown))}",
            fix=f"download {' and '.join(binary_url('kubeadm', version) for version in unknown)}, then repeat this "
            "command with --kubeadm FILE for each binary",
        )
