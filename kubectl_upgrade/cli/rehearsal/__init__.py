"""The demo and the injected faults of `rehearse`."""
