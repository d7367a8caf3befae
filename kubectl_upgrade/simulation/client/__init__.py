"""The parts of the World interface, as one process of the tool sees the simulated cluster."""
