"""What a report says of updates and reboots."""

import json

from kubectl_upgrade.planner.options import Maintenance, Options
from kubectl_upgrade.report.formats.as_html import html_of
from kubectl_upgrade.report.formats.as_json import json_of
from kubectl_upgrade.report.formats.as_markdown import markdown_of
from kubectl_upgrade.report.run_report import run_report_of
from kubectl_upgrade.simulation.sample import sample
from tests.support import golden
from tests.support.operator import Operator


async def test_packages_kernels_and_reboots_are_in_every_format() -> None:
    operator = Operator(sample(1, 2, "v1.36.3"))
    operator.model.nodes["w2"].held_updates = ("openssl 3.0.17 3.0.18 <b>",)
    plan = await operator.plan("", Options(maintenance=Maintenance(updates="security"), same_version=True))
    history = await operator.apply(plan)
    (runs,) = operator.model.folder.runs.values()
    report = run_report_of(history.journal.run, [json.loads(entry) for entry in runs[-1].entries])
    assert report is not None
    text = markdown_of(report)
    golden.check(text.splitlines()[0], "v1.36.3")
    assert "| w1 | 6.1.0-28-amd64 → 6.1.0-41-amd64 | 1 min |  |" in text
    golden.check_lines(text, "3.0.17")
    assert "<summary>cp1, w1, w2: " in text
    assert r"| libssl3 | 3.0.17-1\~deb12u2 | 3.0.18-1\~deb12u1 |" in text
    assert "openssl is on hold at 3.0.17" in html_of(report)
    assert "kernel 6.1.0-28-amd64 6.1.0-41-amd64" in json_of(report)
