"""What the tool stores on the operator's machine: runs, their journals, and copies of backups."""
