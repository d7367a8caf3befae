"""Verifies on real clusters that `show --node` lists everything that a plan changes. See README.md."""
