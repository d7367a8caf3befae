"""The first screen of `show DIR`, and the pull request comment of the documented workflow."""

import json
import re

import pytest
from typer.testing import CliRunner

from kubectl_upgrade.cli.app import app
from tests.support.plan_edits import EDITS, without_stage
from tests.support.review_workflow import Repository
from tests.support.site_plans import renamed

GITHUB_LIMIT = 65_536


def show(*words):
    done = CliRunner().invoke(app, ["show", *map(str, words)])
    assert done.exit_code == 0, done.exception
    return done.stdout


def without_backup(text):
    return re.sub(*without_stage("backup"), text)


@pytest.fixture(scope="module")
def twelve(tmp_path_factory):
    """eu-3 and eu-10 are in different groups, and neither has a backup."""
    directory = tmp_path_factory.mktemp("prod")
    for site in range(1, 13):
        text = renamed("three-control-planes" if site < 9 else "two-steps", site)
        (directory / f"eu-{site}.upgrade.yaml").write_text(without_backup(text) if site in {3, 10} else text)
    return directory


@pytest.mark.repeated
@pytest.mark.parametrize("form", ["text", "markdown"])
def test_the_first_screen_has_each_warning_once_with_its_clusters(twelve, form):
    screen = show(twelve, "-o", form).rpartition("Group 1: ")[0]
    assert len(screen.splitlines()) <= 24
    assert screen.count("no-backup") == 1
    assert "eu-3, eu-10" in screen
    assert "etcd-minimum (warn) in all 12 clusters" in screen


def test_json_has_the_contexts_of_each_warning(twelve):
    (warning,) = json.loads(show(twelve, "-o", "json"))["warnings"]
    assert (warning["name"], warning["contexts"]) == ("no-backup", ["eu-3", "eu-10"])


@pytest.mark.repeated
@pytest.mark.parametrize("limit", [100, 900, 3000, 12_000])
def test_a_shortened_review_keeps_its_beginning_and_closes_every_block(twelve, limit):
    text = show(twelve, "-o", "markdown", "--max-bytes", limit)
    assert len(text.encode()) <= limit
    assert "shortened" in text
    assert ("no-backup" in text) is (limit > 100)
    assert text.count("<details>") == text.count("</details>")
    assert text.count("```") % 2 == 0


def test_a_plan_that_apply_refuses_gets_no_command_to_run_it(tmp_path):
    (tmp_path / "a.yaml").write_text(EDITS["expired waiver"].text())
    for path in (tmp_path, tmp_path / "a.yaml"):
        assert "--digest" not in show(path, "-o", "markdown")


@pytest.mark.slow
def test_the_workflow_reviews_changed_plans_and_fails_for_a_warning(tmp_path):
    repository, plan = Repository(tmp_path), renamed("three-control-planes", 1)
    repository.commit({"prod/a.upgrade.yaml": plan})
    faster = plan.replace("maxUnavailable: 10%", "maxUnavailable: 50%")
    repository.commit({"prod/a.upgrade.yaml": faster, "two words/b.upgrade.yaml": plan})
    comment = repository.comment()
    assert comment.count("### Upgrade of ") == 2
    assert "\n    v1.37/workers (site1-w1, site1-w2, site1-w3): maxUnavailable: 10% -> 50%\n" in comment
    assert repository.step("Validate") == 0

    repository.commit({"prod/a.upgrade.yaml": without_backup(plan)})
    assert "no-backup" in repository.comment()
    assert repository.step("Validate") != 0

    repository.commit({"prod/a.upgrade.yaml": ""})
    assert (repository.comment(), repository.step("Validate")) == ("", 0)


@pytest.mark.slow
def test_the_comment_for_100_different_plans_fits_on_github(tmp_path):
    """Every plan is a group of its own, and the changes to three of them alone are longer than their share."""
    repository, plans = Repository(tmp_path, REVIEW="directories"), {}
    for site in range(1, 101):
        text = renamed("three-control-planes", site).replace(
            "do: drain-node", f"do: drain-node, with: {{timeoutSeconds: {900 + site}}}"
        )
        plans[f"{'staging' if site <= 10 else 'prod'}/cluster-{site}.upgrade.yaml"] = text
    repository.commit({f"prod/cluster-{site}.upgrade.yaml": renamed("two-minors", site) for site in (11, 12, 13)})
    plans["prod/cluster-100.upgrade.yaml"] = without_backup(plans["prod/cluster-100.upgrade.yaml"])
    repository.commit(plans)
    comment = repository.comment()
    assert len(comment.encode()) <= GITHUB_LIMIT
    assert re.search(r"no-backup.* In cluster-100\.", comment)
    assert all(f"| cluster-{site} |" in comment for site in range(1, 101))
    assert comment.count("--digest sha256:") == 2
    assert comment.endswith("... (shortened)\n")
