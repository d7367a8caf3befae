"""Converts the values that settings files of earlier releases may have."""

_RENAMED = {("ssh.bundle", "brought"): "uploaded"}


def convert_setting(key: str, value: str) -> str:
    """Today's name for the value of this setting."""
    return _RENAMED.get((key, value), value)
