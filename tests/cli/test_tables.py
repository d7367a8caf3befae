"""Tables and the live display on a terminal of 80 columns."""

import io

import pytest
from rich.console import Console

from kubectl_upgrade.cli.terminal.live_progress import _sides
from kubectl_upgrade.cli.terminal.tables import table_lines
from tests.support import golden

FLEET = [
    ("CONTEXT", "VERSION", "SUPPORT ENDS", "CERTIFICATE", "RUNTIME", "BACKUP", "TARGET", "STATE", "BLOCKERS"),
    ("eu-1", "v1.36.3", "2027-06-28", "2027-11-02", "containerd 2.1.5", "2026-12-29", "v1.37.3", "ready", ""),
    (
        "us-2",
        "v1.33.4",
        "2026-06-28",
        "2027-01-05",
        "containerd 1.7.27",
        "none",
        "v1.34.3",
        "blocked",
        ", ".join(["pdbs", "etcd-healthy", "removed-apis"] * 3),
    ),
    ("lab", "-", "-", "-", "-", "-", "-", "unreachable", "the API server does not answer"),
]


def test_a_pipe_gets_one_line_for_each_row():
    assert len(table_lines(FLEET, 0)) == len(FLEET)


def test_wide_columns_move_below_their_rows():
    golden.check("\n".join(table_lines(FLEET, 80)), "STATE", "blockers: pdbs")


@pytest.mark.parametrize("columns", [60, 79, 80, 100, 300])
def test_a_table_fits_and_keeps_every_word(columns):
    lines = table_lines(FLEET, columns)
    assert max(map(len, lines)) <= columns
    assert {word for row in FLEET[1:] for cell in row for word in cell.split()} - {"-"} <= set(" ".join(lines).split())


def test_a_long_title_does_not_touch_its_time():
    screen = io.StringIO()
    Console(file=screen, width=80).print(_sides("cp1  " + "restart " * 12, "14 s of about 20 s", 80))
    assert screen.getvalue().endswith("…  14 s of about 20 s\n")
