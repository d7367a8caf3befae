"""A disposable root file system, in which a broken script may delete any file and kill any process.

Of the host, it sees only /usr and the bundle, both read-only. Its root is an unprivileged user of the host, and cannot
undo these mounts. All access goes through a shell inside, so the host never follows a link that a script has made.
"""

import os
import select
import shlex
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

_USER = 65533  # reserved: neither Debian nor systemd assigns it
_END = b"\0end\0"
_SILENCE_SECONDS = 180
_OUTPUT_BYTES = 1 << 20
_NAMESPACES = ("mnt", "pid", "net", "ipc", "uts", "user")
_MOUNTS = {"/": "rw", "/usr": "ro", "/bundle": "ro", "/proc": "rw", "/proc/sys": "ro"}
_UNSHARE = "unshare --mount --propagation private --pid --net --ipc --uts --fork --kill-child"
# The working directory is the bundle. CPU time limits an endless loop however busy the machine is.
_SETUP = f"""
mount -n -t tmpfs -o size=64m,nr_inodes=10k,mode=755 tmpfs /mnt
(
    cd /mnt
    mkdir -p usr bundle proc dev etc/alternatives run tmp stand-ins
    ln -s usr/bin usr/sbin usr/lib usr/lib64 .
    ln -s "$1" etc/alternatives/awk
    mknod dev/null c 1 3
    chown -hR {_USER}:{_USER} .
)
mount -n --no-canonicalize --bind -o ro,nosuid,nodev . /mnt/bundle
cd /mnt
mount -n --bind -o ro,nosuid,nodev /usr usr
mount -n -t proc proc proc
mount -n --bind -o ro proc/sys proc/sys
pivot_root . tmp
cd /
umount -n --lazy /tmp
PATH=/stand-ins:$PATH
exec setpriv --reuid {_USER} --regid {_USER} --clear-groups --no-new-privs --pdeathsig KILL \\
    unshare --map-root-user --mount prlimit --cpu=3 --nproc=100 --data=100000000 --core=0 sh -c 'echo up; exec sh'
"""


class SandboxError(Exception):
    """The sandbox cannot be set up, or does not respond. That says nothing about the script in it."""


class Sandbox:
    def __init__(self, shell: subprocess.Popen[bytes]) -> None:
        self._shell = shell

    def run(self, script: str) -> tuple[int, str]:
        """The exit code and the output."""
        self._shell.stdin.write(f"sh -c {shlex.quote(script)} </dev/null; printf '\\0%s\\0end\\0' $?\n".encode())
        output = b""
        while _END not in output:
            if not select.select([self._shell.stdout], [], [], _SILENCE_SECONDS)[0]:
                raise SandboxError(f"no output for {_SILENCE_SECONDS} s from:\n{script}")
            chunk = self._shell.stdout.read(_OUTPUT_BYTES)
            if not chunk:
                raise SandboxError(f"the sandbox has exited during:\n{script}")
            output += chunk
            assert len(output) < _OUTPUT_BYTES, "the script prints endlessly"
        text, _, code = output.partition(_END)[0].rpartition(b"\0")
        return int(code), text.decode(errors="replace")

    def verify_isolation(self) -> None:
        links = [f"/proc/self/ns/{name}" for name in _NAMESPACES]
        code, text = self.run(f"readlink {' '.join(links)} && cat /proc/self/mounts")
        mounts = {line.split()[1]: line.split()[3][:2] for line in text.splitlines()[len(links) :]}
        if code or mounts != _MOUNTS or any(str(Path(link).readlink()) in text for link in links):
            raise SandboxError(f"the sandbox is not isolated:\n{text}")


@contextmanager
def sandbox(bundle: Path) -> Iterator[Sandbox]:
    """Start a sandbox that has this directory at /bundle. There is no fallback to weaker isolation."""
    with subprocess.Popen(
        [*_UNSHARE.split(), "sh", "-ec", _SETUP, "sh", Path("/usr/bin/awk").resolve()],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        bufsize=0,
        cwd=bundle,
        env={"PATH": "/usr/sbin:/usr/bin", "LC_ALL": "C"},
        umask=0o022,
        start_new_session=True,  # `kill 0` crosses PID namespaces
    ) as shell:
        try:
            if (line := shell.stdout.readline()) != b"up\n":
                raise SandboxError(f"cannot set up the sandbox, which needs root and user namespaces: {line.decode()}")
            started = Sandbox(shell)
            started.verify_isolation()
            yield started
        finally:
            os.killpg(shell.pid, signal.SIGKILL)
