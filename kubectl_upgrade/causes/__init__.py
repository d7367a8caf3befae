"""Says why a node or a control plane does not work, for both `check` and `plan --repair`.

`chain.py` finds the first broken link in the fact `health`, and `last_error.py` quotes that component's own error, so
that an unknown cause is named too. `known.py` adds the fix for common causes.
"""

from kubectl_upgrade.causes.chain import Cause, first_cause

__all__ = ["Cause", "first_cause"]
