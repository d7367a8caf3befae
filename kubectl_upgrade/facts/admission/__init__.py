"""Finds the admission webhooks and policies that could reject an upgrade's requests."""
