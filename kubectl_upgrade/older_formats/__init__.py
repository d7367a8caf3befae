"""Converts what earlier releases stored to today's formats, while it is read. No other package knows those formats.

The modules work on plain documents (mappings, lists and strings), so they do not change when today's classes do.
"""
