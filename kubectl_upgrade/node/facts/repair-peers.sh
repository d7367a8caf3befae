# Whether these HOSTs accept connections on the port that this node's etcd member uses for its peers. Prints `listening HOST`,
# `refused HOST`, or `silent HOST` if the attempt times out.

include common etcd-member repair-member

read_etcd_manifest || exit 0
for host; do
    {
        output=$(etcd_curl "https://$(local_host "$host"):${peer_url##*:}/version" --output /dev/null --write-out '\n%{time_connect}')
        case $?:$(last_line "$output") in
            *:*[1-9]*) echo "listening $host" ;;
            28:*) echo "silent $host" ;;
            7:*) echo "refused $host" ;;
        esac
    } &
done
wait
