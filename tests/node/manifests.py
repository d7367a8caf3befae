"""Static pods and their manifests for the tests of node scripts."""

STATIC_POD_UID = "0123456789abcdef" * 2


def manifest(component: str, *flags: str, image: str = "") -> str:
    """A minimal manifest in kubeadm's layout. Lines that are appended to it belong to the container."""
    arguments = "".join(f"    - '{flag}'\n" if flag.endswith(":") else f"    - {flag}\n" for flag in flags)
    image = f"    image: {image}\n" if image else ""
    return f"spec:\n  containers:\n  - name: {component}\n{image}    command:\n    - {component}\n{arguments}"


def in_container(component: str, *flags: str, uid: str = STATIC_POD_UID, container: str = "") -> str:
    """A command that runs a component with the mount of its termination log, as a container runtime does."""
    directory = f"/var/lib/kubelet/pods/{uid}/containers/{container or component}"
    log = f"mkdir -p {directory} && touch {directory}/0 /termination-log && mount --bind {directory}/0 /termination-log"
    return f"unshare --mount --propagation unchanged sh -c '{log} && exec {component} {' '.join(flags)}'"
