"""Static pod manifests for the tests of node scripts."""

from __future__ import annotations


def manifest(component: str, *flags: str, image: str = "") -> str:
    """A minimal manifest in kubeadm's layout. Lines that are appended to it belong to the container."""
    arguments = "".join(f"    - '{flag}'\n" if flag.endswith(":") else f"    - {flag}\n" for flag in flags)
    image = f"    image: {image}\n" if image else ""
    return f"spec:\n  containers:\n  - name: {component}\n{image}    command:\n    - {component}\n{arguments}"
