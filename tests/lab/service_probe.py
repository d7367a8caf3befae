"""Sends requests to Services from a node, through the rules of its kube-proxy, and records those that fail.

The client is this file, run as a script in the node's network namespace.
"""

import json
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass, field

EVERY = 0.25
TIMEOUT = 5


@dataclass
class Requests:
    """The requests to one Service."""

    sent: int = 0
    failures: list[str] = field(default_factory=list)
    """the time and the error of each"""


@contextmanager
def probing(namespace: str, addresses: Mapping[str, str]) -> Iterator[dict[str, Requests]]:
    """Probe these addresses, by Service, at port 80 or as IP:PORT. The results are filled in when the context ends."""
    results = {name: Requests() for name in addresses}
    argv = ["nsenter", f"--net={namespace}", sys.executable, "-I", __file__, json.dumps(dict(addresses))]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
        try:
            yield results
        finally:
            for name, error in json.loads(client.communicate()[0]):
                results[name].sent += 1
                results[name].failures += [error] if error else []


def _request(name: str, address: str) -> tuple[str, str]:
    begun = time.strftime("%H:%M:%S")
    host, _, port = address.partition(":")
    try:
        with socket.create_connection((host, int(port or 80)), TIMEOUT) as connection:
            connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
            status = connection.makefile("rb").readline()
    except OSError as error:
        return name, f"{begun} {error}"
    return name, "" if b" 200 " in status else f"{begun} {status!r}"


def _client(addresses: Mapping[str, str]) -> None:
    """Send requests until stdin is closed. Each has its own thread, so that a slow one does not hide others."""
    closed = threading.Event()
    threading.Thread(target=lambda: (sys.stdin.read(), closed.set())).start()
    requests = []
    with ThreadPoolExecutor(max_workers=64) as pool:
        while not closed.wait(EVERY):
            requests += [pool.submit(_request, name, address) for name, address in addresses.items()]
    json.dump([request.result() for request in requests], sys.stdout)


if __name__ == "__main__":
    _client(json.loads(sys.argv[1]))
