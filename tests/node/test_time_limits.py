"""Time limits on a node follow its measured slowness."""

import re
import subprocess
from base64 import b64decode
from shlex import quote

import pytest

from kubectl_upgrade import node
from tests.support.node.machine import NODE
from tests.support.node.slowness import slow_clock

LIBRARY = (NODE / "lib/base/time-limits.sh").read_text()


def run(script, shell="dash"):
    return subprocess.run([shell], input=script, check=True, capture_output=True, text=True, timeout=120).stdout


@pytest.mark.repeated
@pytest.mark.parametrize("shell", ["dash", "bash"])
@pytest.mark.parametrize(("ended", "slowness"), [("99.98", 1), ("100.01", 1), ("100.09", 3), ("160.00", 10)])
def test_the_slowness_follows_from_the_duration_of_the_loop(shell, ended, slowness):
    uptime = f'cut() {{ if [ "$rounds" = 0 ]; then echo {ended}; else echo 99.98; fi; }}'
    assert run(f"{LIBRARY}{uptime}; measure_slowness; printenv SLOWNESS", shell) == f"{slowness}\n"


@pytest.mark.repeated
@pytest.mark.parametrize(
    ("wait", "slowness", "seconds"),
    [
        ("retry_for", "1", 20),
        ("retry_for", "4", 80),
        ("retry_for", "clock > 10 ? 5 : 1", 60),
        ("retry_for", "clock > 25 ? 1 : 5", 40),
        ("retry_for_exactly", "4", 20),
    ],
    ids=["ordinary", "slow", "becomes slow", "recovers", "a timeout from the plan"],
)
def test_a_wait_is_extended_only_while_the_node_is_slow(wait, slowness, seconds):
    assert run(f"{LIBRARY}{slow_clock(slowness)}; {wait} 20 1 false || echo $clock") == f"{seconds}\n"


def probed(script, before):
    """What probe.sh reports as the slowness, and as the output of a fact with this script."""
    probe = node.inline_libraries((NODE / "probe.sh").read_text())
    reported, result = run(f"{probe}{before}; fact example {quote(script)}").splitlines()
    return reported, b64decode(result.split()[2]).decode()


@pytest.mark.parametrize(("comment", "seconds"), [("", 90), ("# Time limit: 300 s.\n", 900)])
def test_a_fact_gets_the_slowness_and_a_longer_limit(comment, seconds):
    reported, output = probed(f"{comment}echo $SLOWNESS; tr '\\0' ' ' </proc/$PPID/cmdline", slow_clock("3"))
    assert reported == "upgrade-cp-slowness 3"
    assert output.startswith(f"3\ntimeout -k 15 {seconds} ")


@pytest.mark.slow
def test_a_fact_that_hangs_is_stopped_and_named():
    _, output = probed("# Time limit: 1 s.\nexec sleep 100", slow_clock("1"))
    assert re.fullmatch(r".* example .* 1 s\n\n124", output)


def test_every_fact_that_uses_the_slowness_includes_its_library():
    scripts = {file.stem: node.fact(file.stem) for file in (NODE / "facts").iterdir()}
    assert [name for name, text in scripts.items() if "SLOWNESS" in text and "measure_slowness() {" not in text] == []
