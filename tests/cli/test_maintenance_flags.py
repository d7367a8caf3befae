"""Flags and settings of `plan` for updates and reboots."""

from pathlib import Path

import pytest

from kubectl_upgrade.cli.app import as_pflag
from kubectl_upgrade.cli.flags.maintenance import OsUpdates, Reboot, maintenance_of, only_maintains, with_containerd
from kubectl_upgrade.model.errors import UsageError
from kubectl_upgrade.model.host.containerd import ContainerdRelease
from kubectl_upgrade.planner.options import Maintenance, Options
from tests.support import golden


@pytest.fixture(autouse=True)
def settings(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The settings file of a person who has none yet."""
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    (tmp_path / "upgrade-cp").mkdir()
    return tmp_path / "upgrade-cp" / "config.yaml"


def test_the_value_of_os_updates_is_optional() -> None:
    assert list(as_pflag(["--os-updates", "all"], ())) == ["--os-updates", "all"]
    assert list(as_pflag(["--os-updates"], ())) == ["--os-updates=security"]
    assert list(as_pflag(["--os-updates", "v1.37"], ())) == ["--os-updates=security", "v1.37"]
    assert list(as_pflag(["--os-updates=all"], ())) == ["--os-updates=all"]


@pytest.mark.parametrize(
    ("flags", "expected"),
    [
        ((None, None), None),
        (("security", None), Maintenance(updates="security", reboot="needed")),
        (("all", "never"), Maintenance(updates="all", reboot="never")),
        ((None, "always"), Maintenance(reboot="always")),
    ],
)
def test_flags_say_what_is_done(flags: tuple[OsUpdates | None, Reboot | None], expected: Maintenance | None) -> None:
    assert maintenance_of(*flags) == expected


def test_without_a_version_only_flags_keep_kubernetes_where_it_is(settings: Path) -> None:
    settings.write_text("osUpdates: all\nreboot: always\n")
    assert maintenance_of(None, None) == Maintenance(updates="all", reboot="always")
    assert maintenance_of("none", None) is None
    assert not only_maintains(None, None, version="")
    assert not only_maintains("none", None, version="")
    assert not only_maintains("all", None, version="v1.37")
    assert only_maintains("all", None, version="")
    assert only_maintains(None, "needed", version="")


def test_a_flag_that_would_do_nothing_is_refused() -> None:
    with golden.raises(UsageError, "--reboot"):
        maintenance_of(None, "never")


@pytest.mark.parametrize("to", ["", "v1.37"])
def test_containerd_upgrades_kubernetes_only_with_a_version(to: str) -> None:
    options = with_containerd(Options(), "v2.3", None, version=to)
    assert (options.containerd, options.same_version) == (ContainerdRelease("2.3"), not to)


@pytest.mark.parametrize("text", ["", "2", "1.37.3", "2.3.8-1"])
def test_containerd_needs_one_of_its_versions(text: str) -> None:
    with golden.raises(UsageError, "--containerd"):
        with_containerd(Options(), text, None, version="")


def test_containerd_needs_a_reboot() -> None:
    options = Options(maintenance=maintenance_of("all", "never"))
    with golden.raises(UsageError, "--containerd"):
        with_containerd(options, "2.3", "never", version="")
