"""The check reports why a single control plane cannot hold connections."""

import pytest

from kubectl_upgrade.model.cluster.apiserver import ConnectionHold
from kubectl_upgrade.model.unknown import NOT_ASKED, Unknown
from tests.support.checks import levels_of, with_add_ons, with_host
from tests.support.sample_facts import sample_facts

TO = "v1.34.4"


@pytest.mark.parametrize(
    ("found", "levels"),
    [
        (NOT_ASKED, []),
        (ConnectionHold(""), []),
        (ConnectionHold("nft is not installed, and iptables is not installed"), [("info", "cp1")]),
        (Unknown("no answer"), [("info", "cp1")]),
    ],
)
def test_an_obstacle_is_reported_but_never_blocks(found, levels):
    assert levels_of(with_host(sample_facts(), "cp1", connection_hold=found), "connection-hold", TO) == levels


@pytest.mark.parametrize(
    ("mode", "found", "levels"),
    [
        ("ipvs", ConnectionHold(""), [("info", None)]),
        ("nftables", ConnectionHold(""), []),
        ("ipvs", ConnectionHold("etcd has no key"), [("info", "cp1")]),
        ("ipvs", NOT_ASKED, []),
    ],
)
def test_ipvs_is_reported_only_where_other_clients_are_held(mode, found, levels):
    facts = with_add_ons(with_host(sample_facts(), "cp1", connection_hold=found), kube_proxy_mode=mode)
    assert levels_of(facts, "connection-hold", TO) == levels
