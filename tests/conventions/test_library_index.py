"""The generated index of the shell libraries."""

import pytest

from tools import library_index


def test_the_index_is_current():
    assert library_index.PUBLISHED.read_text() == library_index.page(), "run make docs"


def test_a_row_has_the_first_sentence_and_the_public_functions(tmp_path):
    library = tmp_path / "a.sh"
    library.write_text("#!/bin/sh\n# Uses b.sh\n# twice. Details.\n\none() {\n}\n_two() {\n}\nthree() (\n)\n")
    assert library_index.row(library) == f"| [a](lib/{tmp_path.name}/a.sh) | Uses b.sh twice. | `one`, `three` |\n"


def test_the_comment_of_a_function_is_not_a_heading(tmp_path):
    library = tmp_path / "a.sh"
    library.write_text("# one ARGUMENT\none() {\n}\n\n")
    with pytest.raises(ValueError, match=r"a\.sh"):
        library_index.row(library)
