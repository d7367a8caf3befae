"""The warning about files that look like hooks, but do not run."""

import pytest

from kubectl_upgrade.cli.flags.hooks import warn_about_misnamed_hooks


@pytest.fixture
def warnings(tmp_path, capsys):
    def about(*files):
        for file in files:
            (tmp_path / file).touch()
        warn_about_misnamed_hooks(tmp_path)
        return capsys.readouterr().err

    return about


@pytest.mark.parametrize(
    ("file", "hook"),
    [
        ("before-drain.sh", "before-drain"),
        ("After_Uncordon", "after-uncordon"),
        ("after-aply.py", "after-apply"),
        ("pre-drain", "before-drain"),
        ("post-drain.sh", "after-drain"),
        ("10-before-hop", "before-hop"),
    ],
)
def test_the_warning_names_the_file_and_the_hook(warnings, tmp_path, file, hook):
    assert {str(tmp_path / file), hook} <= set(warnings(file).split())


def test_hooks_their_backups_and_other_files_get_no_warning(warnings):
    assert warnings("before-drain", "before-drain~", "before-drain.orig", "README.md", "drain-lib.sh", ".git") == ""


def test_a_missing_directory_gets_no_warning(tmp_path, capsys):
    warn_about_misnamed_hooks(tmp_path / "missing")
    assert capsys.readouterr().err == ""
