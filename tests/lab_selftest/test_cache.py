"""The lab's cache builds each thing once for its inputs, and never returns an incomplete one."""

import threading
from pathlib import Path

import pytest

from tests.lab.cache import LOCKS, Cache, key
from tests.lab.timings import Timings
from tests.support.lab_cache import cached_files


@pytest.fixture
def cache(tmp_path: Path) -> Cache:
    return Cache(tmp_path / "cache", Timings(tmp_path / "timings.jsonl"))


def write(folder: Path) -> None:
    (folder / "file").write_text("made")


def test_the_same_inputs_are_built_once(cache: Cache) -> None:
    first = cache.folder("thing", {"flags": "-a"}, write)
    assert cache.folder("thing", {"flags": "-a"}, write) == first
    assert cache.made == ["thing"]
    assert (first / "file").read_text() == "made"


def test_other_inputs_are_built_separately(cache: Cache) -> None:
    assert cache.folder("thing", {"flags": "-a"}, write) != cache.folder("thing", {"flags": "-b"}, write)


def test_the_order_of_inputs_does_not_matter() -> None:
    assert key({"a": "1", "b": "2"}) == key({"b": "2", "a": "1"})


def test_a_failed_build_is_not_cached(cache: Cache, tmp_path: Path) -> None:
    def fail(folder: Path) -> None:
        write(folder)
        raise OSError("disk full")

    with pytest.raises(OSError, match="disk full"):
        cache.folder("thing", {}, fail)
    assert sorted(path.name.split("-")[0] for path in (tmp_path / "cache").iterdir()) == [LOCKS, "unfinished"]
    cache.sweep()
    assert [path.name for path in (tmp_path / "cache").iterdir()] == [LOCKS]


def test_two_labs_that_need_the_same_thing_build_it_once(cache: Cache, tmp_path: Path) -> None:
    other, found = Cache(tmp_path / "cache", Timings(tmp_path / "other.jsonl")), []
    other_lab = threading.Thread(target=lambda: found.append(other.folder("thing", {}, write)))

    def make(folder: Path) -> None:
        other_lab.start()
        other_lab.join(0.03)
        write(folder)

    built = cache.folder("thing", {}, make)
    other_lab.join()
    assert (found, other.made) == ([built], [])


def test_a_running_build_is_not_deleted(cache: Cache) -> None:
    def make(folder: Path) -> None:
        write(folder)
        cache.sweep()  # as the start of another lab would

    assert (cache.folder("thing", {}, make) / "file").read_text() == "made"


def test_a_test_fails_until_the_binary_that_it_needs_is_built(tmp_path, monkeypatch):
    monkeypatch.setenv("UPGRADE_CP_LAB", str(tmp_path))
    with pytest.raises((pytest.fail.Exception, pytest.skip.Exception), match="make packages lab-cache") as outcome:
        cached_files("etcd-*/etcd")
    assert outcome.type is pytest.fail.Exception

    etcd = tmp_path.resolve() / "cache/etcd-v3.6.4/etcd"
    etcd.parent.mkdir(parents=True)
    etcd.touch()
    assert cached_files("etcd-*/etcd") == [etcd]
