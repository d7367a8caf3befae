"""`download`: fetch a plan's packages and images for a cluster that has no internet access."""

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from kubectl_upgrade.cli.plan_files.plan_file import PlanOrDirectory, is_wave, load_plan
from kubectl_upgrade.cli.settings import Settings, config_path
from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.model.errors import PlanError, StepError
from kubectl_upgrade.text.formatting import duration, several

if TYPE_CHECKING:
    from kubectl_upgrade.planfile.plan import Plan

_SILENCE_SECONDS = 2.5
_KUBEADM = "Ask this kubeadm for its image tags, if the release's source code is unavailable. Repeatable."
_PACKAGES = "Mirror of the package repositories, with {minor} in it.  [default: pkgs.k8s.io]"
_BINARIES = "Mirror of the plain binaries, with {version} and {arch} in it.  [default: dl.k8s.io]"


def download(
    file: PlanOrDirectory,
    directory: Annotated[Path, typer.Argument(metavar="DIR", help="Where to save the files.")],
    *,
    kubeadm: Annotated[list[Path] | None, typer.Option("--kubeadm", metavar="FILE", help=_KUBEADM)] = None,
    packages_url: Annotated[str | None, typer.Option("--packages-url", metavar="URL", help=_PACKAGES)] = None,
    binaries_url: Annotated[str | None, typer.Option("--binaries-url", metavar="URL", help=_BINARIES)] = None,
) -> None:
    """Download the packages and images that a plan and its rollback need. Does not contact the cluster.

    Run it on a machine with internet access and skopeo. The plan may be blocked. If it is interrupted, run it again.
    It prints the directory's digest. Carry the directory to the cluster, and plan again with --downloads-dir.
    """
    from kubectl_upgrade.cli.waves.directory import read_wave
    from kubectl_upgrade.downloader.files import RETRY, Files
    from kubectl_upgrade.downloader.fill import Sources, fill_directory
    from kubectl_upgrade.downloader.image_tags import published_image_tags
    from kubectl_upgrade.downloader.images import find_skopeo
    from kubectl_upgrade.review.downloads import Downloads
    from kubectl_upgrade.rules import images_with
    from kubectl_upgrade.world.downloads_directory import index_digest
    from kubectl_upgrade.world.local_kubeadm import default_image_tags

    settings = Settings(config_path())
    sources = Sources(
        packages_url=settings.chosen("packagesUrl", packages_url).value,
        binaries_url=settings.chosen("binariesUrl", binaries_url).value,
    )
    plans: list[Plan] = []
    if is_wave(file):
        read_wave(file, lambda _member, plan, _data: plans.append(plan))
    else:
        plans.append(load_plan(file))
    tags = dict(map(default_image_tags, kubeadm or ()))
    for plan in plans:
        _require_usable(plan)
    find_skopeo()
    releases = {version for plan in plans for hop in plan.hops for version in (hop.from_, hop.to)}
    architectures = sorted({architecture for plan in plans for architecture in plan.architectures})
    try:
        directory.mkdir(mode=0o755, parents=True, exist_ok=True)
        with _progress() as report:
            for version in sorted(release for release in releases - tags.keys() if not images_with(release)):
                tags[version] = published_image_tags(version, sources.binaries_url, report)
            wanted = Downloads(tags)
            for plan in plans:
                wanted.add(plan)
                wanted.add_rollback(plan)
            index = fill_directory(Files(directory, report), wanted, architectures, sources)
    except OSError as error:
        message = f"cannot write to {directory}: {error.strerror or error}"
        raise StepError(message, f"check its free space and permissions, then {RETRY}") from error
    for note in sorted(wanted.notes):
        notify(f"note: {note}")
    size = f"{several(len(index.files), 'file')} ({sum(stored.size for stored in index.files) >> 20} MiB)"
    notify(f"{directory} has {size} for {', '.join(architectures)}")
    notify("Carry it to the cluster, and plan again with --downloads-dir. That plan must show this digest:")
    typer.echo(index_digest(index))


def _require_usable(plan: Plan) -> None:
    if not plan.architectures:
        message = f"the plan for {plan.cluster.name} does not record the architectures of its nodes"
        raise PlanError(message, "create it again with this version of upgrade-cp")
    if not plan.hops or plan.is_maintenance:
        message = f"the plan for {plan.cluster.name} has no step that installs Kubernetes"
        raise PlanError(message, "plan an upgrade, and fix any blockers that concern its versions")


@contextmanager
def _progress() -> Iterator[Callable[[str], None]]:
    """Yield a function that prints a line of progress. A thread prints `still working` whenever none comes."""
    began = last_output = time.monotonic()
    finished = threading.Event()

    def report(line: str) -> None:
        nonlocal began, last_output
        began = last_output = time.monotonic()
        notify(line)

    def keep_reporting() -> None:
        nonlocal last_output
        while not finished.wait(last_output + _SILENCE_SECONDS - time.monotonic()):
            if time.monotonic() - last_output >= _SILENCE_SECONDS:
                last_output = time.monotonic()
                notify(f"  still working ({duration(last_output - began)})")

    threading.Thread(target=keep_reporting, daemon=True).start()
    try:
        yield report
    finally:
        finished.set()
