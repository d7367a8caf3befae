"""The effects of pulling and mounting container images."""

from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.steps.effects import Effects, Site, command, only, other

# node/lib/runtime/containerd-snapshots.sh. Everything else that a trial does stays in its own namespaces.
TRIAL_EFFECTS = (command("ctr snapshots {unpack,view,label,rm} *", "temporary views of images"),)
# node/lib/runtime/sandbox-image.sh
SANDBOX_IMAGE = tuple(
    only("if the sandbox image is missing", command("{crictl,ctr} [images] pull *"), other("pulls it through CRI"))
)


def pull_images(version: Version, site: Site, note: str = "") -> Effects:
    """The effects of node/actions/pull-images.sh."""
    through_kubeadm = command("kubeadm config images pull", note or f"those of {version}")
    if site.is_control_plane:
        yield through_kubeadm
        yield from only("if kubeadm cannot pull an image", command("{crictl,ctr} [images] pull *"))
    else:
        yield command(f"{{crictl,ctr}} [images] pull */{{kube-proxy:{version},coredns:*,pause:*}}")
        yield from only("if only kubeadm can call the runtime", through_kubeadm)
    yield from only("if crictl is not installed", other("pulls these images through CRI"))
    yield from SANDBOX_IMAGE
