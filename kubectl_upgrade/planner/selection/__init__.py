"""Chooses from the facts what the user has not specified: releases, feature gates and backups."""
