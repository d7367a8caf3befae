"""A downloads directory that a released version has filled still fits the plan that pins it."""

import json
import shutil

import pytest

from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.simulation.sample import from_plan
from kubectl_upgrade.world.downloads_directory import DownloadsDirectory
from tests.compatibility.samples import releases_with
from tests.support.operator import Operator, assert_upgraded, when_step_begins

pytestmark = pytest.mark.parametrize("release", releases_with("downloads"), ids=lambda release: release.name)


@pytest.fixture
def plan(release):
    file = release / "plans/with-downloads.yaml"
    return load_checked(file.read_bytes(), str(file))


@pytest.fixture
def directory(release, tmp_path):
    """The released index, and its files, each of which contains its own path."""
    directory = shutil.copytree(release / "downloads", tmp_path / "downloads")
    for entry in json.loads((directory / "index.json").read_text())["files"]:
        (directory / entry["path"]).parent.mkdir(parents=True, exist_ok=True)
        (directory / entry["path"]).write_text(entry["path"])
    return directory


async def test_a_released_index_keeps_its_digest(plan, directory):
    assert (await DownloadsDirectory(directory).verify()).digest == plan.downloads


@pytest.mark.slow
async def test_a_released_plan_is_applied_with_its_directory(plan, directory):
    operator, uploads = Operator(from_plan(plan), downloads=directory), set()
    when_step_begins(operator, "w1", "drain-node", lambda: uploads.update(operator.model.nodes["w1"].uploads))
    await operator.apply(plan)
    assert_upgraded(operator.model, str(plan.cluster.to))
    assert "deb/v1.37/amd64/kubelet_1.37.3-1.1.deb" in uploads
