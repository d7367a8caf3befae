"""The actions that a node or a client may stop early, and the exit codes that say which of the two did."""

# the node has ended the work, because its live API server became much slower
ENDED_BY_NODE = 79
# a client has asked for it, with the verb `stop` of helper.sh
ENDED_ON_REQUEST = 80

# they work on a copy of the cluster, so they can end at any moment
DISPOSABLE_ACTIONS = frozenset({"try-control-plane", "forecast-drains"})
# replace-control-plane obeys a request only while it repeats the trial, before it has changed anything
STOPPABLE_ACTIONS = DISPOSABLE_ACTIONS | {"replace-control-plane"}
