"""Builds a release with `make dist`: a standalone binary, its archive, and the manifest for krew."""
