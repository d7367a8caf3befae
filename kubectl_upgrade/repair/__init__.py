"""Repairs a control plane over ssh, without the API.

`plan --repair` finds the nodes (`discovery/`), chooses a repair (`diagnosis/`), and writes its plan (`plans/`).
`apply` runs that plan (`execution/`).
"""
