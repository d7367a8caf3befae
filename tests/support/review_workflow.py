"""A Git repository that uses the documented workflow for pull requests."""

import subprocess
import sys
from pathlib import Path

import yaml

WORKFLOW = yaml.safe_load((Path(__file__).parents[2] / "docs/samples/review-workflow.yaml").read_text())


class Repository:
    """Runs the workflow's own commands on the last commit. `settings` replace its environment variables."""

    def __init__(self, home, **settings):
        self.settings = WORKFLOW["jobs"]["review"]["env"] | settings
        self.home, self.files = home, home / "repository"
        self.files.mkdir()
        subprocess.run(["git", "init", "--quiet", self.files], check=True)
        self.commit({})

    def commit(self, files):
        for name, text in files.items():
            (self.files / name).parent.mkdir(parents=True, exist_ok=True)
            (self.files / name).write_text(text) if text else (self.files / name).unlink()
        commit = "git add -A && git -c user.name=a -c user.email=a@example.org commit --allow-empty -qm plans"
        assert self._shell(commit) == 0

    def step(self, name):
        (script,) = (step["run"] for step in WORKFLOW["jobs"]["review"]["steps"] if step.get("name") == name)
        return self._shell(script)

    def comment(self):
        assert self.step("Review") == 0
        return (self.home / "review.md").read_text()

    def _shell(self, lines):
        environment = {
            **self.settings,
            "PATH": f"{Path(sys.executable).parent}:/usr/bin:/bin",
            "HOME": str(self.home),
            "RUNNER_TEMP": str(self.home),
            "GIT_CONFIG_GLOBAL": "/dev/null",
            "BASE": "HEAD~1",
        }
        return subprocess.run(["bash", "-e", "-c", lines], cwd=self.files, env=environment, check=False).returncode
