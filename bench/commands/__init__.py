"""Time and memory of the commands that need no cluster."""
