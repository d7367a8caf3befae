"""The pytest plugin that keeps the user's settings and installed programs from deciding whether a test passes.

The time zone and the locale stay as they are, because the product must work with all of them.
"""

import os
import re
import shutil
import tempfile
from contextlib import contextmanager
from pathlib import Path

import pytest

# Tests with these markers download and build programs, for which they need the machine's proxies and caches.
_USE_THE_MACHINE = ("root", "ci_cluster", "before_release")
_SETTINGS = re.compile(
    r"""
    UPGRADE_CP_(?!LAB).* | KUBECONFIG | KUBERC | KUBERNETES_.* | XDG_(CONFIG|STATE|DATA)_HOME
    | GIT_.* | SSH_.* | (?i:.*_proxy) | CDPATH | BASH_ENV | POSIXLY_CORRECT
    | COLUMNS | LINES | COLORTERM | NO_COLOR | FORCE_COLOR | PY_COLORS | TTY_.* | GITHUB_ACTIONS
    """,
    re.VERBOSE,
)
# Not every Linux system has these. CI does, see .ci/as-user.
_OPTIONAL_PROGRAMS = ("bash", "curl", "dash", "git", "openssl", "perl", "pgrep", "ps", "ssh", "ssh-keygen")
_MISSING_PROGRAMS = [name for name in _OPTIONAL_PROGRAMS if shutil.which(name) is None]


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item):
    """Run a test and its fixtures with an empty home directory, without the user's settings, and with umask 022."""
    if any(item.get_closest_marker(name) for name in _USE_THE_MACHINE):
        return (yield)
    # A program that the test has started may still be writing to the directory.
    directory = tempfile.TemporaryDirectory(prefix="home-", ignore_cleanup_errors=True)
    with directory as home, pytest.MonkeyPatch.context() as patch:
        for name in list(os.environ):
            if _SETTINGS.fullmatch(name):
                patch.delenv(name)
        patch.setenv("XDG_CACHE_HOME", os.environ.get("XDG_CACHE_HOME") or str(Path.home() / ".cache"))
        patch.setenv("HOME", home)
        patch.setenv("TERM", "xterm")
        patch.setenv("GIT_CONFIG_NOSYSTEM", "1")
        umask = os.umask(0o022)
        try:
            return (yield)
        finally:
            os.umask(umask)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_setup():
    with _skip_if_a_program_is_missing():
        return (yield)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call():
    __tracebackhide__ = True
    with _skip_if_a_program_is_missing():
        return (yield)


@contextmanager
def _skip_if_a_program_is_missing():
    try:
        yield
    except FileNotFoundError as error:
        if error.filename in _MISSING_PROGRAMS:
            pytest.skip(f"needs {error.filename}")
        raise
