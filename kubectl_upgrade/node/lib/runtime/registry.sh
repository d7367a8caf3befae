# Request an image's manifest from a registry as this node's container runtime would. Nothing is pulled. The caller runs find_runtime, and
# sets `hosts_roots` to the output of hosts_directories.

include container-runtime containerd-settings crio-registries

# find_hosts_file HOST: set `hosts` to the path of the registry's hosts.toml, or to /dev/null if it has none. `own_ca` becomes
# non-empty if that file sets `ca` or `skip_verify`. The first directory that exists wins; that of host:5000 may be named
# host_5000_.
find_hosts_file() {
    local root name escaped="$1"
    case $1 in *:*[0-9]) escaped=${1%:*}_${1##*:}_ ;; esac
    hosts=/dev/null own_ca=''
    for root in $hosts_roots; do
        for name in "$escaped" "$1" _default; do
            [ -d "$root/$name" ] || continue
            [ ! -e "$root/$name/hosts.toml" ] || hosts=$root/$name/hosts.toml
            own_ca=$(grep -E '^ *(ca|skip_verify) *=' "$hosts")
            return
        done
    done
}

# registry_hosts HOST: print the servers that containerd tries, mirrors first, as `URL#NAMESPACE`. URL includes the API's path;
# NAMESPACE is HOST if the server is a mirror (containerd, docs/hosts.md). containerd asks a server for a tag only if its capabilities
# include `resolve`, or if it lists none.
# It reads the file `hosts`, in which the settings of the registry itself come first, followed by a table for each mirror:
#   server = "https://registry.k8s.io"
#   [host."https://mirror.example.org"]
#     capabilities = ["pull", "resolve"]
# In awk, `below` is true from the first table on. `mirror`, `override` and `listed` are the URL, override_path and capabilities
# of the current table, and the variables that start with `server` are the same for the top. `in_list` is true while a list of
# capabilities continues on the next line.
registry_hosts() {
    awk -v registry="$1" '
        function print_once(url, verbatim, capabilities) {
            if (capabilities ~ /["\047]/ && tolower(capabilities) !~ /["\047]resolve["\047]/) return
            sub(/\/+$/, "", url)
            if (!verbatim && url !~ /\/v2$/) url = url "/v2"
            split(url, parts, "/")
            if (!seen[url]++) print url "#" (parts[3] == registry ? "" : registry)
        }
        function between_quotes(line) { split(line, words, /["\047]/); return words[2] }
        BEGIN { server = "https://" (registry == "docker.io" ? "registry-1.docker.io" : registry) }
        in_list || /^[ \t]*capabilities[ \t]*=/ {
            sub(/#.*/, "")
            if (below) listed = listed $0; else server_listed = server_listed $0
            in_list = $0 !~ /\]/
            next
        }
        /^ *\[/ {
            if (mirror) print_once(mirror, override, listed)
            mirror = $0 ~ /^ *\[host\.["\047]https?:\/\/[^"\047]*["\047]\]/ ? between_quotes($0) : ""
            override = 0
            listed = ""
            below = 1
        }
        /^ *server *= *["\047]https?:\/\/[^"\047]*["\047]/ && !below { server = between_quotes($0) }
        /^ *override_path *= *true/ { if (below) override = 1; else server_override = 1 }
        END {
            if (mirror) print_once(mirror, override, listed)
            print_once(server, server_override, server_listed)
        }
    ' "$hosts"
}

# Can the kubelet pull from places that find_manifests does not list: through an image service, containerd's older mirror
# configuration, or the settings of another runtime, which is not asked for them?
may_have_other_mirrors() {
    if has_image_service; then
        return 0
    fi
    case $endpoint in
        *containerd*) containerd_settings | grep -Eq "^ *\[.*registry\.mirrors\.[\"']" ;;
        *) return 0 ;;
    esac
}

# registry_curl SECONDS OPTIONS… URL: run curl with this time limit, and print its errors to stdout. It skips the verification of
# certificates if `own_ca` is not empty.
registry_curl() {
    local seconds="$1"
    shift
    # A private CA is not verified: the request has no secret, and the response is not executed.
    curl -q --silent --show-error --location --max-redirs 5 --connect-timeout "$((3 * SLOWNESS))" --max-time "$((seconds * SLOWNESS))" \
        --proto =http,https ${own_ca:+--insecure} "$@" 2>&1 </dev/null
}

# request_manifests SECONDS OPTIONS… URL…: send HEAD requests that accept the OCI and Docker types of manifests and indexes.
request_manifests() {
    registry_curl "$@" --head \
        --header 'Accept: application/vnd.oci.image.index.v1+json' \
        --header 'Accept: application/vnd.docker.distribution.manifest.list.v2+json' \
        --header 'Accept: application/vnd.oci.image.manifest.v1+json' \
        --header 'Accept: application/vnd.docker.distribution.manifest.v2+json'
}

# head_manifest SECONDS URL [HEADER]: print the response's headers, then its status; 000 if there is no response.
head_manifest() {
    request_manifests "$1" --write-out '\n%{http_code}' ${3:+--header "$3"} "$2" | tr -d '\r'
}

# find_manifests REPOSITORY TAG: set `manifest_urls` to a word `SERVER#PATH` for each place where the runtime looks for this manifest, in
# order, and `own_ca` if one of them has TLS settings.
# For example: https://registry.k8s.io/v2#etcd/manifests/3.6.5-0. With a slash in place of the #, that is the manifest's URL.
find_manifests() {
    local hosts=/dev/null server namespace
    manifest_urls='' own_ca=''
    case $endpoint in
        *crio* | *cri-o*)
            _find_crio_manifests "$1:$2"
            return
            ;;
        *dockerd*) ;; # it does not read containerd's files
        *) find_hosts_file "${1%%/*}" ;;
    esac
    for server in $(registry_hosts "${1%%/*}"); do
        namespace=${server##*#}
        manifest_urls="$manifest_urls${server%#*}#${1#*/}/manifests/$2${namespace:+?ns=$namespace} "
    done
}

# _find_crio_manifests IMAGE: find_manifests for CRI-O, which tries an insecure registry with HTTPS first, and then with HTTP.
_find_crio_manifests() {
    local source insecure host path
    while read -r source insecure; do
        [ -n "$source" ] || continue
        host=${source%%/*} path=${source#*/}
        path=${path%:*}/manifests/${path##*:}
        if [ "$insecure" = true ] || [ -d "/etc/containers/certs.d/$host" ] || [ -d "/etc/docker/certs.d/$host" ]; then
            own_ca=yes
        fi
        if [ "$host" = docker.io ]; then
            host='registry-1.docker.io'
        fi
        manifest_urls="${manifest_urls}https://$host/v2#$path "
        if [ "$insecure" = true ]; then
            manifest_urls="${manifest_urls}http://$host/v2#$path "
        fi
    done <<END
$(crio_pull_sources "$1")
END
}

# public_images FULL_NAME…: print those images that can be pulled without a token. It checks only images of the same registry as
# the first argument, and asks only the first server for each. This is a fast path for the usual case: a single curl loads the
# system's CAs and connects only once. It gives up early, so use registry_has for every image that it does not print.
public_images() {
    local registry="${1%%/*}" manifest_urls own_ca first image requested=''
    for image; do
        shift
        [ "${image%%/*}" = "$registry" ] || continue
        find_manifests "${image%:*}" "${image##*:}"
        first=${manifest_urls%%[[:space:]]*}
        [ -n "$first" ] || continue
        requested="$requested $image"
        set -- "$@" --output /dev/null "${first%#*}/${first##*#}"
    done
    request_manifests 1 --no-show-error --fail-early --write-out '%{http_code}\n' "$@" |
        awk -v requested="$requested" 'BEGIN { split(requested, images, " ") } $0 == "200" { print images[NR] }'
}

# challenge_value NAME: print a parameter of the header `WWW-Authenticate: Bearer realm="…",service="…",scope="…"` in `answer`.
challenge_value() {
    printf '%s\n' "$answer" | sed -n "s/^[Ww][Ww][Ww]-[Aa]uthenticate: *[Bb]earer .*$1=\"\([^\"]*\)\".*/\1/p" | tail -n 1
}

# public_token SECONDS: print the anonymous token that Docker Hub and Harbor require. `answer` has the registry's 401 response,
# and `url` is the registry's URL.
public_token() {
    local realm
    realm=$(challenge_value realm)
    # only a plain HTTP registry may name a plain HTTP token server
    case $realm in https://*) ;; http://*) [ "${url#http://}" != "$url" ] || return ;; *) return ;; esac
    registry_curl "$1" --get --data-urlencode "service=$(challenge_value service)" --data-urlencode "scope=$(challenge_value scope)" \
        "$realm" | tr -d '\n' | sed -n 's/.*"\(access_\)\{0,1\}token" *: *"\([A-Za-z0-9._~+/=-]*\)".*/\2/p'
}

# registry_has REPOSITORY TAG SECONDS [FUNCTION]: does any server have the manifest? If not, sets `message` to their responses, and
# `answer` to absent, guarded (it needs credentials, which the runtime may have) or unknown. With FUNCTION, only the servers whose URL
# it accepts are asked.
# If it succeeds, `answer` has the headers of the response.
registry_has() {
    local manifest_urls own_ca codes url manifest token code result
    message=
    codes=
    find_manifests "$1" "$2"
    for manifest in $manifest_urls; do
        url=${manifest%#*}
        "${4:-true}" "$url" || continue
        manifest=$url/${manifest##*#}
        answer=$(head_manifest "$3" "$manifest")
        if [ "${answer##*[!0-9]}" = 401 ]; then
            token=$(public_token "$3")
            [ -z "$token" ] || answer=$(head_manifest "$3" "$manifest" "Authorization: Bearer $token")
        fi
        code=${answer##*[!0-9]}
        [ "$code" != 200 ] || return 0
        codes="$codes $code"
        result="answered $code"
        [ "$code" != 000 ] || result="did not respond: $(printf '%s\n' "$answer" |
            sed -n '/^curl: /{ s/^curl: ([0-9]*) //; s/ after [0-9]* m[a-z]*//; p; }' | head -n 1 | cut -c 1-150)"
        # remove credentials from the URL
        message="$message${message:+; }$(printf '%s %s' "${url%/v2}" "$result" | sed 's,//[^/@]*@,//,g')"
    done
    answer=unknown
    case $codes in
        *" 401"* | *" 403"*) answer=guarded ;;
        # the runtime cannot pull from an unreachable server either
        *" 404"*) [ -n "$(printf '%s' "$codes" | sed 's/ 000//g; s/ 404//g')" ] || may_have_other_mirrors || answer=absent ;;
    esac
    return 1
}
