"""What the user sees in a terminal: messages, findings, progress and the summary."""
