apiVersion: krew.googlecontainertools.github.com/v1alpha2
kind: Plugin
metadata:
  name: upgrade-cp
spec:
  version: v$version
  homepage: $repository
  shortDescription: Upgrade kubeadm clusters from a reviewed plan
  description: |
    Inspects a kubeadm cluster and writes an upgrade plan as YAML, with the
    findings of its checks and every step on every node. After you have reviewed
    the plan, the plugin runs exactly those steps over ssh: on control planes,
    etcd, kubelets and workers. It refuses the plan if a control plane has
    changed, and continues where it stopped after any interruption.
  caveats: |
    Needs ssh access to every node, as root or as a user with passwordless sudo.
    The host keys of the nodes must be known.
  platforms:
  - selector:
      matchLabels:
        os: $os
        arch: $arch
    uri: $repository/releases/download/v$version/$archive
    sha256: $sha256
    bin: kubectl-upgrade_cp
    files:
    - from: upgrade-cp/*
      to: .
