"""Repair plans: their classes, steps and order, and their file."""
