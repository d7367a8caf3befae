"""What `check`, `plan` and `rollback` share: running the checks, and verifying and writing the plan."""
