"""Runs the plugin while a test does something else, and prints its output as it arrives."""

import sys
import threading
from contextlib import contextmanager

LIMIT = 1200


class Client:
    def __init__(self, process):
        self.process = process
        self.output = ""
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def _read(self):
        for line in self.process.stderr:
            sys.stdout.write(line)
            sys.stdout.flush()
            self.output += line

    def wait(self):
        """Wait for the end of the output, and return the exit code."""
        code = self.process.wait(LIMIT)
        self._reader.join(10)
        return code


@contextmanager
def in_background(operator, *words):
    """Start a command. If it is still running at the end of this context, it is killed."""
    with operator.start(*words) as process:
        client = Client(process)
        try:
            yield client
        finally:
            process.kill()
            client.wait()
