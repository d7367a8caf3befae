"""A hook of the build backend that writes the commit into wheels and sdists, and copies the manual into wheels."""

import runpy
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

# The manual, and the files that its pages link to. kubectl_upgrade/cli/manual.py finds them in share/.
MANUAL = (
    *("docs/guides", "docs/reference", "docs/internals", "docs/updating.md", "docs/samples", "docs/images/report.png"),
    *("CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md", "plans", "schemas"),
)


class BuildHook(BuildHookInterface):
    """Replaces COMMIT and adds the manual in the built package. The source tree stays as it is."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        if version == "editable":  # it follows the checkout, so it asks git and reads docs/ when it runs
            return
        commit = runpy.run_path(str(Path(self.root, "kubectl_upgrade/commit.py")))["find_commit"]()
        self._directory = TemporaryDirectory()
        file = Path(self._directory.name, "COMMIT")
        file.write_text(f"{commit}\n", encoding="utf-8")
        build_data["force_include"][str(file)] = "kubectl_upgrade/COMMIT"
        if self.target_name == "wheel":  # an sdist has all of docs/
            for path in MANUAL:
                build_data["force_include"][str(Path(self.root, path))] = f"kubectl_upgrade/share/{path}"

    def finalize(self, version: str, *_: object) -> None:
        if version != "editable":
            self._directory.cleanup()
