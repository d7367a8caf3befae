"""The commands of a pipeline accept a plan of the format v1 with the digests that its release has printed."""

import json

import pytest

from kubectl_upgrade.model.run.journal_entry import last_event
from kubectl_upgrade.model.run.journal_event import RunBegins
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.simulation.sample import from_plan
from tests.compatibility.samples import SAMPLES
from tests.support.operator import assert_upgraded

TEXT = (SAMPLES / "eb7128cc/broken-off/plan.yaml").read_text()
PLAN_DIGEST = "sha256:be710b57842e88bbe0002534570a85cc3db943633cdd78752d78bd8b4754d6a8"
DIRECTORY_DIGEST = "sha256:3d7ff6fb3621a3e726938da90ea739ef2704584b73fb68c566916886ed452909"


@pytest.mark.slow
def test_it_is_prepared_and_applied_and_the_copy_of_its_run_has_the_same_digest(fleet):
    site = fleet.add_cluster("eu", from_plan(load_checked(TEXT.encode(), "p")))
    fleet.plan_of("eu").write_text(TEXT)

    def run(*words, code=0):
        done = fleet.run(*words)
        assert done.returncode == code, done.stderr
        return done.stdout

    run("prepare", fleet.plans)
    pinned = ("--context", "eu", "--digest", PLAN_DIGEST, "--yes")
    run("apply", fleet.plan_of("eu"), *pinned, "--pause-after", "backup", code=8)
    copy = fleet.home / "copy.yaml"
    ((stored,),) = site.model.folder.runs.values()
    copy.write_text(last_event([*map(json.loads, stored.entries)], RunBegins).plan)
    run("apply", copy, *pinned, "--pause-after", "first-control-plane", code=8)
    run("apply", fleet.plans, "--digest", DIRECTORY_DIGEST, "--yes")
    assert_upgraded(site.model, "v1.37.3")
