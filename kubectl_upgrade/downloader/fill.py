"""Downloads everything that plans and their rollbacks need, and writes the index last."""

from collections.abc import Collection
from dataclasses import dataclass

import msgspec

from kubectl_upgrade.downloader.files import Files, NotPublishedError, writing
from kubectl_upgrade.downloader.images import fetch_image
from kubectl_upgrade.downloader.repositories import Repositories
from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.model.host.download_index import DEPENDENCIES, INDEX_FILE, KUBERNETES_BINARIES, DownloadIndex
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.review.downloads import Downloads
from kubectl_upgrade.world.downloads_directory import damage_of, index_digest, read_index


@dataclass(frozen=True, slots=True, kw_only=True)
class Sources:
    """The operator's settings. A plan never chooses a source."""

    packages_url: str
    binaries_url: str


def fill_directory(files: Files, wanted: Downloads, architectures: Collection[str], sources: Sources) -> DownloadIndex:
    """Download the packages, binaries and images for each architecture, then write the index and return it.

    Raises PreflightError if a source lacks something that is needed, and AccessError if it cannot be reached.
    """
    earlier = _remove_damaged_files(files)
    for kind in sorted({download.kind for download in wanted.found} & {"deb", "rpm"}):
        repositories = Repositories(files, sources.packages_url, kind)
        for architecture in architectures:
            _fetch_packages(repositories, wanted, architecture)
        repositories.fetch_newest_key()
        repositories.check_keys()
    for architecture in architectures:
        for download in sorted(wanted.found - wanted.running_images):
            if download.kind == "binary":
                _fetch_binary(files, sources.binaries_url, download.name, download.version, architecture)
            elif download.kind == "image":
                fetch_image(files, f"{download.source}:{download.version}", architecture)
        for download in sorted(wanted.running_images):
            try:
                fetch_image(files, f"{download.source}:{download.version}", architecture)
            except NotPublishedError as error:
                files.report(
                    f"warning: the nodes need their own copy of {download.name}:{download.version}: {error.message}"
                )
    index = DownloadIndex(
        image_tags={str(version): dict(tags) for version, tags in wanted.listed.items()},
        files=tuple(files.listed[path] for path in sorted(files.listed)),
    )
    with writing(files.directory / INDEX_FILE) as file:
        file.write(msgspec.json.format(msgspec.json.encode(index)) + b"\n")
    if earlier not in {"", index_digest(index)}:
        files.report(f"warning: the directory has changed, so plans that pin {earlier} cannot use it")
    return index


def _remove_damaged_files(files: Files) -> str:
    """Delete the damaged files of an earlier download. Returns the digest of its index, or "" if there is none."""
    if not (files.directory / INDEX_FILE).exists():
        return ""
    try:
        digest, index = read_index(files.directory)
    except PreflightError as error:
        raise PreflightError(error.message, "download into an empty directory") from error
    for file in index.files:
        if damage_of(files.directory, file):
            files.local(file.path).unlink(missing_ok=True)
    return digest


def _fetch_packages(repositories: Repositories, wanted: Downloads, architecture: str) -> None:
    """Download the packages of each target version, and the installed kubelets, which a failed upgrade restores."""

    def versions_of(name: str) -> set[Version]:
        return {
            Version.parse(download.version)
            for download in wanted.found
            if (download.kind, download.name) == (repositories.kind, name)
        }

    for version in sorted(versions_of("kubeadm")):
        for name in KUBERNETES_BINARIES:
            repositories.fetch_package(version.line, name, version.bare, architecture)
        for name in DEPENDENCIES:
            try:
                repositories.fetch_package(version.line, name, "latest", architecture)
            except NotPublishedError as error:
                repositories.files.report(f"warning: the nodes may need a newer {name}: {error.message}")
    for installed in sorted(versions_of("kubelet") - versions_of("kubeadm")):
        try:
            repositories.fetch_package(installed.line, "kubelet", installed.bare, architecture)
        except NotPublishedError as error:
            message = f"kubelet {installed} cannot be restored if its successor fails: {error.message}"
            repositories.files.report(f"warning: {message}")


def _fetch_binary(files: Files, template: str, name: str, version: str, architecture: str) -> None:
    url = f"{template.rstrip('/').replace('{version}', version).replace('{arch}', architecture)}/{name}"
    path = f"binary/v{version}/{architecture}/{name}"
    files.fetch_verified(url, path, name=name, version=version, architecture=architecture)
