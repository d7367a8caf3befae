"""Calls of the helper on a node, and the position of each argument."""

RUN, OWNER = "0123456789abcdef" * 2, "0" * 16
UNIT = "upgrade-cp-01234567-0123456789ab-1"
# each verb with valid arguments
CALLS = (
    ("fence", RUN, "1", OWNER),
    ("start", RUN, "1", OWNER, UNIT, "print", "v1.35.4"),
    ("run", UNIT, "print", "v1.35.4"),
    ("wait", UNIT, "0", "0"),
    ("stop", RUN, "1", OWNER, UNIT),
    ("release", RUN, "1", OWNER),
    ("fetch", RUN, "1", OWNER, "v1.35.4", "etcd.db"),
)
PLACES = [(call, local_node) for call in CALLS for local_node in range(len(call))]
