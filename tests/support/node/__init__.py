"""Helpers for the tests of scripts that run on nodes."""
