"""Runs atheris on the plan reader.

`python -m tests.hostile.coverage_guided -runs=N [CORPUS]`, with libFuzzer's own options.
"""

import sys
import time

import atheris

with atheris.instrument_imports(include=["kubectl_upgrade.planfile", "kubectl_upgrade.model", "kubectl_upgrade.text"]):
    from tests.hostile.guard import forbid
    from tests.hostile.show_plan import show_plan


# CPU time, as libFuzzer's own limit also counts other load on this machine
LONGEST_SECONDS = 2


def _check(data: bytes) -> None:
    began = time.process_time()
    show_plan(data)
    took = time.process_time() - began
    if took > LONGEST_SECONDS:
        raise AssertionError(f"it took {took:.1f} s")


def main() -> None:
    """Run until the first bug. libFuzzer prints where it is saved."""
    atheris.Setup(sys.argv, _check)
    forbid()
    atheris.Fuzz()


if __name__ == "__main__":
    main()
