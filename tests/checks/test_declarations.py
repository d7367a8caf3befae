"""What checks declare about themselves, and what is made of it: docs/reference/checks.md and `explain`."""

import inspect
from collections.abc import Iterator
from dataclasses import fields, replace
from functools import cache
from pathlib import Path

import pytest

from kubectl_upgrade import checks
from kubectl_upgrade.checks import CHECKS
from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level
from kubectl_upgrade.facts.gather import gather
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.rules import known_minors
from kubectl_upgrade.simulation import loop
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from tests.support import golden
from tests.support.checks import held_to_declaration
from tests.support.sample_facts import sample_facts
from tools.checks_page import PUBLISHED, page


def test_the_published_page_is_current() -> None:
    assert PUBLISHED.read_text() == page(), "run make docs"


def test_every_check_of_every_module_is_listed() -> None:
    modules = [module for _, module in inspect.getmembers(checks, inspect.ismodule)]
    found = {member.name for module in modules for member in vars(module).values() if isinstance(member, Check)}
    assert found == set(CHECKS)


@pytest.mark.repeated
@pytest.mark.parametrize("name", CHECKS)
def test_every_check_says_what_it_is_and_is_tested(name: str) -> None:
    check = CHECKS[name]
    assert check.what.endswith(".")
    assert check.why
    assert check.levels
    assert list(check.levels) == [level for level in reversed(Level) if level in check.levels]
    assert set(check.reads) <= {field.name for field in fields(Facts)}
    assert set(check.on_nodes) <= {field.name for field in fields(HostFacts)}
    assert any(f'"{name}"' in file.read_text() for file in Path(__file__).parent.glob("test_*.py"))


@cache
def _clusters() -> tuple[Facts, ...]:
    """A healthy cluster, the same with an external etcd, and one whose nodes did not answer."""
    facts = loop.run(gather(simulated_world(sample(workers=1))))
    external = replace(facts, kubeadm_config=replace(facts.kubeadm_config, etcd="external"))
    return facts, external, replace(facts, hosts={name: HostFacts() for name in facts.hosts})


@pytest.mark.repeated
@pytest.mark.parametrize("name", CHECKS)
def test_no_check_reads_more_than_it_declares(name: str) -> None:
    """conftest.py holds every test in this folder to that; this one tries all minors."""
    for facts in _clusters():
        for minor in known_minors():
            list(CHECKS[name].judge(facts, CheckContext(Version.parse(f"v{minor}.9"))))


def test_an_undeclared_fact_cannot_be_read() -> None:
    @Check(levels=(Level.INFO,), reads=("nodes",))
    def careless(facts: Facts, _: CheckContext) -> Iterator[Finding]:
        yield Finding(Level.INFO, f"{len(facts.nodes)} nodes of {facts.uid}")

    with golden.raises(AssertionError):
        list(held_to_declaration(careless)(sample_facts(), CheckContext(Version.parse("v1.35.4"))))
