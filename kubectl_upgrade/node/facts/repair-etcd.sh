# This node's etcd member and its data, whether or not it runs or has quorum. Prints nothing on a node without a stacked etcd.

include repair-member

[ -e "$etcd_manifest" ] || exit 0
read_etcd_manifest || die "$etcd_manifest does not specify etcd's name, peer URL and data directory"
echo "peer-url ${peer_url%%,*}"
echo "client-url $(manifest_flag etcd advertise-client-urls | cut -d , -f 1)"
echo "tag $(manifest_tag etcd)"
manifest_flag etcd initial-cluster | tr ',' '\n' | sed 's/^/initial-member /'
manifest_value etcd word | grep -E '^--(wal-dir|config-file|force-new-cluster)' | grep -v '=false$' | sed 's/=.*//; s/^/unsupported /'

if database=$(read_database "$member_dir/snap/db"); then
    echo "$database" | grep '^revision '
    ls "$member_dir"/wal/*.wal >/dev/null 2>&1 || echo "no-log yes"
    echo "bytes $(stat -c %s "$member_dir/snap/db")"
    echo "written $({ stat -c %Y "$member_dir"/wal/*.wal 2>/dev/null || stat -c %Y "$member_dir/snap/db"; } | sort -n | tail -n 1)"
fi
members=$(echo "$database" | grep '^member ')
if member_answers; then
    echo "status $(printf '%s\n' "$status" | tail -n 1)"
    ! member_is_empty || echo "empty yes"
    if member_has_quorum; then
        echo "alarms $(printf '%s\n' "$alarms" | tail -n 1)"
        ! listed=$(list_members) || members=$listed
    fi
fi
# A member that crash-loops has already exited again.
if [ -n "$member" ] && [ -e "$member/exe" ]; then echo "running yes"; else echo "error $(last_error etcd)"; fi
echo "$members"
