# The API server on this node, queried at its own address with the kubelet's credentials.

include common kubeconfig local-apiserver

server=$(local_apiserver) || exit 1
call_api kubelet.conf "$server/readyz"
case $code in
    000) code=0 ;;
    [1-5][0-9][0-9]) ;;
    *) die "curl: $answer$code" ;;
esac
# keep only the failed checks
echo "readyz $code $(printf '%s\n' "$answer" | grep -v '^\[+\]' | one_line 500)"
[ "$code" != 0 ] && call_api kubelet.conf "$server/version" || exit 0
printf '%s\n' "$answer" | sed -n 's/.*"gitVersion": *"\([^"]*\)".*/version \1/p'
