"""Runs the program in this process, as a new Python process would need a second for its imports."""

import io
import os
import sys
from contextlib import ExitStack, redirect_stderr, redirect_stdout
from pathlib import Path
from subprocess import CompletedProcess

import pytest

from kubectl_upgrade.cli.main import run_command
from tests.support import following

PROGRAM = Path(sys.executable).with_name("kubectl-upgrade_cp")


def run_program(*words: object, stdin: str = "", typed: str = "") -> CompletedProcess[str]:
    """With `typed`, stdin is a terminal on which the user has typed that."""
    input_stream, out, err = (io.TextIOWrapper(io.BytesIO(), encoding="utf-8", write_through=True) for _ in range(3))
    input_stream.write(stdin)
    input_stream.seek(0)
    argv = [str(PROGRAM), *map(str, words)]
    with pytest.MonkeyPatch.context() as patch, redirect_stdout(out), redirect_stderr(err), ExitStack() as files:
        if typed:
            keyboard, input_stream = (
                files.enter_context(os.fdopen(end, mode)) for end, mode in zip(os.openpty(), "wr", strict=True)
            )
            print(typed, end="", file=keyboard, flush=True)
        patch.setattr(sys, "argv", argv)
        patch.setattr(sys, "stdin", input_stream)
        with pytest.raises(SystemExit) as ended:
            run_command()  # main() would end this whole process if it has other threads
    stdout, stderr = (stream.buffer.getvalue().decode() for stream in (out, err))
    following.notice_call(argv[1:], stdout, stderr)
    return CompletedProcess(argv, ended.value.code or 0, stdout, stderr)
