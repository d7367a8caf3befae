"""Copies of this Debian machine that use rpm, with a real dnf or zypper and a signed repository for each minor."""

import fcntl
import hashlib
import shutil
import subprocess
import tempfile
from pathlib import Path

from tests.lab.place import Place
from tests.node import systems
from tests.support.node.machine import KUBERNETES

KEY = "t@example.invalid"
# dnf-plugins-core breaks zypper, so each has its own copy
_ON_THIS_MACHINE = {"dnf": ("dnf", "dnf-plugins-core"), "zypper": ("zypper",)}
# family -> packages to install; Debian sid's root file system already has dnf 5
MANAGERS = {"": _ON_THIS_MACHINE, "sid": {"dnf": ()}}.get(systems.SYSTEM.suite, {})
TOOLS = ("rpm", "createrepo-c", "gnupg", "cpio")
# as pkgs.k8s.io numbers its packages
REVISION = "150500.1.1"
RPMS = (
    *((name, "1.34.4", REVISION, "") for name in ("kubeadm", "kubelet", "kubectl", "cri-tools")),
    *((name, "1.35.4", REVISION, "") for name in ("kubeadm", "kubelet", "kubectl")),
    ("kubeadm", "1.35.4", "150500.2.1", ""),
    ("kubeadm", "1.36.0", REVISION, "surprise >= 1.36"),
    ("surprise", "1.36.0", REVISION, ""),
    ("kubeadm", "1.37.0", REVISION, "cri-tools >= 1.37"),
    ("cri-tools", "1.37.0", REVISION, ""),
    ("kubelet", "1.37.0", REVISION, "kubernetes-cni"),
    ("kubernetes-cni", "1.37.0", REVISION, ""),
)
SPEC = """\
Name: %{n}
Version: %{v}
Release: %{r}
Summary: made up
License: none
AutoReqProv: no
%{?q:Requires: %{q}}
%description
made up
%install
mkdir -p %{buildroot}/usr/bin %{buildroot}/etc/sysconfig
cp /root/%{n}-%{v} %{buildroot}/usr/bin/%{n}
echo %{v} >%{buildroot}/etc/sysconfig/%{n}
%files
%attr(755, root, root) /usr/bin/%{n}
%config /etc/sysconfig/%{n}
%pre
[ ! -e /slow-unpack ] || sleep 60
%post
[ ! -e /slow ] || sleep 60
"""
# Debian's rpm keeps its database in $HOME, and no package provides a shell
SYSTEM = """\
set -e
[ ! -e /usr/bin/dnf5 ] || ln -sf dnf5 /usr/bin/dnf
mkdir -p /etc/rpm /etc/dnf/plugins /etc/yum.repos.d /etc/zypp/repos.d /repo
printf '%s\\n' '%_dbpath /var/lib/rpm' '%_unitdir /usr/lib/systemd/system' >/etc/rpm/macros
printf '%s\\n' '%_gpg_name KEY' '%__gpg /usr/bin/gpg' >/root/.rpmmacros
printf '[main]\\nenabled = false\\n' >/etc/dnf/plugins/local.conf
printf '%s\\n' '[main]' gpgcheck=True best=True skip_if_unavailable=False >/etc/dnf/dnf.conf
printf '%s\\n' 'Name: system' 'Version: 9' 'Release: 1' 'Summary: x' 'License: x' \\
    'Provides: /bin/sh system-release = 9' %description x %files >/root/system.spec
rpmbuild --quiet -bb -D '_topdir /root/b' /root/system.spec
rpm -i --nodeps /root/b/RPMS/*/system-*.rpm
""".replace("KEY", KEY)
REPOSITORIES = f"""\
set -e
export GNUPGHOME=/root/gpg
mkdir -m 700 $GNUPGHOME
gpg --batch --quiet --passphrase '' --quick-gen-key {KEY} rsa2048 sign never
while read -r name version revision requires; do
    rpmbuild --quiet -bb -D '_topdir /root/b' -D "_rpmdir /repo/core:/stable:/v${{version%.*}}/rpm" -D "n $name" \\
        -D "v $version" -D "r $revision" ${{requires:+-D "q $requires"}} /root/kubernetes.spec </dev/null
done </root/rpms
for folder in /repo/core:/stable:/*/rpm; do
    rpmsign --addsign "$folder"/*/*.rpm </dev/null
    createrepo_c --quiet "$folder"
    gpg --batch --detach-sign --armor "$folder/repodata/repomd.xml"
    gpg --export --armor {KEY} >"$folder/repodata/repomd.xml.key"
done
gpgconf --kill all
"""
REPO_FILE = """\
[kubernetes]
name=Kubernetes
baseurl=file:///repo/core:/stable:/v1.34/rpm/
enabled=1
gpgcheck=1
repo_gpgcheck=1
gpgkey=file:///repo/core:/stable:/v1.34/rpm/repodata/repomd.xml.key
exclude=kubelet kubeadm kubectl cri-tools kubernetes-cni
"""
REPO_FILES = {"dnf": "/etc/yum.repos.d/kubernetes.repo", "zypper": "/etc/zypp/repos.d/kubernetes.repo"}
DNF = "dnf --setopt=disable_excludes=kubernetes"
INSTALL = {
    "dnf": f"{DNF} -qy install kubeadm kubelet kubectl && {DNF} -q versionlock add kubelet",
    "zypper": "zypper -n --gpg-auto-import-keys install kubeadm kubelet kubectl && zypper addlock kubeadm kubelet",
}
ENVIRONMENT = {
    "PATH": "/usr/sbin:/usr/bin:/sbin:/bin",
    "HOME": "/root",
    "LC_ALL": "C",
    "DEBIAN_FRONTEND": "noninteractive",
    "RUNLEVEL": "1",
}
ENTER = """\
mount -t overlay overlay -o "lowerdir=$4,upperdir=$1/$2,workdir=$1/work-$2" "$1/root" &&
mount -t proc proc "$1/root/proc" && mount --bind /dev "$1/root/dev" && mkdir -p "$1/root/repo" &&
mount --bind "$1/repo" "$1/root/repo" && exec chroot "$1/root" /bin/sh -c "$3"
"""


