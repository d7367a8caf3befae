"""See the package's docstring."""

import sys

from tests.resilience.results import main

sys.exit(main(sys.argv[1:]))
