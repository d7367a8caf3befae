"""Follows docs/guides/production.md with its workflow, on a simulated or a real cluster."""

import re
import shlex
import subprocess
from contextlib import chdir
from pathlib import Path

from tests.support.guides import commands, fenced, section
from tests.support.review_workflow import Repository

PAGE = "production.md"
POLICY = fenced(section(PAGE, "1."), "yaml")


class Reader:
    """`run` runs the plugin with the given arguments. `allow` has the flags that accept the policy's waivers."""

    def __init__(self, home, run, allow=""):
        self.repository = Repository(home, VALIDATE_FLAGS=allow)
        self.printed = {}
        """command → its last output"""
        self._run = run
        self._filled_in = {"--strict": f"--strict {allow}"}

    def before_the_window(self, policy):
        (self.repository.files / "upgrade.yaml").write_text(policy)
        self._follow("1.", "2.", "3.")
        self.repository.commit({})
        comment = self.repository.comment()
        assert self.repository.step("Validate") == 0
        (digest,) = re.findall(r"--digest (sha256:\w+)", comment)
        self._filled_in["sha256:…"] = f"{digest} --yes"
        self._follow("4.")

    def in_the_window(self):
        self._follow("5.", "6.")

    def soaked_pods(self):
        """How many application pods the run's only soak has exercised."""
        ((stage, pods),) = re.findall(r"([\w-]+): the soak has exercised (\w+)", self.printed["apply"])
        assert stage in {"web-canary", "canary"}  # the stage has no prefix if all workers are in one pool
        return 0 if pods == "no" else int(pods)

    def assert_clean_result(self, skipped=()):
        """`skipped`: the steps that this cluster cannot run."""
        assert "likely to test no application" not in self.printed["plan"]
        last = self.printed["apply"].splitlines()[-1]
        assert "as healthy as before" in last, last
        report = (self.repository.files / "upgrade-report.html").read_text()
        assert "canary" in report
        attention = report.partition("Needs attention")[2].partition("</section>")[0]
        assert re.findall(r"<(?:li|p)\b[^>]*>(\S+)", attention) == list(skipped), attention

    def _follow(self, *steps):
        with chdir(self.repository.files):
            for step in steps:
                for line in commands(section(PAGE, step)):
                    self._type(line)

    def _type(self, line):
        for placeholder, value in self._filled_in.items():
            line = line.replace(placeholder, value)
        line, _, file = line.partition(" > ")
        words = shlex.split(line, comments=True)
        if words[:2] != ["kubectl", "upgrade-cp"]:
            subprocess.run(words, check=True)
            return
        done = self._run(*words[2:])
        assert done.returncode == 0, f"{line}\n{done.stdout}{done.stderr}"
        self.printed[words[2]] = done.stdout + done.stderr
        if file:
            Path(file).write_text(done.stdout)
        if words[2] == "runs":
            self._filled_in["RUN"] = done.stdout.splitlines()[1].split()[0]
