"""Checks of add-ons and admission webhooks."""
