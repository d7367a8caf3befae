"""The shell prints what Python parses."""

import re
import subprocess
from pathlib import Path

import pytest

from kubectl_upgrade import node
from kubectl_upgrade.model.run.tagged_lines import Tag

NODE = Path(node.__file__).parent
LIBRARY = NODE / "lib/action/tagged-lines.sh"


def meaning(line):
    return {tag: text for tag in Tag if (text := tag.text(line)) is not None}


@pytest.mark.parametrize(
    ("call", "tag", "text"),
    [
        ("warn a '%s\\n'", Tag.WARNING, "a %s\\n"),
        ("report_failure what fix", Tag.FAILED, "what"),
        ("report_tried a b", Tag.TRIED, "a b"),
        ("report_not_tried why", Tag.NOT_TRIED, "why"),
        ("report_ended why", Tag.ENDED, "why"),
        ("report_not_saved what", Tag.NOT_SAVED, "what"),
        ("report_document a old /nonexistent", Tag.DOCUMENT, "a old "),
        ("report_no_document a why", Tag.NO_DOCUMENT, "a why"),
        ("report_kernel 6.1 6.2", Tag.KERNEL, "6.1 6.2"),
        ("report_downtime 7", Tag.DOWNTIME, "7"),
    ],
)
def test_each_function_prints_its_tag(call, tag, text):
    output = subprocess.check_output(["sh", "-c", f'. "$0"; {call}', LIBRARY], text=True)
    assert meaning(output.splitlines()[0]) == {tag: text}


@pytest.mark.parametrize(("size", "tag"), [(45_000, Tag.DOCUMENT), (45_001, Tag.NO_DOCUMENT)])
def test_a_document_fits_into_one_answer_of_the_helper(size, tag, tmp_path):
    (tmp_path / "file").write_text("\n" * size)
    call = ["sh", "-c", '. "$0"; report_document a new "$1"', LIBRARY, tmp_path / "file"]
    (line,) = subprocess.check_output(call, text=True).splitlines()
    assert (list(meaning(line)), len(line) < 2**16) == ([tag], True)


@pytest.mark.parametrize(
    ("line", "tag", "text"),
    [
        ("update curl 1 2", Tag.UPDATE, "curl 1 2"),
        ("held curl 1 2", Tag.HELD, "curl 1 2"),
        ("needs-reboot a new kernel", Tag.NEEDS_REBOOT, "a new kernel"),
    ],
)
def test_a_line_has_one_meaning(line, tag, text):
    assert meaning(line) == {tag: text}


def test_truncated_lines_have_no_fields():
    assert Tag.UPDATE.fields(["update curl 1", "update tar 1 2", "updated the lock"]) == [("tar", "1", "2")]


def test_no_other_file_spells_out_a_tag():
    spelled = re.compile(f"""["']({"|".join(tag.value for tag in Tag if tag.value.endswith(": "))})""")
    files = [*NODE.rglob("*.sh"), *NODE.parent.rglob("*.py")]
    assert {file.name for file in files if spelled.search(file.read_text())} == {LIBRARY.name, "tagged_lines.py"}
