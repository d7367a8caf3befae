"""Which tests get the user's home directory and proxy, tried in a pytest of its own."""

SAMPLE = """
import os
import pytest

@pytest.mark.{marker}
def test_sees_the_machine():
    assert (os.environ["HOME"], os.environ.get("https_proxy")) == ("/home/user", "http://proxy.example:3128")
"""


def test_exactly_the_tests_that_run_as_root_keep_the_machines_caches_and_proxy(pytestconfig, pytester, monkeypatch):
    monkeypatch.setenv("HOME", "/home/user")
    monkeypatch.setenv("https_proxy", "http://proxy.example:3128")
    markers = dict(line.split(": ", 1) for line in pytestconfig.getini("markers"))
    as_root = [name for name, description in markers.items() if "run as root" in description]
    assert len(as_root) > 1

    seeing = []
    for marker in ("slow", *as_root):
        sample = pytester.makepyfile(**{f"test_{marker}": SAMPLE.format(marker=marker)})
        plugins = ("-p", "tests.support.user_environment", "--disable-plugin-autoload", "--assert=plain")
        passed, _, _ = pytester.inline_run(*plugins, "-o", f"markers={marker}", sample).listoutcomes()
        if passed:
            seeing.append(marker)
    assert seeing == as_root
