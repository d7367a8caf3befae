"""The check that no scenario passes without its trials and backups."""

import shutil
from contextlib import ExitStack

import pytest

from tests.e2e.support.skipped_work import ActionOutputs, nothing_skipped
from tests.lab.lab import Lab
from tests.lab.place import Place
from tests.lab.spec import Spec


@pytest.fixture
def lab(tmp_path):
    return Lab(Spec(), Place(tmp_path))


def record(lab, action, output):
    unit = lab.place.nodes / "cp2/upper/var/lib/upgrade-cp/units" / f"unit-of-{action}"
    unit.mkdir(parents=True)
    (unit / "start").write_text(f"started 1\naction {action} v1.37.3\n")
    (unit / "output").write_text(f"copying\n{output}\n")
    return unit


@pytest.mark.parametrize(
    ("action", "line"),
    [
        ("try-control-plane", "Not tried: the trial needs a target of v1.32 or later"),
        ("forecast-drains", "Ended: the live API server did not respond for 6.0 s"),
        ("backup-etcd", "Not saved: a snapshot of the external etcd"),
    ],
)
def test_an_unexpected_reason_fails_the_scenario(lab, action, line):
    with pytest.raises(AssertionError, match=f"{action} on cp2: {line}"), nothing_skipped(lab, ["memory"]):
        record(lab, action, line)


def test_an_expected_reason_is_only_printed(lab, capsys):
    with nothing_skipped(lab, ["memory"]):
        record(lab, "try-control-plane", "Not tried: too little memory")
    assert "too little memory" in capsys.readouterr().out


def test_the_last_line_of_a_deleted_record_is_read(lab):
    with ExitStack() as stack:
        outputs, unit = ActionOutputs(lab.place.nodes, stack), record(lab, "try-kubelet", "")
        outputs.open_new()
        (unit / "output").write_text("Not tried: no overlay\n")
        shutil.rmtree(unit)
        record(lab, "try-kubelet", "Not tried: not fetched")
        outputs.open_new()
        assert [line.split(": ")[-1] for line in outputs.skipped()] == ["no overlay", "not fetched"]
