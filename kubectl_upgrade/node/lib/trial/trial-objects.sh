# Read every stored object through the new API server.

include error-logs pod-root trial-components trial-data trial-errors

# kinds_of URL: print a line `RESOURCE.GROUP VERSION PATH STATUS` for each kind that can be listed, preferred versions first.
# STATUS is `status` if it has that subresource, else `-`. Aggregated APIs are left out: their servers are
# unreachable in a trial, and store their objects themselves.
kinds_of() {
    local deadline root late
    set_deadline 60
    while :; do
        for root in api apis; do
            trial_curl --header \
                "Accept: $(printf 'application/json;g=apidiscovery.k8s.io;v=%s;as=APIGroupDiscoveryList,' v2 v2beta1)application/json" \
                "$1/$root?pretty=true"
        done | parse_discovery >"$trial_dir/kinds"
        trial_curl "$1/apis/apiregistration.k8s.io/v1/apiservices?pretty=true" | aggregated_apis >"$trial_dir/elsewhere"
        # Wait for the API versions that are not served yet, except the aggregated ones, which never will be.
        late=$(sed -n 's/^late //p' "$trial_dir/kinds" | grep -Fxvf "$trial_dir/elsewhere")
        if [ -z "$late" ] && grep -q '^apiservices\.' "$trial_dir/kinds"; then
            break
        fi
        before_deadline || fail_too_slow "does not serve ${late:-its APIs}"
        sleep 0.5
    done
    grep -v '^late ' "$trial_dir/kinds"
}

# Read a pretty-printed APIGroupDiscoveryList, and print the lines that kinds_of describes, such as `deployments.apps v1
# /apis/apps/v1/deployments status`. Also print `late GROUP/VERSION` for a version whose discovery is not current. The indentation
# tells a group's fields from those of its versions, their resources, and their verbs and subresources.
parse_discovery() {
    awk '
        function value(    found) { found = $0; sub(/^[^:]*: "/, "", found); sub(/",?$/, "", found); return found }
        function end_resource() {
            if (resource != "" && lists && resource != "componentstatuses")
                print resource "." (group == "" ? "core" : group), version, base "/" resource, status
            resource = ""
        }
        /^      "metadata": / { group = "" }
        /^        "name": "/ { group = value() }
        /^          "version": "/ { version = value(); base = (group == "" ? "/api/" : "/apis/" group "/") version }
        /^              "resource": "/ { end_resource(); resource = value(); lists = 0; status = "-" }
        /^                "list"/ { lists = 1 }
        /^                  "subresource": "status"/ { status = "status" }
        /^          "freshness": "/ { end_resource(); if (value() != "Current") print "late " group "/" version }
    '
}

# Read a pretty-printed list of APIServices, and print GROUP/VERSION of each aggregated API, which is one that has a `service`.
aggregated_apis() {
    awk '
        function value(    found) { found = $0; sub(/^[^:]*: "/, "", found); sub(/",?$/, "", found); return found }
        /^    {/ { elsewhere = 0 }
        /^        "service": {/ { elsewhere = 1 }
        /^        "group": "/ { group = value() }
        /^        "version": "/ { version = value() }
        /^    }/ && elsewhere { print group "/" version }
    '
}

# List all objects of every kind, and fail if one cannot be read. Sets `keys` and `kinds` to the number of etcd's keys and of kinds.
# It requests tables without objects: the API server still decodes each object, and no Secret is written to disk.
read_objects() {
    keys=$(trial_etcdctl get --prefix "$(storage_prefix)/" --count-only -w fields | sed -n 's/^"Count" : //p')
    kinds_of "$url" >"$trial_dir/new-kinds"
    awk '!seen[$1]++ { print $3 "?limit=500&includeObject=None" }' "$trial_dir/new-kinds" >"$trial_dir/next"
    kinds=$(wc -l <"$trial_dir/next")
    if grep -q . "$trial_dir/kept-apart"; then
        info "not read: $(sort -u "$trial_dir/kept-apart" | paste -s -d ' '), which --etcd-servers-overrides keeps elsewhere"
    fi
    mkdir -p "$trial_dir/answers"
    while [ -s "$trial_dir/next" ]; do
        read_pages
    done
}

# Request all paths in $trial_dir/next with one curl; $trial_dir/next then lists their following pages.
read_pages() {
    local number path answer more code
    awk -v url="$url" -v folder="$trial_dir/answers" '
        { printf "url = \"%s%s\"\noutput = \"%s/%d\"\n", url, $0, folder, NR }
    ' "$trial_dir/next" >"$trial_dir/pages"
    trial_curl --globoff --retry 6 --header "Accept: application/json;as=Table;v=v1;g=meta.k8s.io,application/json" \
        --write-out '%{http_code}\n' --config "$trial_dir/pages" >"$trial_dir/codes"
    paste -d ' ' "$trial_dir/codes" "$trial_dir/next" >"$trial_dir/asked"
    : >"$trial_dir/next"
    number=0
    while read -r code path; do
        number=$((number + 1))
        answer=$trial_dir/answers/$number
        if [ "$code" = 200 ]; then
            more=$(head -c 4000 "$answer" | sed -n 's/.*"metadata":{[^}]*"continue":"\([^"]*\)".*/\1/p')
            [ -z "$more" ] || echo "${path%%\?*}?limit=500&includeObject=None&continue=$more" >>"$trial_dir/next"
        else
            case $code in 000 | 410 | 429 | 504)
                component_runs kube-apiserver || fail_exited kube-apiserver
                fail_too_slow "did not answer in time for ${path%%\?*}"
                ;;
            esac
            fail_unreadable "${path%%\?*}" "$answer"
        fi
    done <"$trial_dir/asked"
    rm -f "$trial_dir/answers/"*
}

# fail_too_slow WHAT: what does not work in the trial would not work after the upgrade either.
fail_too_slow() {
    fail "the API server of $version $1: $(logged_error <"$trial_dir/kube-apiserver/log")" \
        "check what it waits for, then apply again; or $without_trial"
}

# fail_unreadable PATH ANSWER_FILE: the list at PATH has failed. Request its objects one by one, and fail with the names of those
# that the API server cannot decode. If the list only needs a webhook or an aggregated API, say so and return.
fail_unreadable() {
    local message resource objects key name path code
    message=$(sed -n 's/.*"message":"\(.*\)","reason.*/\1/p; s/.*"message":"\(.*\)","code.*/\1/p' "$2" | head -n 1 | cut -c 1-300)
    case $message in
        *webhook* | *"unable to handle the request"* | *"service unavailable"*)
            info "not read: $1 depends on a webhook or an aggregated API, which is unreachable in a trial"
            return
            ;;
    esac
    resource=${1##*/}
    objects=
    for key in $(trial_etcdctl get --prefix "$(storage_prefix)/" --keys-only | grep "/$resource/" | head -n 2000); do
        name=${key##*"/$resource/"}
        case $name in
            */*) path=${1%/*}/namespaces/${name%%/*}/$resource/${name#*/} ;;
            *) path=$1/$name ;;
        esac
        code=$(trial_curl --output /dev/null --write-out '%{http_code}' "$url$path")
        if [ "$code" != 200 ] && [ "$code" != 404 ]; then
            objects="$objects $resource $name"
        fi
    done
    fail "the API server of $version cannot read what is stored as${objects:- $1}: ${message:-no answer}" \
        "rewrite these objects with the version that runs now, or save and delete them, then apply again; nothing was changed"
}
