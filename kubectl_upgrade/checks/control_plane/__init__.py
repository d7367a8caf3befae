"""Checks that control plane nodes respond, and can be tested and restarted."""
