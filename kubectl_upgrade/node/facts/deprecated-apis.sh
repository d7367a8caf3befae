#!/bin/sh
# From the metrics of this node's API server: the deprecated APIs that were requested since it started (`api`), the alpha and beta
# APIs that were (`requested`), and the built-in resources that have objects (`stored`). Each line has the labels of one series.
# For example, `apiserver_requested_deprecated_apis{LABELS} 1` becomes `api LABELS`. Series with the value 0 are dropped. The line
# `code STATUS` has the HTTP status; `ended CODE`, curl's exit code, is only used within this script.

include local-apiserver

server=$(local_apiserver) || exit 1
# the metrics of a big cluster are megabytes long, so they are filtered in this pipe; grep drops histograms faster than sed
found=$({
    query_apiserver admin.conf "$server/metrics" 20
    # a truncated response has status 200, too
    printf '\nended %s\n' "$?"
} | grep -av -e '_bucket{' -e '_sum{' -e '_count{' |
    sed -n 's/^apiserver_requested_deprecated_apis{\(.*\)} [1-9].*/api \1/p; s/^[0-9][0-9][0-9]$/code &/p; s/^ended /&/p
    s/^apiserver_\(storage\|resource\)_objects{\(.*k8s\.io".*\)} [1-9].*/stored \2/p
    s/^apiserver_request_total{\(code="2.*k8s\.io",resource="[a-z].*version="v[0-9]*[ab][a-z0-9]*"\)} [1-9].*/requested \1/p')
code=$(printf '%s\n' "$found" | sed -n 's/^code //p' | tail -n 1)
ended=$(printf '%s\n' "$found" | sed -n 's/^ended //p')
if [ "$code $ended" != "200 0" ]; then
    echo "$server/metrics answered ${code:-nothing}, curl exited with $ended" >&2
    exit 1
fi
printf '%s\n' "$found" | sed '/^ended /d'
