"""While kubeadm replaces a control plane, the old API server is told to end if it waits for its watches."""

import subprocess
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from tests.node.manifests import in_container, manifest
from tests.support.node.machine import CLOCK, KEEP, Machine
from tests.support.output import lines_with

MANIFEST = "/etc/kubernetes/manifests/kube-apiserver.yaml"
SS = """\
#!/bin/sh
[ ! -e /no-ss ] || exit 1
case $* in *:6443) ;; *) exit ;; esac
[ ! -e /two ] || echo 'LISTEN 0 4096 10.0.0.9:6443 *:* users:(("kube-apiserver",pid=1,fd=7))'
[ -e /port-closed ] || echo 'LISTEN 0 4096 *:6443 *:* users:(("kube-apiserver",pid='"$(cat /apiserver.pid)"',fd=7))'
"""
# an API server that closes its port at the first signal and ends at the second
APISERVER = """\
trap 'touch /port-closed; trap "echo told twice >/apiserver.said; exit 1" TERM' TERM
echo $$ >/apiserver.pid
while :; do sleep 0.1; done
"""
# gives up after what would be ten seconds
REPLACES = """\
#!/bin/sh
[ "$1" != version ] || exec echo v1.35.4
kill -TERM $(cat /apiserver.pid)
for _ in $(seq 100); do [ ! -d /proc/$(cat /apiserver.pid) ] && break; sleep 0.1; done
[ -d /proc/$(cat /apiserver.pid) ] && echo still there || echo it has gone
"""


@contextmanager
def serving(bare: Machine, *flags: str) -> Iterator[None]:
    """Run an API server with these flags while kubeadm replaces it."""
    for name, text in {"ss": SS, "kubeadm": REPLACES, **CLOCK}.items():
        bare.program(name, text)
    bare.write(MANIFEST, manifest("kube-apiserver", "--secure-port=6443"))
    process = subprocess.Popen(bare.command("sh", "-c", APISERVER, "kube-apiserver", *flags))
    bare.must("until [ -s /apiserver.pid ]; do sleep 0.1; done")
    try:
        yield
    finally:
        process.kill()
        process.communicate()


def test_an_api_server_that_waits_for_watches_gets_a_second_signal(bare: Machine) -> None:
    with serving(bare):
        done = bare.act("kubeadm-node", "none", "none", "apiserver-grace=5")
    assert done.code == 0, done.text
    assert lines_with(done.text, "closed its port", "5 s"), done.text
    assert "it has gone" in done.text
    assert bare.must("cat /apiserver.said") == "told twice\n"


# how the node is prepared, and what the action prints
LEFT_ALONE = {
    "not asked for": ("true", ""),
    "watches are given time": ("true", "it has --shutdown-watch-termination-grace-period"),
    "its pod is given time": (
        f"echo '  terminationGracePeriodSeconds: 120' >>{MANIFEST}",
        "its manifest sets terminationGracePeriodSeconds",
    ),
    "it listens somewhere else": (f"sed -i s/6443/7443/ {MANIFEST}", "cannot identify the process on port 7443"),
    "no port is named": (f"echo >{MANIFEST}", "its manifest has no --secure-port"),
    "its port cannot be seen": ("touch /no-ss", "cannot identify the process on port 6443"),
    "somebody else listens there as well": ("touch /two", "cannot identify the process on port 6443"),
}


@pytest.mark.before_release
@pytest.mark.parametrize("name", LEFT_ALONE)
def test_an_api_server_that_gets_no_second_signal(bare: Machine, name: str) -> None:
    before, message = LEFT_ALONE[name]
    flags = ("--shutdown-watch-termination-grace-period=20s",) if name == "watches are given time" else ()
    pins = () if name == "not asked for" else ("apiserver-grace=5",)
    with serving(bare, *flags):
        bare.must(before)
        done = bare.act("kubeadm-node", "none", "none", *pins)
    assert done.code == 0, done.text
    assert "still there" in done.text
    assert message in done.text
    assert not bare.file("/apiserver.said").exists()


@pytest.mark.parametrize("reason", ["it serves on", "its port moves", "ss fails in between"])
def test_an_api_server_with_an_open_port_gets_no_signal(bare: Machine, reason: str) -> None:
    """Kubeadm takes longer than the grace period and does not replace the API server."""
    moves = f"sed -i s/6443/7443/ {MANIFEST}" if reason == "its port moves" else "true"
    fails = "touch /no-ss" if reason == "ss fails in between" else "true"
    with serving(bare):
        bare.program("kubeadm", f"#!/bin/sh\nsleep 1; {moves}; {fails}; sleep 8\n")
        done = bare.act("kubeadm-node", "none", "none", "apiserver-grace=5")
    assert done.code == 0, done.text
    assert "second SIGTERM" not in done.text
    assert not bare.file("/port-closed").exists()


# With a shutdown delay, the port stays open after SIGTERM. A second one ends the process at once.
DELAYING = """\
#include <signal.h>
#include <stdio.h>
#include <unistd.h>
void on(int number) {}
int main(void) {
    signal(SIGTERM, on);
    FILE *pid = fopen("/apiserver.pid", "w");
    fprintf(pid, "%d", getpid());
    fclose(pid);
    pause();
    if (sleep(DELAY)) return 1;
    fclose(fopen("/port-closed", "w"));
    pause();
    return !fopen("/told-twice", "w");
}
"""


@pytest.mark.parametrize(
    ("flag", "delay", "grace", "told_twice"),
    [
        ("--profiling=false", 0, 30, True),
        ("--shutdown-delay-duration=4s", 4, 30, True),
        ("--shutdown-delay-duration=0m4s", 4, 1, False),
    ],
    ids=["no delay", "a delay", "a delay that is longer than the grace period"],
)
def test_one_restart_respects_the_shutdown_delay(
    bare: Machine, flag: str, delay: int, grace: int, *, told_twice: bool
) -> None:
    bare.program("ss", SS)
    bare.write("/delaying.c", DELAYING)
    bare.must(f"cc -DDELAY={delay} -o /usr/local/bin/kube-apiserver /delaying.c")
    words = ("kube-apiserver", "--secure-port=6443", flag)
    command = "".join(f"    - {word}\n" for word in words)
    container = f"  containers:\n  - command:\n{command}    name: kube-apiserver\n"
    bare.write(MANIFEST, f"spec:\n{container}  terminationGracePeriodSeconds: {grace}\n")
    process = bare.start(in_container(*words))
    bare.must("until [ -s /apiserver.pid ]; do sleep 0.1; done")
    libraries = f"UPGRADE_CP_KEEP={KEEP}; lib=/srv/lib; . $lib/action.sh; . $lib/one-restart.sh"
    bare.must(f"{libraries}; stop_all_except_etcd kube-apiserver")
    process.wait(timeout=10)
    assert bare.file("/port-closed").exists()
    assert bare.file("/told-twice").exists() == told_twice
