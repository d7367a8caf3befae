"""The newest Kubernetes minor that each release of common add-ons supports, from `table.yaml`."""

import re
from dataclasses import dataclass
from functools import cache
from importlib import resources
from typing import Annotated

from kubectl_upgrade.model.plan.types import Pattern
from kubectl_upgrade.rules import read_document
from kubectl_upgrade.rules.rule_types import Minor, Some, Source, Words

_RELEASE = re.compile(r"v?([0-9]+\.[0-9]+)(?![0-9])")


@dataclass(frozen=True, slots=True, kw_only=True)
class AddOnRelease:
    """A minor release of an add-on."""

    line: Annotated[str, Pattern(r"[0-9]+\.[0-9]+", "a minor release such as 1.18")]
    up_to: Minor
    """the newest Kubernetes minor that its project lists as tested or supported"""
    source: Source


@dataclass(frozen=True, slots=True, kw_only=True)
class Retirement:
    """The end of an add-on's project."""

    since: Words
    source: Source


@dataclass(frozen=True, slots=True, kw_only=True)
class AddOn:
    """An add-on, and how to recognise it."""

    name: Words
    images: Some[Annotated[str, Pattern(r"[a-z0-9/-]+", "the end of an image's path, such as cilium/cilium")]]
    """the end of the path of an image whose tag is the add-on's version"""
    workloads: Some[Annotated[str, Pattern(r"[a-z0-9-]+", "a part of a workload's name, such as calico-node")]]
    """a part of the usual name of the workload that runs such an image"""
    releases: Some[AddOnRelease] = ()
    retired: Retirement | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class _Table:
    add_ons: Some[AddOn]


@cache
def known_add_ons() -> tuple[AddOn, ...]:
    """All add-ons of the table."""
    return read_document(_Table, resources.files(__name__).joinpath("table.yaml").read_bytes(), "table.yaml").add_ons


def recognise(image: str, workload: str = "") -> tuple[AddOn, str] | None:
    """The add-on that an image belongs to, and its minor release; that is empty if the tag does not tell it.

    A mirror with one namespace has calico/node as `calico-node`, or just as `node`. The latter could be anything, so
    it only counts in a workload with the usual name.
    """
    directory, _, last = image.partition("@")[0].rpartition("/")
    name, _, tag = last.partition(":")
    path = f"/{directory}/{name}"
    for add_on in known_add_ons():
        has_usual_name = any(part in workload.rpartition("/")[2] for part in add_on.workloads)
        for known in add_on.images:
            is_shortened = has_usual_name and name == known.rpartition("/")[2]
            if path.endswith(f"/{known}") or name == known.replace("/", "-") or is_shortened:
                release = _RELEASE.match(tag)
                return add_on, release[1] if release else ""
    return None
