"""Run a command, and write its exit code, duration, CPU time and peak memory to a file descriptor.

Linux never reports a lower peak memory for a process than its parent had when it started. This script is therefore
the parent of each measured command, and imports nothing that would raise its own peak above 10 MiB.
"""

import os
import signal
import sys
import time


def main(report: int, argv: list[str]) -> None:
    """The command inherits the environment and the standard streams."""
    os.set_inheritable(report, False)  # noqa: FBT003 - takes no keywords
    began = time.perf_counter()
    # Python ignores these signals, and the command would inherit that.
    pid = os.posix_spawnp(argv[0], argv, os.environ, setsigdef=(signal.SIGPIPE, signal.SIGXFSZ))
    _, status, used = os.wait4(pid, 0)
    seconds = time.perf_counter() - began
    code = os.waitstatus_to_exitcode(status)
    os.write(report, f"{code} {seconds} {used.ru_utime + used.ru_stime} {used.ru_maxrss}".encode())


if __name__ == "__main__":
    main(int(sys.argv[1]), sys.argv[2:])
