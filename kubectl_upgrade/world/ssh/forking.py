"""Makes it safe that `sh` forks while other threads run.

A forked child inherits every lock as it is, but not the threads that would release them. Until it executes its program,
the child of `sh` only makes system calls and allocates memory, and both Python and the C library reset the locks that
this needs. The exception is the garbage collector, which can run any finalizer there, such as one that writes to stderr
while another thread holds that stream's lock. `sh` disables the collector around its fork, but a thread that has just
forked enables it again for the next one. So it is disabled here, for as long as any thread is starting a program.
"""

import gc
import threading
import warnings
from collections.abc import Iterator
from contextlib import contextmanager

_lock = threading.Lock()
_forking_threads: set[int] = set()


@contextmanager
def safe_fork() -> Iterator[None]:
    """Start a program with `sh` in this context, and wait for it outside."""
    with _lock:
        if not _forking_threads:
            gc.disable()
            warnings.filterwarnings("ignore", r".* use of fork\(\) may lead to deadlocks", DeprecationWarning, r"sh\Z")
        _forking_threads.add(threading.get_ident())
    try:
        yield
    finally:
        with _lock:
            _forking_threads.remove(threading.get_ident())
            if not _forking_threads:
                gc.enable()
