"""Runs a command on a terminal of its own, and answers its questions."""

import os
import pty
import subprocess
from contextlib import suppress


def answer_on_a_terminal(command, question, keys):
    """Type `keys` whenever `question` appears. Returns the exit code and what the terminal showed."""
    ours, theirs = pty.openpty()
    process = subprocess.Popen(["setsid", "--wait", "--ctty", *command], stdin=theirs, stdout=theirs, stderr=theirs)
    os.close(theirs)
    shown, answered = b"", 0
    with process, os.fdopen(ours, "r+b", buffering=0) as terminal:
        with suppress(OSError):  # Linux reports a closed terminal as an error
            while chunk := terminal.read(4096):
                shown += chunk
                if shown.count(question) > answered:
                    terminal.write(keys.encode())
                    answered += 1
        return process.wait(), shown.decode()
