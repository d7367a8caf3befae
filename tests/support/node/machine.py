"""Private copies of this Debian machine, or of a system in tests/node/systems.py."""

import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest

from kubectl_upgrade import node
from kubectl_upgrade.facts.hosts import FACTS
from kubectl_upgrade.world import FactOutput
from tests.lab.place import Place
from tests.node.systems import SYSTEM
from tests.support.node.bundle import write_bundle

NODE = Path(__file__).parents[3] / "kubectl_upgrade" / "node"
KEEP = "/var/lib/upgrade-cp/keep-0123"
ROOT = "/mnt/root"
BUNDLE = "/mnt/bundle"  # every machine has it at /srv
# A machine is an overlay in memory that no other process sees. It is gone when its process ends.
# The lab's cache, which has the real kubeadm and etcd, is mounted read-only at the same path as outside.
MEMORY = f"mount -t tmpfs tmpfs /mnt && mkdir {ROOT} && echo up && exec sleep infinity"
START = f"""
mkdir -p "/mnt/$2/up" "/mnt/$2/work" &&
mount -t overlay overlay -o "lowerdir=$1,upperdir=/mnt/$2/up,workdir=/mnt/$2/work" {ROOT} &&
mount -t proc proc {ROOT}/proc && mount --bind /dev {ROOT}/dev && mkdir -p {ROOT}/repo &&
mount --bind "$3" {ROOT}/srv && mount --bind "$4" {ROOT}/repo &&
{{ [ ! -d "$5" ] || {{ mkdir -p "{ROOT}$5" && mount --bind -o ro "$5" "{ROOT}$5"; }}; }} &&
echo up && exec sleep infinity
"""
# curl has written the address in both ways
PORT_1_REFUSED = r"Failed to connect to 127\.0\.0\.1( port |:)1\b"
KUBERNETES = """\
#!/bin/sh
case "$*" in
    "version -o short") echo v{version} ;;
    --version) echo "Kubernetes v{version}" ;;
    *{removed}*)
        echo 'E1123 run.go:72] "command failed" err="failed to parse kubelet flag: unknown flag: {removed}"' >&2
        exit 1
        ;;
esac
"""


@dataclass(frozen=True)
class Deb:
    """A package to build."""

    name: str
    version: str
    depends: str = ""
    suggests: str = ""
    replaces: str = ""
    """a package that has to go"""
    removed: str = "--removed-in-no-release"
    """a flag that its program does not know"""
    kib: int = 0
    """the installed size that it claims"""

    def build(self, repository: Path) -> None:
        tree = repository / "tree" / self.name / self.version
        (tree / "DEBIAN").mkdir(parents=True)
        (tree / "usr/bin").mkdir(parents=True)
        control = [f"Package: {self.name}", f"Version: {self.version}", "Architecture: amd64", "Maintainer: t <t@t>"]
        control += [f"Depends: {self.depends}"] if self.depends else []
        control += [f"Suggests: {self.suggests}"] if self.suggests else []
        control += [f"{field}: {self.replaces}" for field in ("Conflicts", "Replaces") if self.replaces]
        control += [f"Installed-Size: {self.kib}"] if self.kib else []
        (tree / "DEBIAN/control").write_text("\n".join([*control, "Description: made up", ""]))
        # a test that creates /slow or /slow-unpack can interrupt dpkg in the middle of its work
        for script, flag in (("preinst", "/slow-unpack"), ("postinst", "/slow")):
            (tree / "DEBIAN" / script).write_text(f"#!/bin/sh\n[ ! -e {flag} ] || sleep 60\n")
            (tree / "DEBIAN" / script).chmod(0o755)
        program = tree / "usr/bin" / self.name
        program.write_text(KUBERNETES.format(version=self.version.partition("-")[0], removed=self.removed))
        program.chmod(0o755)
        minor = ".".join(self.version.split(".")[:2])
        pool = repository / "core:" / "stable:" / f"v{minor}" / "deb"
        pool.mkdir(parents=True, exist_ok=True)
        run("dpkg-deb", "-Znone", "--root-owner-group", "--build", str(tree), str(pool))


def run(*command: str) -> str:
    return subprocess.run(command, check=True, capture_output=True, text=True, timeout=60).stdout


# Time only passes in pauses, faster by the factor in /pace if that exists. The files are renamed into place, because
# a background job may read the clock at any moment, and /proc/uptime is never empty.
CLOCK = {
    "sleep": """#!/bin/sh
case $1 in *.*) tenths=$((${1%.*} * 10 + ${1#*.})) ;; *) tenths=$(($1 * 10)) ;; esac
slept=0 pace=1
[ ! -e /slept-tenths ] || read -r slept </slept-tenths
[ ! -e /pace ] || read -r pace </pace
tenths=$((slept + tenths * pace))
echo $tenths >/slept.$$ && /bin/mv /slept.$$ /slept-tenths
echo $((tenths / 10)) >/slept.$$ && /bin/mv /slept.$$ /slept
exec /bin/sleep 0.01
""",
    "cut": """\
#!/bin/sh
for last; do :; done
[ "$last" = /proc/uptime ] || exec /usr/bin/cut "$@"
slept=0
[ ! -e /slept ] || read -r slept </slept
echo "$slept"
""",
}


@dataclass(frozen=True)
class Result:
    """The result of a program."""

    code: int
    text: str


