"""`plan --no-drain` allows exactly the hops that a scenario upgrades without a drain on a real cluster."""

import re
from pathlib import Path

from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.rules import known_minors, rules_for

SCENARIOS = Path(__file__).parents[1] / "e2e"
WITHOUT_A_DRAIN = re.compile(r"^@hops_to\((\d+), (\d+)\)\ndef test_\w+_without_a_drain\(", re.MULTILINE)


def test_the_rules_list_the_hops_that_the_scenarios_cover():
    covered = {
        f"1.{minor}"
        for file in SCENARIOS.glob("test_*.py")
        for first, last in WITHOUT_A_DRAIN.findall(file.read_text())
        for minor in range(int(first), int(last) + 1)
    }
    listed = {minor for minor in known_minors() if rules_for(Version.parse(f"v{minor}.0")).undrained.tested}
    assert listed == covered, "List a hop only after a scenario has passed `upgrade_under_running_pods` with it."
