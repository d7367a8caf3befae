"""`{context}` in the path of the ssh configuration."""

import json
from pathlib import Path

import pytest

from kubectl_upgrade.cli.connecting.connection import Connection
from kubectl_upgrade.model.errors import UsageError

NAMES = ("eu-1", "admin@us.example", "../other", "..")


@pytest.fixture(autouse=True)
def _kubeconfig(tmp_path, monkeypatch):
    entries = {
        "current-context": "eu-1",
        "clusters": [{"name": "c", "cluster": {"server": "https://c.invalid"}}],
        "contexts": [{"name": name, "context": {"cluster": "c"}} for name in NAMES],
    }
    (tmp_path / "kubeconfig").write_text(json.dumps(entries))
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "kubeconfig"))
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    monkeypatch.setenv("UPGRADE_CP_SSH_CONFIG", "/sites/{context}/ssh")


@pytest.mark.parametrize(("flag", "name"), [("", "eu-1"), ("admin@us.example", "admin@us.example")])
def test_the_selected_context_is_part_of_the_path(flag, name):
    assert Connection(context=flag).ssh_options().config == Path(f"/sites/{name}/ssh")


@pytest.mark.parametrize("flags", [{"context": "../other"}, {"context": ".."}, {"server": "https://other.invalid"}])
def test_only_a_safe_context_that_selects_the_cluster_is_used(flags):
    with pytest.raises(UsageError, match="context"):
        Connection(**flags).ssh_options()
    assert Connection(**flags, ssh_config=Path("/one")).ssh_options().config == Path("/one")
