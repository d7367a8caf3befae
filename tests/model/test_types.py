"""Types of single values, and how invisible characters are shown."""

import re
from typing import Any, get_args

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kubectl_upgrade.model.plan.types import Address, HostKey, KubeadmError, NodeName, PackageFamily, Text, Uid
from kubectl_upgrade.package_families import FAMILIES
from kubectl_upgrade.text.formatting import visible


def _fits(hint: Any, text: str) -> bool:
    return re.fullmatch(get_args(hint)[1].regex, text) is not None


@pytest.mark.parametrize("hint", [NodeName, Uid, Address, HostKey, KubeadmError])
@pytest.mark.parametrize(
    "text", ["-oProxyCommand=x", "$(reboot)", "a b", "a;b", "a\n", "`a`", "../a", "", "cp1\u0661", "é"]
)
def test_no_value_has_a_special_meaning_for_a_shell_or_ssh(hint: Any, text: str) -> None:
    assert not _fits(hint, text)


@pytest.mark.parametrize("text", ["all", "ALL", "aLl"])
def test_all_is_not_accepted_as_a_kubeadm_error(text: str) -> None:
    assert not _fits(KubeadmError, text)
    assert _fits(KubeadmError, f"{text}-of-it")


@given(st.text())
def test_every_text_can_be_made_visible(text: str) -> None:
    assert _fits(Text, visible(text))


def test_invisible_characters_are_escaped() -> None:
    assert visible("cp1:\n\x1b[31mno\u202e route") == "cp1: [31mno  route"
    assert visible("grün ✓") == "grün ✓"
    assert len(visible("x" * 2000)) == 1000


def test_plans_may_name_every_package_family() -> None:
    assert get_args(PackageFamily)[1].values == tuple(FAMILIES)
