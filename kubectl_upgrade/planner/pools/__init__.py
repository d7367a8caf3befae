"""Decides which workers a plan upgrades, in which pools, and whether they are drained."""
