"""The facts of one probe share results, and leave nothing on the node."""

import base64
from shlex import quote

import pytest

from kubectl_upgrade import node
from tests.support.node.machine import NODE, Machine

LEFTOVERS = "find /run -maxdepth 1 -name 'upgrade-cp-probe.*'"
# prints how often it has run, and exits with the fact's argument
COUNTING = node.inline_libraries("include probe-cache\ncached calls sh -c 'echo >>/calls; wc -l </calls; exit $0' $1")


def write_probe(machine: Machine, *codes: int) -> None:
    facts = "".join(f"fact counting {quote(COUNTING)} {code}\n" for code in codes)
    machine.write("/probe", node.inline_libraries((NODE / "probe.sh").read_text()) + facts)


def results(machine: Machine) -> list[tuple[int, ...]]:
    """The output and exit code of each fact."""
    lines = (line for line in machine.must("sh /probe").splitlines() if line.startswith("upgrade-cp: "))
    return [tuple(map(int, base64.b64decode(line.split()[-1]).split())) for line in lines]


def test_only_a_success_is_reused_and_only_within_one_probe(bare: Machine) -> None:
    write_probe(bare, 7, 0, 0)
    assert results(bare) == [(1, 7), (2, 0), (2, 0)]
    assert results(bare) == [(3, 7), (4, 0), (4, 0)]
    assert not bare.must(LEFTOVERS)


@pytest.mark.parametrize("options", ["ro", "size=4k"])
def test_facts_work_if_run_is_read_only_or_full(bare: Machine, options: str) -> None:
    bare.must(f"mount -t tmpfs -o {options} tmpfs /run")
    bare.run("echo >/run/filler")
    write_probe(bare, 0, 0)
    assert results(bare) == [(1, 0), (2, 0)]


def test_the_cache_is_removed_if_the_client_disconnects(bare: Machine) -> None:
    write_probe(bare, *[0] * 20)
    bare.must("sh /probe | head -n 2")
    assert not bare.must(LEFTOVERS)


def output_of(machine: Machine, script: str) -> str:
    machine.write("/probe", node.inline_libraries((NODE / "probe.sh").read_text()) + f"fact odd {quote(script)}\n")
    (line,) = (
        line for line in machine.must("sh /probe 2>/dev/null").splitlines() if line.startswith("upgrade-cp: odd ")
    )
    return base64.b64decode(line.split()[-1]).decode()


def test_the_exit_code_comes_last_although_a_process_of_the_fact_prints_later(bare: Machine) -> None:
    assert output_of(bare, "(sleep 0.3; echo late) & echo early; exit 3").split() == ["early", "late", "3"]


def test_a_fact_whose_shell_is_killed_has_failed(bare: Machine) -> None:
    grandparent = "$(cut -d ' ' -f 4 /proc/$PPID/stat)"
    assert output_of(bare, f"kill -KILL {grandparent}").split()[-1] == "137"
