"""The state that all parts of a run share: its options, lock, journal and events."""
