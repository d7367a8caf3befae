"""Every piece of advice of a blocked rollback can be followed."""

import json
import re
from datetime import UTC, datetime, timedelta

import pytest

from kubectl_upgrade.simulation.sample import sample
from tests.support import golden
from tests.support.commands import kubelets, run
from tests.support.following.commands import commands_in
from tests.support.simulated_program import connected_to

FROM = "v1.36.3"


@pytest.mark.slow
def test_the_plan_can_be_reviewed_but_not_applied_and_a_waiver_unblocks_it(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with connected_to(sample(1, 1, FROM, pods_per_worker=1), monkeypatch) as model:
        run("plan", "--to", "v1.37.3", "--no-availability-probe", "-o", "p.yaml")
        run("apply", "p.yaml", "--yes")
        model.nodes["cp1"].static_pods["kube-scheduler"].by_hand.append("--v=4")
        blocked = run("rollback", "-o", "rb.yaml", code=4).stderr
        advised = {command.words[0]: command.words for command in commands_in(blocked) if command.is_ours}
        golden.check(run(*advised["show"]).stdout, "--v")
        findings = json.loads(run(*advised["show"], "-o", "json").stdout)["findings"]
        for flags in (("-o", "markdown"), ("--verbose",), ("--node", "cp1")):
            run(*advised["show"], *flags)
        run("apply", "rb.yaml", "--yes", code=3)

        (check,) = {finding["check"] for finding in findings if finding["result"] == "blocker"}
        assert re.search(rf"\b{check}\b", blocked)
        run(
            "rollback",
            "-o",
            "rb.yaml",
            "--waive",
            f"{check}=saved@until={datetime.now(UTC) + timedelta(days=1):%Y-%m-%d}",
        )
        run("apply", "rb.yaml", "--yes")
        assert set(kubelets(model).values()) == {FROM}
