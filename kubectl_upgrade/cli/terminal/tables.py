"""Tables that fit a terminal. Files and pipes get one line for each row, so that grep and awk find all its cells."""

import sys
from collections.abc import Sequence

import typer

from kubectl_upgrade.cli.terminal.wrapping import columns_of, wrap_after

_GAP = "  "


def write_table(rows: Sequence[Sequence[str]]) -> None:
    """Print a table to stdout. The first row has the names of the columns."""
    for line in table_lines(rows, columns_of(sys.stdout)):
        typer.echo(line)


def table_lines(rows: Sequence[Sequence[str]], columns: int) -> list[str]:
    """The rows as lines for a terminal with so many columns; 0 for no limit. The first row has the names.

    While the table is too wide, its widest column is taken out, but never the first. The cells of such a column are
    printed below their rows, so nothing is cut off.
    """
    widths = {index: max(map(len, column)) for index, column in enumerate(zip(*rows, strict=True))}
    while len(widths) > 1 and 0 < columns < sum(widths.values()) + len(_GAP) * (len(widths) - 1):
        del widths[max(reversed(list(widths)[1:]), key=widths.__getitem__)]
    lines = []
    for number, row in enumerate(rows):
        lines.append(_GAP.join(row[index].ljust(width) for index, width in widths.items()).rstrip())
        for index, cell in enumerate(row if number else ()):
            if index not in widths and cell.strip() not in {"", "-"}:
                lines += wrap_after(f"  {rows[0][index].strip().lower()}: ", cell.strip(), columns)
    return lines
