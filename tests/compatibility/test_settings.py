"""A settings file by a released version has the same meaning today."""

import json
import shutil

import pytest

from kubectl_upgrade.cli.settings import Settings
from kubectl_upgrade.model.errors import UsageError
from tests.compatibility.samples import releases_with


@pytest.mark.parametrize("release", releases_with("config.yaml"), ids=lambda release: release.name)
def test_released_settings_are_read_as_before(release, tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", "/home/ann")
    shutil.copy(release / "config.yaml", tmp_path)
    read = Settings(tmp_path / "config.yaml")
    # The samples were recorded as root, and some defaults are in the home directory.
    expected = json.loads((release / "config.json").read_text().replace('"/root/', '"/home/ann/'))
    assert {key: str(read.chosen(key).value) for key in expected} == expected


def test_a_renamed_value_is_read_only_from_the_file(tmp_path):
    (tmp_path / "config.yaml").write_text("ssh: {bundle: brought}\n")
    settings = Settings(tmp_path / "config.yaml")
    assert settings.chosen("ssh.bundle").value == "uploaded"
    with pytest.raises(UsageError):
        settings.chosen("ssh.bundle", "brought")
