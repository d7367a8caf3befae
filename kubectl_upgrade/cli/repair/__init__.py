"""What `plan`, `apply`, `status` and `abort` do for a repair."""
