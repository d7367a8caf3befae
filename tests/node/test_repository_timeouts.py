"""A slow node gets its answer, and a repository that does not respond is asked only once."""

import socket

from kubectl_upgrade import node as scripts
from kubectl_upgrade.facts.hosts.packages import offers
from kubectl_upgrade.model.host.packages import Offers
from kubectl_upgrade.world import FactOutput
from tests.node.rpm_roots import REPO_FILES
from tests.support.node.machine import Machine
from tests.support.node.rpm import Node, node, rpm_overlays

__all__ = ["node", "rpm_overlays"]  # fixtures


def ask_impatiently(machine: Machine, line: str) -> Offers:
    """The fact `offers`, with a timeout of one second."""
    script = scripts.fact("offers")
    assert "idle_seconds=20" in script
    machine.write("/fact", script.replace("idle_seconds=20", "idle_seconds=1"))
    found = offers(FactOutput(0, machine.must(f"sh /fact {line}")))
    assert isinstance(found, Offers)
    return found


def assert_only_one_minor_is_requested(machine: Machine, source: str) -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        machine.must(f"sed -i 's#file:/*repo#http://127.0.0.1:{server.getsockname()[1]}#' {source}")
        found = ask_impatiently(machine, "v1.37")
        server.settimeout(0)
        requests = b""
        while True:
            try:
                connection, _ = server.accept()
            except BlockingIOError:
                break
            with connection:
                requests += connection.recv(4096)
    assert (list(found.silent), found.refused) == (["v1.35", "v1.36", "v1.37"], {})
    assert sum(line.encode() in requests for line in found.silent) <= 1, requests
    assert "upgrade-cp" not in machine.must("ls -A /run")


def test_apt_gives_up_on_an_unresponsive_repository(machine: Machine) -> None:
    assert_only_one_minor_is_requested(machine, "/etc/apt/sources.list.d/kubernetes.list")


def test_dnf_and_zypper_give_up_on_an_unresponsive_repository(node: Node) -> None:
    assert_only_one_minor_is_requested(node, REPO_FILES[node.family])


def test_a_package_manager_may_take_longer_than_the_timeout(machine: Machine) -> None:
    machine.program("apt-get", '#!/bin/sh\ncase $* in *" update") sleep 2 ;; esac\nexec /usr/bin/apt-get "$@"\n')
    assert ask_impatiently(machine, "v1.35").served == ("v1.35",)
