# Read every stored object through the new API server.

include trial-programs trial-findings

# kinds_of URL: print a line `RESOURCE.GROUP VERSION PATH STATUS` for each kind that can be listed, preferred versions first.
# STATUS is `status` where that is a part of its own, else `-`. APIs that programs of the cluster serve are not among them:
# nobody reaches these programs in here, and they keep their objects themselves.
kinds_of() {
    local end root late
    end=$(($(seconds_since_boot) + 60))
    while :; do
        for root in api apis; do
            ask --header "Accept: $(printf 'application/json;g=apidiscovery.k8s.io;v=%s;as=APIGroupDiscoveryList,' v2 v2beta1)application/json" \
                "$1/$root?pretty=true"
        done | discovered >"$place/kinds"
        ask "$1/apis/apiregistration.k8s.io/v1/apiservices?pretty=true" | served_elsewhere >"$place/elsewhere"
        late=$(sed -n 's/^late //p' "$place/kinds" | grep -Fxvf "$place/elsewhere")
        [ -n "$late" ] || ! grep -q '^apiservices\.' "$place/kinds" || break
        [ "$(seconds_since_boot)" -lt "$end" ] || tell_late "does not serve ${late:-its APIs}"
        sleep 0.5
    done
    grep -v '^late ' "$place/kinds"
}

discovered() {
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

# Print GROUP/VERSION of each API that a program of the cluster serves.
served_elsewhere() {
    awk '
        function value(    found) { found = $0; sub(/^[^:]*: "/, "", found); sub(/",?$/, "", found); return found }
        /^    {/ { elsewhere = 0 }
        /^        "service": {/ { elsewhere = 1 }
        /^        "group": "/ { group = value() }
        /^        "version": "/ { version = value() }
        /^    }/ && elsewhere { print group "/" version }
    '
}

# Set `keys` and `kinds`; the action ends where something cannot be read. Tables without objects are asked for: the API
# server decodes each object all the same, and no Secret is written down.
read_objects() {
    keys=$(new_etcdctl get --prefix "$(registry)/" --count-only -w fields | sed -n 's/^"Count" : //p')
    kinds_of "$url" >"$place/new-kinds"
    awk '!seen[$1]++ { print $3 "?limit=500&includeObject=None" }' "$place/new-kinds" >"$place/next"
    kinds=$(wc -l <"$place/next")
    ! grep -q . "$place/kept-apart" || say "not read: $(sort -u "$place/kept-apart" | paste -s -d ' '), which --etcd-servers-overrides keeps elsewhere"
    mkdir -p "$place/answers"
    while [ -s "$place/next" ]; do
        read_pages
    done
}

# Ask for each path in $place/next, all in one call; $place/next then holds what comes after them.
read_pages() {
    local number path answer more
    awk -v url="$url" -v folder="$place/answers" '
        { printf "url = \"%s%s\"\noutput = \"%s/%d\"\n", url, $0, folder, NR }
    ' "$place/next" >"$place/pages"
    ask --globoff --retry 6 --header "Accept: application/json;as=Table;v=v1;g=meta.k8s.io,application/json" \
        --write-out '%{http_code}\n' --config "$place/pages" >"$place/codes"
    paste -d ' ' "$place/codes" "$place/next" >"$place/asked"
    : >"$place/next"
    number=0
    while read -r code path; do
        number=$((number + 1))
        answer=$place/answers/$number
        if [ "$code" = 200 ]; then
            more=$(head -c 4000 "$answer" | sed -n 's/.*"metadata":{[^}]*"continue":"\([^"]*\)".*/\1/p')
            [ -z "$more" ] || echo "${path%%\?*}?limit=500&includeObject=None&continue=$more" >>"$place/next"
        else
            case $code in 000 | 410 | 429 | 504)
                runs kube-apiserver || tell_end kube-apiserver
                tell_late "did not answer in time for ${path%%\?*}"
                ;;
            esac
            tell_unreadable "${path%%\?*}" "$answer"
        fi
    done <"$place/asked"
    rm -f "$place/answers/"*
}

# tell_late WHAT: what does not work in here would not work after the upgrade either.
tell_late() {
    fail "the API server of $version $1: $(last_words kube-apiserver)" \
        "see what it waits for, then apply again; $without_trial"
}

# tell_unreadable PATH ANSWER: a collection that the API server keeps itself, and cannot read, names its objects.
tell_unreadable() {
    local said resource objects key name path code
    said=$(sed -n 's/.*"message":"\(.*\)","reason.*/\1/p; s/.*"message":"\(.*\)","code.*/\1/p' "$2" | head -n 1 | cut -c 1-300)
    case $said in
        *webhook* | *"unable to handle the request"* | *"service unavailable"*)
            say "not read: $1 is served by a program of the cluster, which cannot be reached here"
            return
            ;;
    esac
    resource=${1##*/}
    objects=
    for key in $(new_etcdctl get --prefix "$(registry)/" --keys-only | grep "/$resource/" | head -n 2000); do
        name=${key##*"/$resource/"}
        case $name in
            */*) path=${1%/*}/namespaces/${name%%/*}/$resource/${name#*/} ;;
            *) path=$1/$name ;;
        esac
        code=$(ask --output /dev/null --write-out '%{http_code}' "$url$path")
        [ "$code" = 200 ] || [ "$code" = 404 ] || objects="$objects $resource $name"
    done
    fail "the API server of $version cannot read what is stored as${objects:- $1}: ${said:-no answer}" \
        "write or delete these objects with the version that runs now, then apply again; nothing was changed"
}
