"""Checks of operating system updates and reboots."""
