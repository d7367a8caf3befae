"""Every test gets a sandbox of its own."""

import pytest

from tests.shell_rules.sandbox import sandbox
from tests.shell_rules.shell import Shell
from tests.support.node.bundle import write_bundle


@pytest.fixture(scope="session")
def sandbox_bundle(tmp_path_factory, pytestconfig):
    """The scripts under test. This is the only place where a mutant is written, and only sandboxes run it."""
    directory = tmp_path_factory.mktemp("bundle")
    write_bundle(directory)
    if mutation := pytestconfig.pluginmanager.get_plugin("shell-mutation"):
        mutation.apply(directory)
    for path in (directory, *directory.rglob("*")):
        path.chmod(0o755)
    return directory


@pytest.fixture
def shell(sandbox_bundle):
    with sandbox(sandbox_bundle) as started:
        yield Shell(started)
