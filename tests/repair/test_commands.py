"""Repair plans as files, and the commands that need no cluster."""

import json
from pathlib import Path
from typing import get_args

import pytest
from typer.testing import CliRunner

from kubectl_upgrade.cli.app import app
from kubectl_upgrade.model.errors import PlanError, UsageError
from kubectl_upgrade.repair.diagnosis.findings import Check
from kubectl_upgrade.repair.plans.plan_file import load_any, write_repair
from kubectl_upgrade.repair.plans.steps import STEPS
from kubectl_upgrade.review.repair_review import repair_review
from tests.repair.model import BACKUP, START, Cluster
from tests.repair.world import WAIVERS, Site
from tests.support import golden

ROOT = Path(__file__).parents[2]
EXAMPLE = ROOT / "plans/repair/lost-quorum.yaml"


def run(*words):
    done = CliRunner().invoke(app, [*map(str, words)], catch_exceptions=False)
    assert done.exit_code == 0, done.output
    return done.stdout


async def test_the_example_is_current():
    site = Site(Cluster().change("cp1", damage="header").change("cp3", up=False))
    golden.check_file(EXAMPLE, write_repair(await site.plan(excluded={"cp3"}, waivers=WAIVERS)))


async def test_the_review_states_the_age_and_the_loss():
    review = repair_review(await Site(Cluster(1)).plan(restore=BACKUP, trial=False), START)
    golden.check("\n".join(map(str, review.warnings)), BACKUP, "1 d ago", "[objects-lost]", "[removed/try-restore]")


def test_show_and_validate():
    digest = json.loads(run("show", EXAMPLE, "-o", "json"))["digest"]
    assert digest in run("show", EXAMPLE, "-o", "markdown")
    assert "actions/join-etcd.sh" in run("show", EXAMPLE, "--text")
    assert "copy-etcd-data" not in run("show", EXAMPLE, "--node", "cp1")
    assert digest in run("validate", EXAMPLE, "--strict", "--allow", "objects-lost", "--allow", "waiver")
    with pytest.raises(PlanError):
        run("validate", EXAMPLE, "--strict")
    with golden.raises(PlanError, "stdin"):
        CliRunner().invoke(app, ["rehearse", "-"], input=EXAMPLE.read_text(), catch_exceptions=False)


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("stage: stop, targets: [cp1, cp2]", "stage: stop, targets: [cp2]"),
        ("[try-restore]", "[]"),
        ("[join-etcd]", "[reboot-node]"),
        ("waivers:\n-", "#"),
        ("gone: [cp3]", "gone: [cp1]"),
        ("source: members", "source: /tmp/x;reboot"),
        ("address: 192.0.2.11", "address: 192.0.2.12"),
        ("node: cp2, revision", "node: w1, revision"),
        ("address: 192.0.2.11", "address: 127.0.0.1"),
    ],
    ids=range(9),
)
def test_unsafe_edits_are_refused(old, new):
    assert old in EXAMPLE.read_text()
    with golden.raises(PlanError, "p.yaml"):
        load_any(EXAMPLE.read_text().replace(old, new).encode(), "p.yaml")


@pytest.mark.parametrize(
    "words",
    [
        "--restore /root/etcd.db",
        "--repair --to v1.37.3",
        "--repair --restore etcd.db",
        "--repair --restore=",
        "--repair --host root@cp1",
        "--repair --waive cgroup-v1=later",
    ],
)
def test_wrong_flags(words):
    with golden.raises(UsageError):
        run("plan", *words.split())


@pytest.mark.slow
def test_every_step_and_check_is_described():
    assert all(STEPS[step].title in run("explain", step) for step in STEPS if step != "backup-etcd")
    page = (ROOT / "docs/guides/recovery.md").read_text()
    assert [check for check in get_args(Check) if f"`{check}`" not in page] == []
