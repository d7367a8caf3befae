# The API server on this node, queried at its own address with the kubelet's credentials.
# Prints `readyz STATUS TEXT`, where the status is 0 if there was no response, and then `version v1.N.P` if the server reports it.

include common kubeconfig local-apiserver

server=$(local_apiserver) || exit 1
# this fact is polled, so both requests share one curl and one connection
responses=$(curl_as /etc/kubernetes/kubelet.conf --user-agent upgrade-cp --connect-timeout "$((3 * SLOWNESS))" \
    --max-time "$((8 * SLOWNESS))" --fail-early --write-out '\nhttp-status=%{http_code}\n' "$server/readyz" "$server/version")
# `responses` has each body, followed by a line `http-status=CODE`. `answer` starts at the first code, that of /readyz.
answer=${responses#*http-status=}
case $answer in
    000*) code=0 ;;
    [1-5][0-9][0-9]*) code=${answer%%[!0-9]*} ;;
    *) die "curl: $responses" ;;
esac
# keep only the failed checks
echo "readyz $code $(printf '%s' "${responses%%http-status=*}" | grep -v '^\[+\]' | one_line 500)"
[ "$code" != 0 ] || exit 0
# if the server has closed the connection, curl could not open another: it can read the credentials only once
case $answer in *http-status=200) ;; *) call_api kubelet.conf "$server/version" || exit 0 ;; esac
printf '%s\n' "$answer" | sed -n 's/.*"gitVersion": *"\([^"]*\)".*/version \1/p'
