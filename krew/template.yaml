apiVersion: krew.googlecontainertools.github.com/v1alpha2
kind: Plugin
metadata:
  name: upgrade-cp
spec:
  version: v$version
  homepage: "$homepage"
  shortDescription: Upgrade kubeadm clusters from a reviewed plan
  description: |
    Inspects a kubeadm cluster and writes an upgrade plan as YAML, with the
    results of its preflight checks and every step for every node. After you
    have reviewed the plan, the plugin runs exactly those steps over ssh to
    upgrade the control plane, etcd and the kubelets. It refuses the plan if a
    control plane node has changed, and resumes after any interruption.
  caveats: |
    Requires ssh access to every node, as root or as a user with sudo.
    To add the nodes' host keys to known_hosts, run: kubectl upgrade-cp host-keys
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
