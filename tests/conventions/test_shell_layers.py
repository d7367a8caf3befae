"""The check of the layers in node/lib."""

import pytest

from tools import shell_interfaces, shell_layers, shell_syntax


@pytest.fixture
def node_with(tmp_path, monkeypatch):
    monkeypatch.setattr(shell_syntax, "CACHE", tmp_path / "cache")

    def write(libraries):
        for name, text in libraries.items():
            file = tmp_path / f"node/lib/{name}.sh"
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text)
        return tmp_path / "node"

    return write


def test_a_library_may_include_its_own_layer_and_lower_ones(node_with):
    assert shell_layers.problems(node_with({"base/a": "", "etcd/b": "", "etcd/c": "include a b"})) == []


@pytest.mark.parametrize("load", ["include high", "f() { include high; }", '. "$lib/high.sh"'])
def test_a_library_may_not_load_a_higher_layer(node_with, load):
    (problem,) = shell_layers.problems(node_with({"base/low": load, "etcd/high": ""}))
    assert problem.startswith("lib/base/low.sh:1: includes high")


@pytest.mark.parametrize("name", ["a", "unknown/a", "etcd/base/a"])
def test_a_library_outside_the_layers_is_told_where_to_go(node_with, name):
    (problem,) = shell_layers.problems(node_with({name: "", "base/b": "include a"}))
    assert problem.startswith(f"lib/{name}.sh:1:")
    assert "base, formats" in problem


def test_two_libraries_may_not_share_a_name(node_with):
    (problem,) = shell_layers.problems(node_with({"base/a": "", "etcd/a": ""}))
    assert "lib/base/a.sh" in problem
    assert "lib/etcd/a.sh" in problem


def test_other_checks_name_the_source_file(node_with):
    (problem,) = shell_interfaces.problems(node_with({"base/a": "is_up() { :; }", "etcd/b": "is_up"}))
    assert problem.startswith("lib/etcd/b.sh:1: calls is_up")
