"""The last resorts for a node that is down or unreachable, with what each one costs. Offer a repair before them."""

DELETE_NODE = "delete a Node only if its machine is gone for good, because its pods are then deleted without eviction"


def abort_without(name: str) -> str:
    """The advice to end a run although ssh does not reach this node."""
    return (
        f"if it stays unreachable, `kubectl upgrade-cp abort --without {name}` ends the run, but reverts nothing on "
        "that machine"
    )
