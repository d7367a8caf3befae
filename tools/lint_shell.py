"""Check the layers, interfaces, branches and format of the node scripts, and run shellcheck on each with its libraries.

shellcheck cannot follow `include`, so it reads a copy in which these lines source the files directly, with the same
line numbers. Arguments select the actions and facts whose path contains one of them. A script that has passed is
checked again only after it, one of its libraries, or shellcheck has changed.
"""

import hashlib
import re
import shutil
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from os import cpu_count, environ
from pathlib import Path

from tools import shell_branches, shell_format, shell_interfaces, shell_layers
from tools.shell_files import NODE, scripts_in, with_source_paths

SCRIPTS = scripts_in(NODE)
PASSED = Path(environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "upgrade-cp-shellcheck"
STANDALONE = {"restricted-facts", "unit-state"}  # helper.sh sources these itself
INCLUDE = re.compile(
    r'(?:^|(?<=\) )) *(?:include ([a-z0-9 -]+[a-z0-9])|\. "\$\S*lib/([a-z-]+)\.sh")(?= ;;$|$)', re.MULTILINE
)


def libraries(text: str, seen: set[str]) -> list[str]:
    """The libraries that a script includes, directly or not, each after those that it needs itself."""
    found = []
    for name in " ".join("".join(groups) for groups in INCLUDE.findall(text)).split():
        if name not in seen:
            seen.add(name)
            found += [*libraries(SCRIPTS[f"lib/{name}.sh"].read_text(), seen), name]
    return found


def write_copy(path: str, copy: Path) -> set[str]:
    """Write a script with its includes resolved. Returns their names."""
    seen: set[str] = set()

    def resolve(line: re.Match[str]) -> str:
        names = [] if path.startswith("lib/") else libraries(line[0], seen)
        return "; ".join(f". lib/{name}.sh" for name in names) or ":"

    target = copy / path
    target.parent.mkdir(exist_ok=True)
    target.write_text(INCLUDE.sub(resolve, SCRIPTS[path].read_text()))
    return seen


def digest(files: list[Path]) -> str:
    """A hash of the contents of these files."""
    return hashlib.sha256(b"\0".join(file.read_bytes() for file in files)).hexdigest()


def main(wanted: list[str]) -> int:
    """Print each finding once. A library that no script includes is a finding, too."""
    shellcheck = shutil.which("shellcheck", path=Path(sys.executable).parent) or "shellcheck"
    with tempfile.TemporaryDirectory() as directory, ThreadPoolExecutor(cpu_count()) as pool:
        copy = Path(directory)
        shutil.copy(NODE / ".shellcheckrc", copy)
        included = {path: write_copy(path, copy) for path in SCRIPTS}
        used = STANDALONE.union(*included.values())
        passed = PASSED / digest([Path(shellcheck), Path(__file__), NODE / ".shellcheckrc"])
        passed.mkdir(parents=True, exist_ok=True)

        def check(path: str) -> list[str]:
            # helper.sh sources files without `include`
            sourced = [f"lib/{name}.sh" for name in sorted(included[path])] if "/" in path else SCRIPTS
            record = passed / digest([SCRIPTS[file] for file in (path, *sourced)])
            if record.exists():
                return []
            argv = [shellcheck, "--check-sourced", "--format=gcc", path]
            done = subprocess.run(argv, cwd=copy, capture_output=True, text=True, check=False)  # noqa: S603
            if done.returncode or done.stdout or done.stderr:
                return (done.stdout + done.stderr).splitlines() or [f"{path}: shellcheck failed"]
            record.touch()
            return []

        paths = [path for path in SCRIPTS if not path.startswith("lib/")]
        chosen = [path for path in paths if not wanted or any(part in path for part in wanted)]
        findings = {line for lines in pool.map(check, chosen) for line in lines}
    unused = [path for path, file in SCRIPTS.items() if path.startswith("lib/") and file.stem not in used]
    findings.update(f"{path}: no script includes it" for path in unused)
    findings = set(with_source_paths(list(findings), NODE))
    for rules in (shell_layers, shell_interfaces, shell_branches, shell_format):
        findings.update(rules.problems(NODE))
    sys.stdout.writelines(f"{line}\n" for line in sorted(findings))
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
