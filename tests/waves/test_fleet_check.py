"""`check` for several contexts: a real process and kubeconfig, simulated clusters."""

import json
from dataclasses import replace
from datetime import UTC, date, datetime

import pytest
from typer.testing import CliRunner

from kubectl_upgrade.cli.app import app
from kubectl_upgrade.facts.gather import gather
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.review.fleet.check import check_from_facts, support_of
from kubectl_upgrade.rules import known_minors
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from tests.support.operator import Operator


@pytest.mark.slow
def test_each_cluster_gets_a_row_whatever_is_wrong_with_it(fleet):
    fleet.add_cluster("eu-10", sample(1, 1)).model.epoch = datetime(2026, 11, 1, tzinfo=UTC)
    blocked, dark, no_ssh = (fleet.add_cluster(name, sample(1, 1)).model for name in ("eu-2", "eu-3", "eu-4"))
    fleet.add_cluster("new", sample(1, 0, f"v{known_minors()[-1]}.0"))
    blocked.nodes["w1"].cgroup = "v1"
    dark.api_cut_until = float("inf")
    no_ssh.nodes["cp1"].cut_until = float("inf")

    done = fleet.run("check", "--all-contexts", "-o", "json")
    clusters = {one["context"]: one for one in json.loads(done.stdout)["clusters"]}
    assert done.returncode == 4, done.stderr
    assert [(context, one["state"], one["from"] is not None) for context, one in clusters.items()] == [
        ("eu-2", "blocked", True),
        ("eu-3", "unreachable", False),
        ("eu-4", "blocked", True),
        ("eu-10", "ready", True),
        ("new", "ready", True),
    ]
    assert [one["check"] for one in clusters["eu-2"]["checks"] if one["result"] == "blocker"] == ["cgroup-v1"]
    assert (clusters["eu-4"]["unread"], clusters["eu-4"]["certificate"]) == (["cp1"], None)
    healthy = clusters["eu-10"]
    assert (healthy["from"], healthy["to"], healthy["backup"]) == ("v1.34.4", "v1.35.4", None)
    assert (healthy["endOfSupport"]["date"], healthy["certificate"]["node"]) == ("2026-10-27", "cp1")
    assert "check --context NAME" in done.stderr

    done = fleet.run("check", "--contexts", "eu-10,eu-3", "--contexts", "eu-10")
    _, unreachable, ready, _ = (line.split() for line in done.stdout.splitlines())
    assert done.returncode == 6
    assert (unreachable[:2], unreachable[7]) == (["eu-3", "-"], "unreachable")
    assert ready[:4] + ready[-3:] == ["eu-10", "v1.34.4", "2026-10-27", "(ended)", "none", "v1.35.4", "ready"]
    assert "containerd" in ready
    assert all(site.model.trace == [] for site in fleet.sites.values())


@pytest.mark.slow
def test_a_cluster_that_is_too_old_is_not_reported_as_up_to_date(fleet):
    model = fleet.add_cluster("old", sample(1, 0, "v1.28.15")).model
    model.configuration.version = Version.parse("v1.27.16")
    model.publish_configuration()
    done = fleet.run("check", "--all-contexts", "-o", "json")
    (row,) = json.loads(done.stdout)["clusters"]
    assert (done.returncode, row["state"]) == (4, "blocked")
    assert "too old" in row["message"]


@pytest.mark.repeated
@pytest.mark.parametrize(
    "flags",
    [["--contexts=a,typo"], ["--contexts="], ["--contexts=a", "--all-contexts"], ["--all-contexts", "--token=secret"]],
)
def test_wrong_flags_contact_no_cluster(flags, tmp_path):
    (tmp_path / "config").write_text(json.dumps({"contexts": [{"name": "a", "context": {"cluster": "a"}}]}))
    done = CliRunner().invoke(app, ["check", "--kubeconfig", str(tmp_path / "config"), *flags])
    assert (done.exception.exit_code, done.stdout) == (2, "")


def test_a_context_without_a_cluster_is_a_row_too(tmp_path):
    (tmp_path / "config").write_text(json.dumps({"contexts": [{"name": "a\x1b[2J", "context": {"cluster": "a"}}]}))
    done = CliRunner().invoke(app, ["check", "--kubeconfig", str(tmp_path / "config"), "--all-contexts"], color=True)
    assert (done.exception.exit_code, done.stdout.splitlines()[1].split()[7]) == (6, "invalid")
    assert "\x1b" not in done.stdout


@pytest.mark.parametrize(
    ("version", "today", "expected"),
    [
        ("v1.34.4", date(2026, 10, 27), ("2026-10-27", False, True)),
        ("v1.34.4", date(2026, 10, 28), ("2026-10-27", True, True)),
        ("v1.27.0", date(2026, 10, 28), ("2025-02-28", True, False)),
        ("v1.99.0", date(2026, 10, 28), None),
    ],
)
def test_the_end_of_support(version, today, expected):
    found = support_of(Version.parse(version), today)
    assert (found and (found.date, found.ended, found.exact)) == expected


async def _facts(model):
    return await gather(simulated_world(model), on_demand=("backups",))


async def test_the_oldest_kubelet_decides_about_support():
    facts = await _facts(sample(1, 1, "v1.35.4"))
    first, worker = facts.nodes
    facts = replace(facts, nodes=(first, replace(worker, kubelet=Version.parse("v1.33.4"))))
    found = check_from_facts(facts, datetime(2027, 1, 1, tzinfo=UTC))
    assert (str(found.version), found.support.date, found.support.ended) == ("v1.35.4", "2026-06-28", True)


@pytest.mark.parametrize(
    ("name", "days", "counts"), [("apiserver", 5, True), ("kubelet", 5, False), ("kubelet", -5, True)]
)
async def test_the_earliest_expiry_skips_a_certificate_that_is_rotated(name, days, counts):
    facts = await _facts(sample(3, 0))
    read = facts.hosts["cp2"].certificates
    early = replace(read.certificates[0], name=name, ends=read.now + days * 86_400)
    host = replace(facts.hosts["cp2"], certificates=replace(read, certificates=(*read.certificates, early)))
    found = check_from_facts(replace(facts, hosts={**facts.hosts, "cp2": host}), datetime.now(UTC)).certificate
    assert (found.at.timestamp() == early.ends, found.expired) == (counts, days < 0)


@pytest.mark.slow
async def test_an_upgrade_leaves_the_newest_backup():
    operator = Operator(sample(1, 0))
    clock = simulated_world(operator.model).clock
    before = clock.now().replace(microsecond=0)
    await operator.apply(await operator.plan())
    assert before <= check_from_facts(await _facts(operator.model), clock.now()).backup <= clock.now()
