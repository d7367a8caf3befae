"""Cordons and drains a node, and uncordons it afterwards."""
