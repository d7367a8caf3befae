"""What commands print about plans, runs, backups and terms, in each output format."""
