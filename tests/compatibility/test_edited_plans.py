"""A v1 plan has only checksums, so `--strict` accepts it unedited, and fails for every edit."""

import re
from datetime import date
from pathlib import Path

import pytest

from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.review.plan_warnings import warnings_of

TEXT = (Path(__file__).parents[1] / "data/released/eb7128cc/plans/policy-upgrade.yaml").read_text()
WAIVER = 'waivers:\n- {check: etcd-quota, reason: accepted, until: "2099-12-31"}\n'


def new_warnings(text, encoding="utf-8"):
    file = text.encode(encoding)
    found = [one.name for one in warnings_of(load_checked(file, "p"), file, date(2027, 1, 1))]
    return [name for name in found if name != "empty-soak/web"]  # it had this one when it was released


def test_another_encoding_or_layout_is_no_edit():
    assert new_warnings(TEXT) == []
    assert new_warnings(re.sub("(?m)^ +#.*\n", "", TEXT).replace("\n", "\r\n"), "utf-16") == []


@pytest.mark.parametrize(
    ("pattern", "replacement", "expected"),
    [
        (", keepMajority: true", "", ["edited/first-control-plane", "no-checksums"]),
        (r"  - stage: web-canary\n(    .*\n)+", "", ["edited/web-canary", "no-checksums"]),
        (r"    after: .*\n", "", ["edited/web-canary", "no-checksums"]),
        (r".*name: w5, .*\n", "", ["edited/pools", "no-checksums"]),
        (r"(?m)^availability: .*\n", "", ["edited/availability", "no-checksums"]),
        (r"(?m)^(?=hops:)", WAIVER, ["waiver/etcd-quota"]),
        (r"[A-Za-z]{8}\n\Z", "\n", ["no-checksums"]),
    ],
)
def test_an_edit_is_a_warning(pattern, replacement, expected):
    text, count = re.subn(pattern, replacement, TEXT, count=1)
    assert count
    assert new_warnings(text) == expected
