"""Processes of pods or users that pretend to be programs of the node."""

import subprocess

import pytest

from kubectl_upgrade.model.cluster.etcd import Etcd
from kubectl_upgrade.model.unknown import Unknown
from tests.support.node.etcd_member import URL, etcd, running
from tests.support.node.machine import Machine

__all__ = ["etcd"]  # the fixture

# a pod has its own network and may run as root; a user has the node's network and another user id
ELSEWHERE = {"pod": ("unshare", "--net"), "user": ("setpriv", "--reuid=65534", "--clear-groups")}


@pytest.mark.parametrize("who", ELSEWHERE)
def test_a_process_that_pretends_to_be_etcd_is_ignored(etcd: Machine, who: str) -> None:
    """Otherwise the pod's own etcdctl would run on the node as root, with etcd's certificate."""
    program = etcd.command(*ELSEWHERE[who], "/opt/etcd", f"--advertise-client-urls={URL}")
    with subprocess.Popen(program, stdout=subprocess.PIPE) as impostor:
        assert impostor.stdout is not None
        assert impostor.stdout.readline() == b"up\n"
        alone = etcd.fact("etcd")
        with running(etcd, URL):
            beside = etcd.fact("etcd")
        impostor.kill()
    assert alone == Unknown(f"etcd is not running: no process advertises {URL}")
    assert isinstance(beside, Etcd)
