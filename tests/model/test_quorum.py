"""An etcd member without proof of its health counts as unhealthy."""

from dataclasses import replace
from typing import Any

import pytest

from kubectl_upgrade.decisions.quorum import etcd_problem, external_etcd_problem, survives_one_stop
from kubectl_upgrade.model.cluster.etcd import Etcd, EtcdEndpoint, EtcdMember
from kubectl_upgrade.model.facts import HostFacts
from kubectl_upgrade.model.unknown import Maybe, Unknown
from tests.support import golden
from tests.support.sample_facts import sample_facts


def _hosts() -> dict[str, Maybe[HostFacts]]:
    facts = sample_facts(workers=0)
    return dict(facts.hosts)


def _with_etcd(hosts: dict[str, Maybe[HostFacts]], name: str, **changes: Any) -> dict[str, Maybe[HostFacts]]:
    host = hosts[name]
    assert isinstance(host, HostFacts)
    assert isinstance(host.etcd, Etcd)
    return {**hosts, name: replace(host, etcd=replace(host.etcd, **changes))}


def test_three_healthy_members_have_no_problem() -> None:
    assert etcd_problem(_hosts(), 3) is None


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"errors": ("NOSPACE",)}, "cp2: etcd reports NOSPACE"),
        ({"alarms": ("NOSPACE",)}, "alarm"),
        ({"learner": True}, "does not vote"),
        ({"leader": "0"}, "has no leader"),
        ({"leader": "2"}, "different leaders: 1, 2"),
        ({"member": "1"}, "answered"),
        ({"raft_applied_index": -6000}, "6100"),
        ({"members": ()}, "lists"),
        (
            {
                "members": (
                    EtcdMember(id="1", name="cp1", started=True, learner=False),
                    EtcdMember(id="2", name="", started=False, learner=False),
                    EtcdMember(id="3", name="cp3", started=True, learner=True),
                )
            },
            "cp3",
        ),
    ],
)
def test_an_unhealthy_member_is_reported(changes: dict[str, Any], message: str) -> None:
    golden.check(etcd_problem(_with_etcd(_hosts(), "cp2", **changes), 3) or "", message)


def test_a_silent_member_counts_as_unhealthy() -> None:
    hosts = {**_hosts(), "cp3": Unknown("timed out")}
    golden.check(etcd_problem(hosts, 3), "cp3")


@pytest.mark.parametrize(("voting", "survives"), [(1, False), (2, False), (3, True), (4, True), (5, True)])
def test_three_members_are_needed_to_survive_the_loss_of_one(voting: int, survives: bool) -> None:  # noqa: FBT001 - a table's column
    assert survives_one_stop(voting, voting) is survives


def _outside(*answers: str) -> HostFacts:
    ends = (
        EtcdEndpoint(url=f"https://e{n}", healthy=answer == "true", version="3.6.5", said=answer)
        for n, answer in enumerate(answers)
    )
    return HostFacts(external_etcd=tuple(ends))


def test_an_external_etcd_has_to_be_healthy_for_every_api_server() -> None:
    whole, broken = _outside("true", "true"), _outside("true", "refused")
    assert external_etcd_problem({"cp1": whole, "cp2": whole}) is None
    golden.check(external_etcd_problem({"cp1": whole, "cp2": broken}), "cp2", "https://e1")
    unknown: dict[str, Maybe[HostFacts]] = {"cp1": Unknown("no answer")}
    golden.check(external_etcd_problem(unknown), "cp1")
    assert "not asked" in (external_etcd_problem({"cp1": HostFacts()}) or "")
