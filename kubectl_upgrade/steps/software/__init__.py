"""Steps that put packages and images on a node, and remove the old ones."""
