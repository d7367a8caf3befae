"""Huge and endless files are refused by a process that has far less memory than they would need."""

import io
import json
import os
import resource
import subprocess
import sys
from pathlib import Path

import pytest

from kubectl_upgrade.documents.limits import TooLargeError, read_limited
from tests.cli.program import PROGRAM
from tests.world.api_server import closed_url, kubeconfig

MEMORY = 700 * 2**20
ENDLESS = "/dev/zero"

linux = pytest.mark.skipif(sys.platform != "linux", reason="only Linux enforces RLIMIT_AS")


def capped(home, *words, stdin=subprocess.DEVNULL):
    # glibc would reserve 64 MiB of address space for each thread
    environment = {"XDG_CONFIG_HOME": str(home), "XDG_STATE_HOME": str(home), "MALLOC_ARENA_MAX": "1"}
    return subprocess.run(
        [PROGRAM, *words],
        stdin=stdin,
        env=os.environ | environment,
        preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_AS, (MEMORY, MEMORY)),
        capture_output=True,
        text=True,
        check=False,
        timeout=300,
    )


def sparse(path):
    path.parent.mkdir(exist_ok=True)
    path.touch(mode=0o600)
    os.truncate(path, 3 * 2**30)
    return path


def assert_refused(done, exit_code, *names):
    assert done.returncode == exit_code, done.stderr
    assert all(str(name) in done.stderr for name in names), done.stderr


@pytest.mark.slow
@linux
def test_a_huge_plan_a_device_and_a_directory_with_a_huge_plan(tmp_path):
    plan = sparse(tmp_path / "prod" / "eu-1.upgrade.yaml")
    assert_refused(capped(tmp_path, "validate", plan), 3, plan, "4 MiB")
    assert_refused(capped(tmp_path, "show", plan.parent), 3, plan, "4 MiB")
    assert_refused(capped(tmp_path, "show", ENDLESS), 3, ENDLESS, "4 MiB")


@pytest.mark.slow
@linux
def test_an_endless_plan_from_stdin_and_from_a_fifo(tmp_path):
    with subprocess.Popen(["yes"], stdout=subprocess.PIPE) as writer:
        assert_refused(capped(tmp_path, "validate", "-", stdin=writer.stdout), 3, "stdin", "4 MiB")
    fifo = tmp_path / "p.yaml"
    os.mkfifo(fifo)
    with subprocess.Popen(["sh", "-c", 'exec yes >"$0"', fifo]) as writer:
        done = capped(tmp_path, "validate", fifo)
        writer.kill()
    assert_refused(done, 3, fifo, "4 MiB")


@pytest.mark.slow
@linux
def test_a_huge_settings_file(tmp_path):
    settings = sparse(tmp_path / "upgrade-cp" / "config.yaml")
    assert_refused(capped(tmp_path, "config"), 2, settings, "4 MiB")


@pytest.mark.slow
@linux
def test_an_endless_kubeconfig_and_one_with_millions_of_values(tmp_path):
    assert_refused(capped(tmp_path, "check", "--kubeconfig", ENDLESS), 6, ENDLESS, "32 MiB")
    dense = tmp_path / "dense"
    dense.write_text("clusters: [" + "a," * 10_000_000 + "]")
    assert_refused(capped(tmp_path, "check", "--kubeconfig", dense), 6, dense, "200000")


@pytest.mark.slow
@linux
@pytest.mark.parametrize("key", ["tokenFile", "client-certificate", "certificate-authority", "kuberc"])
def test_an_endless_file_that_belongs_to_a_kubeconfig(key, tmp_path):
    plugin = {"apiVersion": "client.authentication.k8s.io/v1", "command": "true", "interactiveMode": "Never"}
    user = {"certificate-authority": {"token": "t"}, "kuberc": {"exec": plugin}}.get(key, {key: ENDLESS})
    path = Path(kubeconfig(tmp_path, closed_url(), user))
    if key == "certificate-authority":
        content = json.loads(path.read_text())
        content["clusters"][0]["cluster"][key] = ENDLESS
        path.write_text(json.dumps(content))
    assert_refused(capped(tmp_path, "check", "--kubeconfig", path, "--kuberc", ENDLESS), 6, ENDLESS, "4 MiB")


def test_the_limit_is_exact_and_nothing_beyond_it_is_read():
    assert read_limited(io.BytesIO(b"abc"), 3) == b"abc"
    stream = io.BytesIO(b"abcdef")
    with pytest.raises(TooLargeError):
        read_limited(stream, 3)
    assert stream.read() == b"ef"
