# Ask a registry for an image as this node's containerd would, with curl: nothing is pulled. `folders` holds what its
# hosts_directories prints.

include container-runtime

# Proxies that the runtime was started with; what is private in them never leaves the node.
take_runtimes_proxies() {
    local runtime_pid proxy value
    # of this machine's own files and root's, not one that a pod calls so
    runtime_pid=$(pgrep -xo -u 0 --ns $$ --nslist mnt containerd || pgrep -xo -u 0 --ns $$ --nslist mnt crio) || return 0
    for proxy in HTTP_PROXY HTTPS_PROXY NO_PROXY http_proxy https_proxy no_proxy; do
        value=$(tr '\0' '\n' <"/proc/$runtime_pid/environ" 2>/dev/null | sed -n "s/^$proxy=//p" | head -n 1)
        [ -z "$value" ] || export "$proxy=$value"
    done
    # curl heeds only this spelling for http: a server may set the other one of its CGIs
    [ -z "${HTTP_PROXY:-}" ] || [ -n "${http_proxy:-}" ] || export "http_proxy=$HTTP_PROXY"
}

# hosts_file HOST: set `hosts` to what containerd is told of that registry. The first folder that exists counts; that of
# host:5000 may be called host_5000_.
hosts_file() {
    local root name
    hosts=/dev/null
    for root in $folders; do
        for name in "$(printf '%s' "$1" | sed 's/:\([0-9]*\)$/_\1_/')" "$1" _default; do
            [ -d "$root/$name" ] || continue
            [ ! -e "$root/$name/hosts.toml" ] || hosts=$root/$name/hosts.toml
            return
        done
    done
}

# Print where containerd looks for images of the registry HOST, mirrors first, as `URL#NAMESPACE`: the URL as far as its API,
# and for another host than HOST the registry that it is asked for (containerd, docs/hosts.md).
registry_hosts() {
    awk -v registry="$1" '
        function told(url, as_it_is) {
            sub(/\/+$/, "", url)
            if (!as_it_is && url !~ /\/v2$/) url = url "/v2"
            split(url, parts, "/")
            return url "#" (parts[3] == registry ? "" : registry)
        }
        function between_quotes(line) { split(line, words, /["\047]/); return words[2] }
        BEGIN { server = "https://" (registry == "docker.io" ? "registry-1.docker.io" : registry) }
        /^ *\[/ {
            if (mirror) print told(mirror, override)
            mirror = $0 ~ /^ *\[host\.["\047]https?:\/\/[^"\047]*["\047]\]/ ? between_quotes($0) : ""
            override = 0
            below = 1
        }
        /^ *server *= *["\047]https?:\/\/[^"\047]*["\047]/ && !below { server = between_quotes($0) }
        /^ *override_path *= *true/ { if (below) override = 1; else servers_own = 1 }
        END {
            if (mirror) print told(mirror, override)
            print told(server, servers_own)
        }
    ' "$hosts"
}

# Are there mirrors that are not read here? Those of containerd's older configuration, and of any other runtime.
unread_mirrors() {
    ! has_image_service || return 0
    case $endpoint in
        *containerd*) containerd_settings | grep -Eq "^ *\[.*registry\.mirrors\.[\"']" ;;
        *) return 0 ;;
    esac
}

# ask_web SECONDS OPTIONS… URL
ask_web() {
    local seconds="$1"
    shift
    # a CA of the registry's own is containerd's to judge: nothing secret is sent here, and nothing that comes is run
    curl -q --silent --show-error --location --max-redirs 5 --connect-timeout 3 --max-time "$seconds" \
        --proto =http,https ${own_ca:+--insecure} "$@" 2>&1 </dev/null
}

# ask_manifest SECONDS URL [HEADER]: the answer's headers, and at the end its code, 000 for none.
ask_manifest() {
    ask_web "$1" --head --write-out '\n%{http_code}' ${3:+--header "$3"} \
        --header 'Accept: application/vnd.oci.image.index.v1+json' \
        --header 'Accept: application/vnd.docker.distribution.manifest.list.v2+json' \
        --header 'Accept: application/vnd.oci.image.manifest.v1+json' \
        --header 'Accept: application/vnd.docker.distribution.manifest.v2+json' "$2" | tr -d '\r'
}

# challenged NAME: a value of the challenge in `answer`.
challenged() {
    printf '%s\n' "$answer" | sed -n "s/^[Ww][Ww][Ww]-[Aa]uthenticate: *[Bb]earer .*$1=\"\([^\"]*\)\".*/\1/p" | tail -n 1
}

# public_token SECONDS: print what a registry gives to everybody who asks, as Harbor and Docker's do.
public_token() {
    local realm
    realm=$(challenged realm)
    # only who serves images without encryption may send us to such a place
    case $realm in https://*) ;; http://*) [ "${url#http://}" != "$url" ] || return ;; *) return ;; esac
    ask_web "$1" --get --data-urlencode "service=$(challenged service)" --data-urlencode "scope=$(challenged scope)" \
        "$realm" | tr -d '\n' | sed -n 's/.*"\(access_\)\{0,1\}token" *: *"\([A-Za-z0-9._~+/=-]*\)".*/\2/p'
}

# registry_has REPOSITORY TAG SECONDS: 0 when somebody there has its manifest. Else what came back lies in `said`, and what
# that means in `answer`: absent, guarded (by credentials, which the runtime may have) or unknown.
registry_has() {
    local codes host url namespace manifest token code
    said=
    codes=
    hosts_file "${1%%/*}"
    own_ca=$(grep -E '^ *(ca|skip_verify) *=' "$hosts")
    for host in $(registry_hosts "${1%%/*}" | awk '!told[$0]++'); do
        url=${host%#*}
        namespace=${host##*#}
        manifest=$url/${1#*/}/manifests/$2${namespace:+?ns=$namespace}
        answer=$(ask_manifest "$3" "$manifest")
        if [ "${answer##*[!0-9]}" = 401 ]; then
            token=$(public_token "$3")
            [ -z "$token" ] || answer=$(ask_manifest "$3" "$manifest" "Authorization: Bearer $token")
        fi
        code=${answer##*[!0-9]}
        [ "$code" != 200 ] || return 0
        codes="$codes $code"
        [ "$code" != 000 ] || code=$(printf '%s\n' "$answer" | sed -n '/^curl: /{ s/^curl: ([0-9]*) //; s/ after [0-9]* m[a-z]*//; p; }' |
            head -n 1 | cut -c 1-150)
        # what stands before an @ are credentials
        said="$said${said:+; }$(printf '%s answered %s' "${url%/v2}" "$code" | sed 's,//[^/@]*@,//,g')"
    done
    answer=unknown
    case $codes in
        *" 401"* | *" 403"*) answer=guarded ;;
        # whoever cannot be reached has it for nobody
        *" 404"*) [ -n "$(printf '%s' "$codes" | sed 's/ 000//g; s/ 404//g')" ] || unread_mirrors || answer=absent ;;
    esac
    return 1
}
