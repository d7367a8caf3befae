# The URLs that this node's etcd advertises, and `closed HOST:PORT ERROR` for each HOST:PORT that this node cannot connect to.
# An IPv6 address has no brackets.

include common repair-ports static-pod

manifest_flag etcd initial-advertise-peer-urls | sed 's/,.*//; s/^/peer-url /'
manifest_flag etcd advertise-client-urls | sed 's/,.*//; s/^/client-url /'
for address; do
    target=$(local_host "${address%:*}"):${address##*:}
    can_connect "$target" || can_connect "$target" || echo "closed $address $why" &
done
wait
