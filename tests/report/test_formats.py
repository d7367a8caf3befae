"""Reports as HTML and Markdown. Text by nodes and users stays text."""

import json
import re
from base64 import b64encode
from dataclasses import replace
from hashlib import sha256
from importlib import resources

import pytest

from kubectl_upgrade.planfile.plan import Waiver
from kubectl_upgrade.report.formats.as_html import html_of
from kubectl_upgrade.report.formats.as_json import json_of
from kubectl_upgrade.report.formats.as_markdown import markdown_of
from kubectl_upgrade.report.formats.timeline import LEGEND
from kubectl_upgrade.text.formatting import duration
from kubectl_upgrade.text.markdown import block, escape_markdown
from tests.support import golden
from tests.support.html import Seen
from tests.support.simulated_runs import SimulatedRun


@pytest.mark.slow
def test_a_page_shows_foreign_text_as_text(interrupted_run: SimulatedRun) -> None:
    seen = Seen(html_of(interrupted_run.report()))
    text = "".join(seen.texts)
    assert "<script>alert(1)</script> \\u001b[31m @all" in text
    assert "\x1b" not in text
    assert "script" not in seen.tags


def test_a_page_loads_nothing(interrupted_run: SimulatedRun) -> None:
    page = html_of(interrupted_run.report())
    seen = Seen(page)
    assert not {"src", "href", "style", "action"} & seen.attributes.keys()
    assert not [name for name in seen.attributes if name.startswith("on")]
    assert "url(" not in page
    assert "@import" not in page
    style = re.search("<style>(.*)</style>", page, re.DOTALL)
    assert style
    allowed = b64encode(sha256(style[1].encode()).digest()).decode()
    assert f"default-src 'none'; style-src 'sha256-{allowed}'" in "".join(seen.attributes["content"])


def test_markdown_has_the_same_content(interrupted_run: SimulatedRun) -> None:
    text = markdown_of(interrupted_run.report())
    golden.check(text.splitlines()[0], "v1.35.4")
    golden.check_lines(text, "nodes")
    assert "| v1.35.4/workers | 3 | 3 |" in text
    # the message contains three backticks, so its fence is longer
    assert "````text\n" in text


def test_a_report_names_cluster_people_and_times(interrupted_run):
    report = interrupted_run.report()
    waiver = Waiver(check="cgroup-v1", kubeadm_errors=("SystemVerification",), reason="Q1", until="2999-01-01")
    report.plan = replace(report.plan, waivers=(waiver,))
    page = " ".join(Seen(html_of(report)).texts)
    for text in (page, markdown_of(report)):
        assert report.digest in text
        assert "cgroup-v1 until 2999-01-01: Q1; kubeadm was allowed to ignore SystemVerification" in text
        assert f"stay on cp1, cp2, cp3: /var/backups/upgrade-cp/{interrupted_run.run[:8]}-v1.35.4" in text
        assert "calico/node:v3.33.0" in text
        assert "storage (CSI)" not in text
    data = json.loads(json_of(report))
    assert data["waivers"][0]["reason"] == "Q1"
    golden.check(data["neighbours"]["serving_certificates"][0])
    assert data["neighbours"]["network"] == ["calico/node:v3.33.0 (DaemonSet kube-system/calico-node)"]
    assert data["backups"]


@pytest.mark.parametrize(
    ("original", "written"),
    [
        ("w1.example.org", "w1.example.org"),
        ("a | b", r"a \| b"),
        ("<img src=x>", r"\<img src=x>"),
        ("[x](http://y)", r"\[x\](`http://y`)"),
        ("ask @all", "ask @\u2060all"),
        ("two\nlines", "two lines"),
        ("\x1b[1m`x`", r"\\u001b\[1m`x`"),
        ("see https://etcd.io/docs/upgrade_3_7/.", "see `https://etcd.io/docs/upgrade_3_7/`."),
        ("run `ssh ops@w1 true` in /a_b/_c", r"run `ssh ops@w1 true` in /a_b/\_c"),
        ("`a | b`", r"\`a \| b\`"),
        ("1. a && b &lt;", r"1\. a && b \&lt;"),
    ],
)
def test_markdown_does_not_format_foreign_text(original: str, written: str) -> None:
    assert escape_markdown(original) == written


def test_text_cannot_close_its_code_block() -> None:
    golden.check(block("a\n`````\nb"))


@pytest.mark.parametrize(
    ("seconds", "original"),
    [(0, "0 s"), (59.4, "59 s"), (60, "1 min"), (449, "7 min 29 s"), (7500, "2 h 5 min"), (273600, "3 d 4 h")],
)
def test_durations_are_readable(seconds: float, original: str) -> None:
    assert duration(seconds) == original


def test_the_legend_explains_every_colour_of_the_timeline():
    style = (resources.files("kubectl_upgrade.report.formats") / "report.css").read_text()
    filled = set(re.findall(r"^(?:rect)?\.(\w+) \{ fill:", style, re.MULTILINE))
    assert filled == {kind for kind, _ in LEGEND}
    assert filled <= set(re.findall(r"\.(\w+) \{[^}]*background:", style))
