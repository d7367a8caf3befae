"""What surrounds a run on the command line: the confirmation before it, and the hook and advice after it."""
