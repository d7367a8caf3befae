# Which of these HOSTs accept connections on the port that this node's etcd member uses for its peers: `listening HOST`.

include repair-member

read_etcd_manifest || exit 0
for host; do
    echo "member - - https://$(local_host "$host"):${peer_url##*:}" | listening_peers | grep -q . && echo "listening $host" &
done
wait
