"""Reports what a run has done: its progress, its summary, and its report."""
