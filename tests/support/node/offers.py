"""Ask a node which package versions its repository offers."""

from kubectl_upgrade.model.host.packages import Offers
from tests.support.node.machine import Machine


def ask(machine: Machine, line: str = "v1.37") -> Offers:
    found = asked(machine, line)
    assert isinstance(found, Offers)
    return found


def asked(machine: Machine, line: str = "v1.37") -> object:
    return machine.fact("offers", line)


def versions(found: Offers) -> list[str]:
    return [str(version) for version in found.versions]


def written(machine: Machine) -> dict[str, float]:
    """Changed files with their times, without folders."""
    found = {path: path.lstat() for path in machine.upper.rglob("*")}
    return {str(path): stat.st_mtime for path, stat in found.items() if not path.is_dir() and path.name != "fact"}
