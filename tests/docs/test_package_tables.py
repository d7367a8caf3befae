"""docs/internals/architecture.md lists today's packages."""

from tools import package_tables


def test_the_tables_of_packages_are_current():
    assert package_tables.PUBLISHED.read_text() == package_tables.page(), "run make docs"
