"""Machines like Ubuntu's on which Kubernetes is not installed. The lab's mirrors have its packages and flannel."""

from tests.lab.add_ons import images
from tests.lab.layouts.base import Layout


class Bare(Layout):
    images = staticmethod(images.build)

    def files(self) -> dict[str, bytes]:
        """Not even apt's source for Kubernetes."""
        return {}
