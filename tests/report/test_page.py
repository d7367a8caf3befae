"""Checks the HTML report in a real browser, on narrow and wide screens, in light and dark."""

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from kubectl_upgrade.report.formats.as_html import html_of
from tests.report.browser import Browser
from tests.support.simulated_runs import SimulatedRun

# contrast between each text and its background (WCAG 2.2, 1.4.3); small text needs 4.5
LOW_CONTRAST = """
(() => {
  const parts = text => text.match(/[\\d.]+/g).map(Number);
  const light = ([r, g, b]) => [r, g, b].map(c => c / 255)
    .map(c => c <= 0.04045 ? c / 12.92 : ((c + 0.055) / 1.055) ** 2.4)
    .reduce((sum, c, i) => sum + c * [0.2126, 0.7152, 0.0722][i], 0);
  const behind = one => {
    for (; one; one = one.parentElement) {
      const colour = parts(getComputedStyle(one).backgroundColor);
      if (colour[3] !== 0) return colour;
    }
    return [255, 255, 255];
  };
  const faint = [];
  for (const one of document.querySelectorAll('body *')) {
    const text = [...one.childNodes].filter(node => node.nodeType === 3).map(node => node.data).join('').trim();
    if (!text || one.tagName === 'title' || !one.getClientRects().length) continue;
    const style = getComputedStyle(one);
    const [a, b] = [light(parts(one.closest('svg') ? style.fill : style.color)), light(behind(one))];
    const contrast = (Math.max(a, b) + 0.05) / (Math.min(a, b) + 0.05);
    if (contrast < 4.5) faint.push(`${text}: ${contrast.toFixed(2)}`);
  }
  return faint;
})()
"""
TOO_WIDE = """
[...document.querySelectorAll('body *')].filter(one => !one.closest('.scroll, title')
  && one.getBoundingClientRect().right > document.documentElement.clientWidth + 1)
  .map(one => one.outerHTML.slice(0, 99))
"""
BARS = "[...document.querySelectorAll('.timeline rect')].filter(one => one.getBoundingClientRect().width >= 0.3).length"


@pytest.fixture(scope="module")
def browser(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Browser]:
    if not shutil.which("chromium"):
        pytest.skip("needs chromium")
    with Browser(tmp_path_factory.mktemp("profile")) as opened:
        yield opened


@pytest.mark.slow
@pytest.mark.parametrize("scheme", ["light", "dark"])
@pytest.mark.parametrize("width", [360, 1280])
def test_a_page_is_readable(
    browser: Browser, interrupted_run: SimulatedRun, tmp_path: Path, width: int, scheme: str
) -> None:
    """Folded parts are opened too. The report is from when w3 had failed."""
    failed = next(n for n, entry in enumerate(interrupted_run.entries) if entry["event"] == "apply-ends")
    page = tmp_path / "run.html"
    page.write_text(html_of(interrupted_run.report(failed + 1)), encoding="utf-8")
    browser.open(page, width, scheme)
    assert browser.evaluate("document.querySelectorAll('details').forEach(one => one.open = true)") is None
    assert browser.evaluate(TOO_WIDE) == []
    assert browser.evaluate("document.documentElement.scrollWidth <= innerWidth")
    assert browser.evaluate(LOW_CONTRAST) == []
    assert browser.evaluate(BARS) > 50
    assert browser.errors == []
    assert {url.partition(":")[0] for url in browser.requests} == {"file"}
    assert len({url for url in browser.requests if url.endswith("run.html")}) == len(set(browser.requests))
