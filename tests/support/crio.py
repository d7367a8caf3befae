"""Excerpts of what CRI-O 1.33.13, crictl 1.37 and Calico v3.31.7 have printed on a real cluster."""

from pathlib import Path


def real_output(name: str) -> str:
    return (Path(__file__).parents[1] / "data/cri-o" / f"{name}.txt").read_text()
