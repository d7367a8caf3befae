"""Groups of flags that commands share, and their validation."""
