"""Package families `dnf` and `zypper`: rpm packages of a release, and a signed repository laid out like pkgs.k8s.io."""

import shutil
import tempfile
from dataclasses import dataclass
from pathlib import Path

from tests.lab import keys
from tests.lab.cache import Cache
from tests.lab.host import run
from tests.lab.minors import Release
from tests.lab.place import Place
from tests.lab.recipes import packages
from tests.lab.spec import GATEWAY, REPOSITORY_PORT, Spec
from tests.lab.versions import Version

REVISION = "150500.1.1"
FILES = Path(__file__).parent / "files"
# without compression, like the lab's .deb packages
SPEC = """\
Name: %{n}
Version: %{v}
Release: %{r}
Summary: %{n} %{v}, built for the lab
License: Apache-2.0
AutoReqProv: no
%define _binary_payload w.ufdio
%define __os_install_post %{nil}
%define _build_id_links none
%description
%{summary}
%install
cp -a %{tree}/. %{buildroot}
"""
REPOSITORY = """\
[kubernetes]
name=Kubernetes
baseurl={address}
enabled=1
gpgcheck=1
repo_gpgcheck=1
gpgkey={address}repodata/repomd.xml.key
exclude=kubelet kubeadm kubectl cri-tools kubernetes-cni
"""


@dataclass(frozen=True)
class Rpms:
    """The differences between dnf and zypper."""

    ROOT: tuple[str, ...]
    source: str
    """the directory of .repo files"""
    script: str

    @property
    def FINISH(self) -> str:  # noqa: N802 - other families are modules
        """The script that makes a Debian use rpm packages."""
        return (FILES / "rpm-root.sh").read_text()

    @property
    def INSTALL(self) -> str:  # noqa: N802 - other families are modules
        """The script that installs Kubernetes as its guide does."""
        return f"set -eu\n{self.script}\nsystemctl enable kubelet\nsystemctl start kubelet\n"

    @staticmethod
    def build(cache: Cache, release: Release, root: Path) -> Path:
        """Build the packages of a release, without signatures, as each lab has its own key."""
        wanted = packages.of(release, root, "rpm")
        inputs = {"spec": SPEC, "revision": REVISION, **{package.name: package.inputs(cache) for package in wanted}}

        def make(folder: Path) -> None:
            for package in wanted:
                _rpm(folder, package)

        return cache.folder(f"rpms-{release.version}", inputs, make)

    @staticmethod
    def publish(place: Place, version: Version, built: Path) -> None:
        """Add a version's packages to the repository of its minor."""
        folder = place.www / "core:" / "stable:" / version.minor_name / "rpm"
        (folder / "x86_64").mkdir(parents=True, exist_ok=True)
        for rpm in built.glob("*.rpm"):
            offered = folder / "x86_64" / rpm.name
            if not offered.exists():
                shutil.copy(rpm, offered)
                keys.sign_rpm(place, offered)
        run(["createrepo_c", "--quiet", folder])
        keys.sign_index(place, folder / "repodata/repomd.xml")
        shutil.copy(keys.armored(place), folder / "repodata/repomd.xml.key")

    def files(self, _: Place, spec: Spec) -> dict[str, bytes]:
        """A node's files: the .repo file from Kubernetes' guide."""
        address = f"http://{GATEWAY}:{REPOSITORY_PORT}/core:/stable:/{spec.version.minor_name}/rpm/"
        return {f"{self.source}/kubernetes.repo": REPOSITORY.format(address=address).encode()}


DNF = Rpms(
    ("dnf", "dnf-plugins-core", "rpm", "cpio"),
    "etc/yum.repos.d",
    'dnf install -qy --disableexcludes=kubernetes "kubelet-$version" "kubeadm-$version" "kubectl-$version"',
)
ZYPPER = Rpms(
    ("zypper", "rpm", "cpio"),
    "etc/zypp/repos.d",
    'zypper -n --gpg-auto-import-keys install "kubelet=$version" "kubeadm=$version" "kubectl=$version"\n'
    "zypper addlock kubelet kubeadm kubectl",
)


def _spec(package: packages.Package) -> str:
    lines = [
        f"Requires: {name} >= {least}" if least else f"Requires: {name}" for name, least in package.requires.items()
    ]
    lines += [SPEC, "%files", *(f"%dir /{directory}" for directory in package.directories)]
    lines += [f"%config(noreplace) /{path}" if path in package.configuration else f"/{path}" for path in package.files]
    lines += [f"%{name}\n{script}" for name, script in package.scripts.items()]
    return "\n".join(lines) + "\n"


def _rpm(folder: Path, package: packages.Package) -> None:
    with tempfile.TemporaryDirectory(dir=folder) as scratch:
        tree = Path(scratch, "tree")
        package.install(tree)
        spec = Path(scratch, "spec")
        spec.write_text(_spec(package))
        about = {"n": package.name, "v": package.version, "r": REVISION, "tree": str(tree)}
        places = {
            "_topdir": f"{scratch}/build",
            "_rpmdir": str(folder),
            "_rpmfilename": "%%{NAME}-%%{VERSION}-%%{RELEASE}.%%{ARCH}.rpm",
        }
        defined = [word for key, value in (about | places).items() for word in ("-D", f"{key} {value}")]
        run(["rpmbuild", "--quiet", "-bb", *defined, spec])
