"""Real add-ons for the layout `typical`, built from pinned Go modules and installed from their projects' manifests."""
