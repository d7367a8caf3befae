"""The index of a downloads directory, which `download` writes and a plan pins by its digest."""

from dataclasses import dataclass, field

from kubectl_upgrade.model.versions import Version, package_version

INDEX_FILE = "index.json"
INDEX_FORMAT = "upgrade-cp/downloads/v1"
# Such a path stays inside the directory, is valid on FAT, and fits into an action's argument.
FILE_PATH = r"(?=.{1,170}\Z)(deb|rpm|binary|image)(/[A-Za-z0-9][A-Za-z0-9._+-]*)+"
KUBERNETES_BINARIES = ("kubeadm", "kubelet", "kubectl")
# the package manager chooses their versions
DEPENDENCIES = ("cri-tools", "kubernetes-cni")
IN_AN_AIR_GAP = (
    "if the nodes have no internet access or mirror, use `kubectl upgrade-cp download` and --downloads-dir (see "
    "`kubectl upgrade-cp explain guides/packages/air-gapped-clusters`)"
)
DOWNLOAD_AGAIN = (
    "create a plan for this version, run `kubectl upgrade-cp download PLAN DIR` with it on a connected machine, and "
    "plan again with that directory"
)


@dataclass(frozen=True, slots=True, kw_only=True)
class DownloadedFile:
    """One file. A repository's index and key have only the first three fields."""

    path: str
    size: int
    sha256: str
    name: str = ""
    """of the package or binary"""
    version: str = ""
    """as its package manager writes it"""
    architecture: str = ""
    """as Kubernetes writes it"""


@dataclass(frozen=True, slots=True, kw_only=True)
class DownloadIndex:
    """`kind` is the first part of a file's path: `deb`, `rpm`, `binary` or `image`."""

    format: str = INDEX_FORMAT
    image_tags: dict[str, dict[str, str]] = field(default_factory=dict)
    """version → image name → tag, according to a release's source code or to `download --kubeadm`"""
    files: tuple[DownloadedFile, ...] = ()

    def versions(self, kind: str, architecture: str) -> tuple[Version, ...]:
        """The releases that a node can install. A repository's own index also lists those that were not copied."""
        parsed = (package_version(file.version) for file in self._below(kind, architecture) if file.name == "kubeadm")
        return tuple(sorted({version for version in parsed if version}))

    def packages(self, kind: str, architecture: str, version: Version, names: tuple[str, ...]) -> list[DownloadedFile]:
        """These packages of a release with their repository's index and keys. Empty if there is none of them."""
        files = self._below(f"{kind}/{version if kind == 'binary' else version.line}", architecture)
        named = [file for file in files if file.name in names]
        chosen = [file for file in named if file.name in DEPENDENCIES or package_version(file.version) == version]
        if not chosen:
            return []
        return [*(file for file in files if not file.name), *self._below(f"{kind}/newest", architecture), *chosen]

    def image(self, image: str, architecture: str) -> DownloadedFile | None:
        """The archive of an image, whatever its registry is called."""
        path = image_path(image, architecture)
        return next((file for file in self.files if file.path == path), None)

    def tags(self, name: str, architecture: str) -> list[str]:
        """All tags of one image, such as etcd."""
        return [file.version for file in self._below(f"image/{architecture}/{name}", architecture)]

    def _below(self, directory: str, architecture: str) -> list[DownloadedFile]:
        files = (file for file in self.files if file.path.startswith(f"{directory}/"))
        return [file for file in files if file.architecture in {"", architecture}]


@dataclass(frozen=True, slots=True, kw_only=True)
class VerifiedDownloads:
    """A directory whose files all match its index."""

    digest: str
    index: DownloadIndex
    writable_by_others: bool = False


def image_path(image: str, architecture: str) -> str:
    """`image/amd64/etcd/3.6.5-0.tar` for `registry.k8s.io/etcd:3.6.5-0`."""
    name, _, tag = image.rpartition("/")[2].partition(":")
    return f"image/{architecture}/{name}/{tag}.tar"
