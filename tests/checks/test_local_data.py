"""The checks local-data and image-tags on facts alone. tests/cli and tests/engine have whole runs."""

from dataclasses import replace

from kubectl_upgrade.checks.base import Level
from kubectl_upgrade.model.cluster.local_volumes import Consent, LocalVolume
from kubectl_upgrade.model.cluster.nodes import MovingPod, TaggedImage
from tests.support.checks import findings_of
from tests.support.sample_facts import sample_facts


def with_pod(**fields):
    pod = MovingPod(namespace="shop", name="db-0", node="w1", managed=True, kind="StatefulSet", owner="db", **fields)
    return replace(sample_facts(), pods=(pod,))


def test_state_blocks_only_on_a_drained_node_and_only_without_consent():
    facts = with_pod(local_volumes=(LocalVolume("emptyDir", "data", holds_state=True),))
    (finding,) = findings_of(facts, "local-data")
    assert (finding.level, finding.waivable) == (Level.BLOCKER, False)
    assert not findings_of(facts, "local-data", "v1.34.9")
    assert not findings_of(facts, "local-data", left_out=frozenset({"w1"}))
    for name, level in (("shop", Level.WARN), ("shop/db", Level.WARN), ("shop/web", Level.BLOCKER)):
        assert [one.level for one in findings_of(facts, "local-data", consent=Consent(frozenset({name})))] == [level]


def test_a_tag_matters_only_if_the_pod_is_evicted():
    facts = with_pod(images=(TaggedImage("db", "postgres:latest", "sha256:0", always_pulled=True),))
    assert [finding.level for finding in findings_of(facts, "image-tags")] == [Level.WARN]
    assert not findings_of(facts, "image-tags", "v1.34.9")
