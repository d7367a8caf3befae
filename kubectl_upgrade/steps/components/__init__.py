"""Steps that upgrade or restore the control plane, etcd and the kubelet."""
