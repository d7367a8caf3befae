"""The entry point: runs a command and turns errors into exit codes."""

import errno
import gc
import os
import sys
import threading
from contextlib import suppress
from pathlib import Path

from kubectl_upgrade import full_version
from kubectl_upgrade.cli.app import PROG, app
from kubectl_upgrade.cli.connecting.password_sources import take_from_environment
from kubectl_upgrade.cli.terminal.start_time import record_start
from kubectl_upgrade.model.errors import UpgradeError, UsageError

BUG_IN_DIFF = 70
_OBJECTS_BETWEEN_COLLECTIONS = 20_000
_FULL = {errno.ENOSPC, errno.EDQUOT}


def main() -> None:
    """Run the command, then exit immediately without waiting for threads that still have pending requests."""
    record_start()
    collect_garbage_less_often()
    try:
        run_command()
    except SystemExit as end:
        if threading.active_count() > 1 and isinstance(end.code, int | None):
            with suppress(OSError, ValueError):  # for a closed output, the interpreter prints the error
                sys.stdout.flush()
                sys.stderr.flush()
                os._exit(end.code or 0)
        raise


def collect_garbage_less_often() -> None:
    """Raise the collector's threshold. By default, each list of a large cluster's pods makes it scan all objects."""
    gc.set_threshold(_OBJECTS_BETWEEN_COLLECTIONS)


def run_command() -> None:
    """Run the command and exit with a code of model/errors.py. Tracebacks go to a file, never to the terminal."""
    take_from_environment()
    # if the caller has closed a stream, use /dev/null, so that messages cannot end up in the data output
    for stream in ("stdout", "stderr"):
        if getattr(sys, stream) is None:
            setattr(sys, stream, os.fdopen(os.open(os.devnull, os.O_WRONLY), "w"))
    try:
        if sys.argv[1:2] == ["__complete"]:
            from kubectl_upgrade.cli.completion import answer_kubectl

            del sys.argv[1]
            answer_kubectl()
        else:
            app(prog_name=PROG)
    except UpgradeError as error:
        from kubectl_upgrade.cli.terminal.output import print_error

        print_error(error)
        sys.exit(error.exit_code)
    except Exception as error:  # noqa: BLE001 - a bug: its traceback goes to a file, not to the terminal
        from kubectl_upgrade.cli.terminal.output import notify

        if getattr(error, "errno", None) in _FULL:
            _drop_stdout()
            notify("error: cannot write the output: no space left on device\n   -> free some space, then run it again")
            sys.exit(UsageError.exit_code)
        notify(f"error: this is a bug in upgrade-cp; nothing on the nodes was killed. Details: {keep_traceback()}")
        notify(
            "   -> please report it with that file; it is safe to run `apply` again, which continues where it stopped"
        )
        # exit code 1 of `diff` means that something differs
        sys.exit(BUG_IN_DIFF if "diff" in sys.argv else 1)


def _drop_stdout() -> None:
    """Discard buffered output: the interpreter would try to write it again, and print another error."""
    os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())


def keep_traceback() -> Path:
    """Write the traceback to a private file in the state directory or the temporary directory. Returns its path."""
    import traceback
    from datetime import UTC, datetime
    from pathlib import Path
    from tempfile import NamedTemporaryFile

    from kubectl_upgrade.text.redaction import redacted
    from kubectl_upgrade.world.state.directory import default_root, private_directory

    text = f"upgrade-cp {full_version()}, Python {sys.version}\n\n{traceback.format_exc()}"
    try:
        directory = str(private_directory(default_root()))
    except OSError, UpgradeError:
        directory = None
    name = f"upgrade-cp-bug-{datetime.now(UTC):%Y%m%dT%H%M%S}-"
    with NamedTemporaryFile("w", prefix=name, suffix=".txt", dir=directory, delete=False) as kept:
        kept.write(redacted(text))
    return Path(kept.name)
