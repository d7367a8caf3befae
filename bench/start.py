"""Compare the tool's startup time with an empty typer application and kubectl, and time a refused connection."""

import shutil
import subprocess
import sys
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

from bench.figures import print_figure, run_measured
from kubectl_upgrade.model.errors import AccessError
from tests.world.api_server import closed_url, kubeconfig

_ROUNDS = 9
_BARE = "import typer; app = typer.Typer(rich_markup_mode=None); app.command()(lambda: None); app()"


def main() -> None:
    """Run the commands in turn and print their CPU time, which depends less on other load than elapsed time."""
    ours = [sys.executable, "-c", "from kubectl_upgrade.cli.main import main; main()"]
    programs = {
        "help": [*ours, "--help"],
        "version": [*ours, "--version"],
        "bare-typer": [sys.executable, "-c", _BARE, "--help"],
    }
    if kubectl := shutil.which("kubectl"):
        programs["kubectl-version"] = [kubectl, "version", "--client"]
    rounds = [{name: run_measured(argv).cpu_seconds for name, argv in programs.items()} for _ in range(_ROUNDS)]
    taken = {name: median(one[name] for one in rounds) for name in programs}
    for name in ("help", "version"):
        print_figure(f"{name}-to-bare-typer", taken[name] / taken["bare-typer"], "ratio", "<= 1.3")
    for name, seconds in taken.items():
        print_figure(name, 1000 * seconds, "ms", "<= 400" if name in {"help", "version"} else "none")
    with TemporaryDirectory() as folder:
        refused = [*ours, "check", "--kubeconfig", kubeconfig(Path(folder), closed_url(), {"token": "t"})]
        tries = [
            run_measured(refused, stderr=subprocess.DEVNULL, exit_code=AccessError.exit_code) for _ in range(_ROUNDS)
        ]
    print_figure("connection-refused", 1000 * median(one.cpu_seconds for one in tries), "ms", "<= 600")


if __name__ == "__main__":
    main()
