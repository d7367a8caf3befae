"""Fills a downloads directory on a machine that has internet access."""
