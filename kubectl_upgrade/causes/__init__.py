"""Says why a node or a control plane does not work, for `check`, `plan --repair` and failed waits.

`chain.py` finds the first broken link in the fact `health`, and `last_error.py` quotes that component's own error, so
that an unknown cause is named too. `known.py` adds the fix for common causes. `last_warning.py` asks a pod's
events instead, and `crashes.py` the log of its container.
"""

from kubectl_upgrade.causes.chain import Cause, first_cause, rejected_request

__all__ = ["Cause", "first_cause", "rejected_request"]
