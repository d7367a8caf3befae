"""Renders the report of a run as Markdown, HTML, JSON or YAML."""