def roots() -> Path:
    """The folder with repo/ and a layer over this machine for each package manager. It is built once and cached."""
    base = systems.SYSTEM.root()
    recipe = repr((base, MANAGERS, TOOLS, RPMS, SPEC, SYSTEM, REPOSITORIES, REPO_FILE, INSTALL, KUBERNETES))
    cache = Place.default().cache
    cache.mkdir(parents=True, exist_ok=True)
    kept = cache / f"rpm-roots-{hashlib.sha256(recipe.encode()).hexdigest()[:16]}"
    with (cache / "rpm-roots.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not kept.is_dir():
            for left in cache.glob("making-rpm-roots-*"):
                shutil.rmtree(left)
            making = tempfile.mkdtemp(prefix="making-rpm-roots-", dir=cache)
            _make(cache / making)
            (cache / making).rename(kept)
    return kept


def _make(folder: Path) -> None:
    folder.chmod(0o755)
    for name in ("root", "repo", *MANAGERS, *(f"work-{family}" for family in MANAGERS)):
        (folder / name).mkdir()
    for family, packages in MANAGERS.items():
        if packages:
            _run(
                folder, family, f"apt-get -qq update && apt-get -qq install --no-install-recommends {_words(packages)}"
            )
        _run(folder, family, SYSTEM)
        if not any((folder / "repo").iterdir()):
            _write_sources(folder / family / "root")
            _run(folder, family, REPOSITORIES)
        (folder / family / REPO_FILES[family].lstrip("/")).write_text(REPO_FILE)
        _run(folder, family, INSTALL[family])


def _words(packages: tuple[str, ...]) -> str:
    return " ".join((*packages, *TOOLS))


def _write_sources(home: Path) -> None:
    (home / "kubernetes.spec").write_text(SPEC)
    (home / "rpms").write_text("".join(" ".join(rpm).rstrip() + "\n" for rpm in RPMS))
    for name, version, *_ in RPMS:
        removed = "--pod-infra-container-image" if (name, version) == ("kubelet", "1.35.4") else "--removed-in-none"
        (home / f"{name}-{version}").write_text(KUBERNETES.format(version=version, removed=removed))


def _run(folder: Path, family: str, script: str) -> None:
    base = systems.SYSTEM.root()
    done = subprocess.run(
        ["unshare", "--mount", "--pid", "--fork", "/bin/sh", "-c", ENTER, "sh", folder, family, script, base],
        check=False,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=900,
        env=ENVIRONMENT,
    )
    assert done.returncode == 0, f"{family}: {script}\n{done.stdout[-3000:]}{done.stderr[-3000:]}"