def action_line(action: str, *arguments: str) -> str:
    return f"env UPGRADE_CP_KEEP={KEEP} /bin/sh /srv/actions/{action}.sh {' '.join(arguments)}"


class Machine:
    """A private copy of this machine. Paths are as seen inside."""

    def __init__(self, pid: int, name: str, *, offline: bool = False) -> None:
        self.pid = pid
        self._network = ["--net"] if offline else []
        self.upper = Path(f"/proc/{pid}/root/mnt/{name}/up")
        """files that differ from the layer below"""

    def command(self, *arguments: str) -> list[str]:
        return ["nsenter", f"--target={self.pid}", "--mount", "--pid", *self._network, "chroot", ROOT, *arguments]

    def run(self, script: str) -> Result:
        done = subprocess.run(
            self.command("/bin/sh", "-c", script),
            check=False,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=180,  # a kubelet gets three minutes by the simulated clock
            env={"PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "C"},
        )
        return Result(done.returncode, done.stdout)

    def must(self, script: str) -> str:
        done = self.run(script)
        assert done.code == 0, f"{script}\n{done.text}"
        return done.text

    def act(self, action: str, *arguments: str) -> Result:
        return self.run(f"exec {action_line(action, *arguments)}")

    def start(self, script: str) -> subprocess.Popen[bytes]:
        """Run a script in its own session, which `power_off` ends."""
        begun = self.command("setsid", "/bin/sh", "-c", f"echo $$ >/session; {script}")
        return subprocess.Popen(begun, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def power_off(self, started: subprocess.Popen[bytes]) -> None:
        self.must("pkill --signal KILL --session $(cat /session)")
        started.wait(timeout=10)

    def file(self, path: str) -> Path:
        return Path(f"/proc/{self.pid}/root{ROOT}{path}")

    def write(self, path: str, text: str, mode: int = 0o755) -> None:
        """Write a file, and create its folder."""
        file = self.file(path)
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        file.chmod(mode)

    def program(self, name: str, text: str) -> None:
        """Write a program to /usr/local/bin."""
        self.write(f"/usr/local/bin/{name}", text)

    def fact(self, name: str, *arguments: str) -> object:
        """Run the script of a fact, and parse its output."""
        self.file("/fact").write_text(node.fact(name))
        done = self.run(f"exec sh /fact {' '.join(arguments)}")
        return FACTS[name].parse(FactOutput(done.code, done.text))

    def held(self) -> set[str]:
        return set(self.must("apt-mark showhold").split())

    def version(self, package: str) -> str:
        return self.must(f"dpkg-query -W -f '${{db:Status-Status}} ${{Version}}' {package}")


@contextmanager
def sleeping(*command: str | Path) -> Iterator[int]:
    """Run a process that prints `up` and sleeps. Returns its id, and ends it afterwards."""
    process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    assert process.stdout is not None
    assert process.stderr is not None
    try:
        if process.stdout.readline() != b"up\n":
            pytest.skip(f"needs root and overlays of this machine: {process.stderr.read().decode()}")
        yield process.pid
    finally:
        process.kill()
        process.communicate()


@dataclass(frozen=True)
class Overlays:
    """The place where machines are kept."""

    pid: int
    repository: Path
    system: str
    """the layers of the operating system, uppermost first"""

    @contextmanager
    def boot(self, name: str, below: str = "/", *, offline: bool = False, keep: bool = False) -> Iterator[Machine]:
        """`below`: the machine's layers, uppermost first. The last one is `/`, which stands for the system.

        `offline`: the machine has its own network namespace, with only a loopback interface.

        `keep`: its files stay in memory afterwards, as a layer for other machines.
        """
        below = below.removesuffix("/") + self.system
        enter = ["nsenter", f"--target={self.pid}", "--mount"]
        start = ["unshare", "--mount", "--pid", "--fork", "--kill-child", "/bin/sh", "-c", START, "sh", below, name]
        if offline:
            enter += ["unshare", "--net", "/bin/sh", "-c", 'ip link set lo up && exec "$@"', "sh"]
        try:
            with sleeping(*enter, *start, BUNDLE, self.repository, Place.default().cache) as pid:
                yield Machine(int(Path(f"/proc/{pid}/task/{pid}/children").read_text()), name, offline=offline)
        finally:
            if not keep:
                # the machine's processes may still be exiting, and may leave a file
                shutil.rmtree(f"/proc/{self.pid}/root/mnt/{name}", ignore_errors=True)


@contextmanager
def system_overlays(repository: Path) -> Iterator[Overlays]:
    """Set up the system under test."""
    with sleeping("unshare", "--mount", "/bin/sh", "-c", MEMORY) as pid:
        write_bundle(Path(f"/proc/{pid}/root{BUNDLE}"))
        overlays = Overlays(pid, repository, str(SYSTEM.root()))
        has_containerd = (SYSTEM.root() / "usr/bin/containerd").exists()
        if SYSTEM.setup or has_containerd:
            with overlays.boot("system", keep=True) as machine:
                # A test that needs containerd installs and starts the version that it wants.
                machine.must("dpkg --purge --force-depends containerd containerd.io && mkdir -p /debs")
                for deb in SYSTEM.debs():
                    machine.file(f"/debs/{deb.name}").write_bytes(deb.read_bytes())
                machine.must(f"set -e\n{SYSTEM.setup}")
            overlays = Overlays(pid, repository, f"/mnt/system/up:{overlays.system}")
        yield overlays
