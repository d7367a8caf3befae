"""Reads *facts* from a cluster's API and from its nodes, without changing anything.

The modules here read API objects. Those in `hosts/` parse what the scripts in node/facts printed on a node. `gather.py`
reads all facts that a plan needs.
"""
