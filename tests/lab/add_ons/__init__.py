"""Real add-ons for the layouts, built from pinned Go modules and installed from their projects' manifests."""
