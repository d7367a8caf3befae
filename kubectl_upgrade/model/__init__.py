"""Data types that the other packages share: facts, versions, journal events and errors."""
