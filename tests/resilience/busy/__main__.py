"""The command of `make busy`."""

import sys

from tests.resilience.busy import main

sys.exit(main(sys.argv[1:]))
