"""Nodes with Kubernetes as plain binaries, and a download server for them. The programs are small scripts."""

import hashlib
import ssl
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Event, Thread
from typing import Any

from tests.support.node.machine import Machine

NAMES = ("kubeadm", "kubelet", "kubectl")
REMOVED = "--pod-infra-container-image"
# without `#!` the tool does not take it for a script, yet every shell runs it
PROGRAM = """\
case "$*" in
    "version -o short") echo v{version} ;;
    --version) echo "Kubernetes v{version}" ;;
    "version --client") echo "Client Version: v{version}"; echo "Kustomize Version: v5.7.1" ;;
    *{removed}*)
        echo 'E1123 run.go:72] "command failed" err="failed to parse kubelet flag: unknown flag: {removed}"' >&2
        exit 1
        ;;
esac
"""
LOCATION = "/etc/upgrade-cp/binaries"
UNIT = "/etc/systemd/system/kubelet.service"
SYSTEMCTL = """\
#!/bin/sh
# answers from the unit's file; while /broken exists, a kubelet 1.35 crashes in a loop
dies() {{ [ -e /broken ] && /opt/bin/kubelet --version | grep -q v1.35; }}
case "$*" in
    *--property=ExecStart*)
        sed -n 's/^ExecStart=\\([^ ]*\\).*/ExecStart={{ path=\\1 ; pid=0 }}/p' {unit}
        cat /pid 2>/dev/null
        ;;
    *FragmentPath*) echo {unit} ;;
    *DropInPaths*) ;;
    *ActiveState*) if dies; then echo activating; else echo active; fi ;;
    *NRestarts*) if dies; then echo x >>/restarts; fi; cat /restarts 2>/dev/null | wc -l ;;
esac
"""


def text(version: str, removed: str = "--removed-in-no-release") -> str:
    """A program that reports this version and does not know the flag `removed`."""
    return PROGRAM.format(version=version, removed=removed)


def publish(folder: Path, version: str, *names: str, kind: str = "sha256", file: str = "") -> None:
    """Publish a release with the folders of dl.k8s.io."""
    place = folder / f"v{version}" / "bin" / "linux" / "amd64"
    place.mkdir(parents=True, exist_ok=True)
    for name in names or NAMES:
        program = file or text(version, REMOVED if version.startswith("1.35") else "--removed-in-no-release")
        (place / name).write_text(program)
        (place / f"{name}.{kind}").write_text(hashlib.new(kind, program.encode()).hexdigest())


def install_binaries(machine: Machine, location: str, folder: str = "/opt/bin", version: str = "1.34.4") -> None:
    """Install programs of this version and a unit for the kubelet, and configure the download location."""
    machine.must(f"rm -f $(which -a {' '.join(NAMES)})")  # the originals come from the machine that this is a copy of
    for name in NAMES:
        machine.write(f"{folder}/{name}", text(version))
    machine.write(UNIT, f"[Service]\nExecStart={folder}/kubelet --v=2\n", 0o644)
    machine.program("systemctl", SYSTEMCTL.format(unit=UNIT))
    machine.write(LOCATION, f"# where Kubernetes comes from\n\n{location}/v{{version}}/bin/linux/{{arch}}\n", 0o644)


class _Server(ThreadingHTTPServer):
    request_queue_size = 64


class _Handler(SimpleHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def __init__(self, *arguments: Any, directory: str, delay: float) -> None:
        self.delay = delay
        super().__init__(*arguments, directory=directory)

    def do_HEAD(self) -> None:
        """Break the connection for one version, and be overloaded for another."""
        Event().wait(self.delay)
        if "1.38.2/" in self.path:
            self.send_error(503)
        elif "1.34.13" in self.path:
            self.close_connection = True
        else:
            super().do_HEAD()

    def log_message(self, *_: Any) -> None:
        """Print nothing."""


@contextmanager
def served(folder: Path, scratch: Path, delay: float = 0) -> Iterator[tuple[str, Path]]:
    """Serve the folder over HTTPS on this machine. Returns the address and the CA. A HEAD request takes `delay` s."""
    key, certificate = scratch / "key.pem", scratch / "ca.pem"
    subject = ("-subj", "/CN=mirror", "-addext", "subjectAltName=IP:127.0.0.1")
    new = (
        "openssl",
        "req",
        "-x509",
        "-newkey",
        "rsa:2048",
        "-nodes",
        "-days",
        "1",
        "-keyout",
        key,
        "-out",
        certificate,
    )
    subprocess.run([*new, *subject], check=True, capture_output=True, timeout=30)
    server = _Server(("127.0.0.1", 0), partial(_Handler, directory=str(folder), delay=delay))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    thread = Thread(target=server.serve_forever)
    thread.start()
    try:
        yield f"https://127.0.0.1:{server.server_port}", certificate
    finally:
        server.shutdown()
        thread.join()
        server.server_close()
