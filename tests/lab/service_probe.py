"""Sends requests to Services from a node, through the rules of its kube-proxy, and records failures and outages.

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
from typing import NamedTuple
from urllib.parse import urlsplit

EVERY = 0.25
TIMEOUT = 5
# Linux repeats a lost SYN after a second, so a request can succeed although nothing answered when it was sent.
SLOW = 1


class Request(NamedTuple):
    """One request. `began` is in seconds since the probe's start, and `clock` is the time of day."""

    began: float
    clock: str
    seconds: float
    error: str


class Outage(NamedTuple):
    """A period in which every request failed or was slow."""

    clock: str
    seconds: float


@dataclass
class Requests:
    """The requests to one Service, in the order in which they began."""

    each: list[Request] = field(default_factory=list)

    @property
    def sent(self) -> int:
        return len(self.each)

    @property
    def failures(self) -> list[str]:
        """The time and the error of each request that failed."""
        return [f"{request.clock} {request.error}" for request in self.each if request.error]

    @property
    def outages(self) -> list[Outage]:
        """An outage lasts until the next good request begins, however few requests a busy machine sent meanwhile."""
        outages, first = [], None
        for request in self.each:
            if request.error or request.seconds >= SLOW:
                first = first or request
            elif first:
                outages.append(Outage(first.clock, request.began - first.began))
                first = None
        if first:
            outages.append(Outage(first.clock, self.each[-1].began + EVERY - first.began))
        return outages


@contextmanager
def probing(namespace: str, addresses: Mapping[str, str]) -> Iterator[dict[str, Requests]]:
    """Probe these addresses, by Service, at port 80 or as IP:PORT. The results are filled in when the context ends."""
    results = {name: Requests() for name in addresses}
    argv = ["nsenter", f"--net={namespace}", sys.executable, "-I", __file__, json.dumps(dict(addresses))]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
        try:
            yield results
        finally:
            for name, requests in json.loads(client.communicate()[0]).items():
                results[name].each = sorted(Request(*fields) for fields in requests)


def _request(address: str, start: float) -> Request:
    began, clock = time.monotonic(), time.strftime("%H:%M:%S")
    error = _get(address)
    return Request(began - start, clock, time.monotonic() - began, error)


def _get(address: str) -> str:
    url = urlsplit(f"//{address}")
    try:
        with socket.create_connection((url.hostname, url.port or 80), TIMEOUT) as connection:
            connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
            status = connection.makefile("rb").readline()
    except OSError as error:
        return str(error)
    return "" if b" 200 " in status else repr(status)


def _client(addresses: Mapping[str, str]) -> None:
    """Send requests until stdin is closed. Each has its own thread, so that a slow one does not hide others."""
    start, closed = time.monotonic(), threading.Event()
    threading.Thread(target=lambda: (sys.stdin.read(), closed.set())).start()
    requests = {name: [] for name in addresses}
    # both the connection and the response can time out
    with ThreadPoolExecutor(max_workers=len(addresses) * round(2 * TIMEOUT / EVERY)) as pool:
        while not closed.wait(EVERY):
            for name, address in addresses.items():
                requests[name].append(pool.submit(_request, address, start))
    json.dump({name: [request.result() for request in sent] for name, sent in requests.items()}, sys.stdout)


if __name__ == "__main__":
    _client(json.loads(sys.argv[1]))
