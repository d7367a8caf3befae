"""What `apply` verifies before it changes anything: drift, checks, permissions, and who holds the lock."""
