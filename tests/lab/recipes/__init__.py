"""What the official images and packages contain, according to the recipes from which they are built.

No real image or package was available for a comparison. These are the known differences:

- Images have at most two layers, are uncompressed and for amd64 only, and have no labels.
- The distroless base has the files of the nodes' Debian, including /etc/os-release, and no dpkg metadata.
- /go-runner is v1.37's kube-log-runner in every version.
- Components up to v1.34.3 also have the dynamic loader, which conda-forge's builds need.
- kube-proxy's iptables always uses nftables, where the real wrapper chooses the node's variant. It has no ebtables.
- etcd's images without etcdutl lack the migration tool and older binaries. From 3.5.23 on, they follow 3.6's recipe.
- CoreDNS has only the plugins of kubeadm's Corefile.
- Packages have no documentation, compression or dependency on libc. The kubelet's scripts follow the systemd macros of
  debbuild and upstream systemd, where the Open Build Service expands the real ones.
- kubernetes-cni has Debian's plugins, and cri-tools the lab's one crictl, whatever their version says.
"""
