# What could keep this control plane from getting new etcd data, or from trying a restore. Prints nothing without a stacked etcd.

include repair-member free-space static-pod

read_etcd_manifest || exit 0
# For root, only a read-only file system or an immutable directory is not writable.
find_existing "$data_dir"
if [ ! -w "$existing" ]; then
    echo "read-only $existing"
fi
{
    manifest_environment etcd | sed -n 's/^ETCD_QUOTA_BACKEND_BYTES=//p'
    manifest_flag etcd quota-backend-bytes
} | tail -n 1 | grep -Ex -e '-?[0-9]+' | sed 's/^/quota /'
measure_disks /var/lib/upgrade-cp | awk '{ print "free-mib", int($1 / 1024); print "threshold-mib", int($2 / 1024) }'
encryption=$(host_path kube-apiserver "$(manifest_flag kube-apiserver encryption-provider-config)")
if [ -f "$encryption" ]; then
    sed -n 's,^[^#]*\(unix:///@[A-Za-z0-9._/-]*\).*,abstract-socket \1,p' "$encryption"
fi
