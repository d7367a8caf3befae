"""Kubeconfigs of a node."""


def kubeconfig(server: str = "https://127.0.0.1:6443", authority: str = "", **user: str) -> str:
    """One in kubeadm's layout. Values are not quoted, and lines that are appended to it belong to the user."""
    data = f"    certificate-authority-data: {authority}\n" if authority else ""
    fields = "".join(f"    {key.replace('_', '-')}: {value}\n" for key, value in user.items())
    return (
        f"apiVersion: v1\nclusters:\n- cluster:\n{data}    server: {server}\n  name: kubernetes\n"
        "contexts:\n- context:\n    cluster: kubernetes\n    user: default\n  name: default\n"
        f"current-context: default\nkind: Config\nusers:\n- name: default\n  user:\n{fields}"
    )
