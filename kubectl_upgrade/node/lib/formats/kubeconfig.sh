# Read a kubeconfig on this node by its current context, as client-go does, and call the API as its user.

include common yaml time-limits

# shellcheck disable=SC2034 # not every script uses it
config_maps=/api/v1/namespaces/kube-system/configmaps

# _parse_kubeconfig FILE PROGRAM [AWK_OPTION…]: run an awk program like parse_yaml (yaml.sh), but with the file already parsed. PROGRAM
# can use the functions below, and `cluster` and `user`, the IDs of the cluster and the user of the current context.
_parse_kubeconfig() {
    local file="$1" program="$2"
    shift 2
    KUBECONFIG_FILE=$file parse_yaml "$file" '
        # Return the ID of the context, cluster or user with this name, or 0. For example, entry("user", "admin") finds the mapping under
        # user in users: [{name: admin, user: {...}}].
        function entry(what, name,    list, i) {
            list = find(root, what "s")
            for (i = 1; i <= size[list]; i++) if (get(items[list, i], "name") == name) return find(items[list, i], what)
            return 0
        }
        # Return a field of the current cluster or user, or "". The server gets a scheme and loses trailing slashes, and a relative path
        # is resolved against the directory of the kubeconfig.
        function setting(name,    s, directory) {
            s = get(name ~ /^(server|certificate-authority(-data)?)$/ ? cluster : user, name)
            if (s == "") return s
            if (name == "server") { sub(/\/+$/, "", s); return s ~ /:\/\// ? s : "https://" s }
            if (name ~ /-data$/ || s ~ /^\//) return s
            directory = ENVIRON["KUBECONFIG_FILE"]; sub(/[^\/]*$/, "", directory)
            return directory s
        }
        # Return where a certificate or key is: data BASE64 if it is embedded, or else file PATH, with an empty PATH if it is unset.
        function pem_source(name) { return setting(name "-data") != "" ? "data " setting(name "-data") : "file " setting(name) }
        # Does the user have a token or a credential plugin instead of a client certificate?
        function lacks_certificate() {
            return pem_source("client-certificate") == "file " &&
                (!is_null(find(user, "exec")) || get(user, "token") get(user, "tokenFile") != "")
        }
        END {
            context = entry("context", get(parse(), "current-context"))
            cluster = entry("cluster", get(context, "cluster")); user = entry("user", get(context, "user"))
        }
    '"$program" "$@"
}

# kubeconfig_value FILE KEY: print `server`, or the path or the data of certificate-authority, client-certificate or client-key.
kubeconfig_value() {
    _parse_kubeconfig "$1" 'END { if (setting(wanted) != "") print setting(wanted) }' -v wanted="$2" || true
}

# kubeconfig_pem FILE NAME: print the PEM that is embedded as NAME-data, or else the file that NAME points to.
kubeconfig_pem() {
    _print_pem "$(_parse_kubeconfig "$1" 'END { print pem_source(wanted) }' -v wanted="$2")"
}

# _print_pem SOURCE: print the certificate or key that SOURCE refers to, which is `data BASE64` or `file PATH`.
_print_pem() {
    case $1 in
        data*) printf '%s' "${1#data }" | base64 -d ;;
        *) cat -- "${1#file }" ;;
    esac 2>/dev/null
}

# _pem_sources FILE: print the SOURCE of the CA, of the client certificate and of its key, separated by tabs. Returns 2 if the user has
# another kind of credential. One call reads all three, because API requests are frequent.
_pem_sources() {
    _parse_kubeconfig "$1" 'END {
        if (lacks_certificate()) exit 2
        print pem_source("certificate-authority") "\t" pem_source("client-certificate") "\t" pem_source("client-key")
    }'
}

# lacks_client_certificate FILE: does this kubeconfig authenticate with a token or a credential plugin? curl_as cannot use those.
lacks_client_certificate() {
    _parse_kubeconfig "$1" 'END { exit !lacks_certificate() }'
}

# with_server FILE URL: print the kubeconfig with this server, and no other change. Returns 1 if that is not possible.
with_server() {
    _parse_kubeconfig "$1" 'END { change(find(cluster, "server"), url); print_changed() }' -v url="$2"
}

# with_client_certificate FILE PATH: print the kubeconfig with client-certificate and client-key both set to PATH, a PEM file that has the
# certificate and its key. Embedded ones (client-key-data) are replaced too. Returns 1 if that is not possible.
with_client_certificate() {
    PEM_FILE=$2 _parse_kubeconfig "$1" 'END {
        for (n = 1; n <= size[user]; n++) {
            field = value[keys[user, n]]
            if (field !~ /^client-(certificate|key)(-data)?$/ || get(items[user, n]) == "") continue
            if (sub(/-data$/, "", field)) change(keys[user, n], field)
            change(items[user, n], ENVIRON["PEM_FILE"])
        }
        if (setting("client-certificate") != ENVIRON["PEM_FILE"] || setting("client-key") != ENVIRON["PEM_FILE"]) exit 1
        print_changed()
    }'
}

# kubectl_as_kubelet ARGUMENT…: run kubectl with kubelet.conf, however that authenticates.
kubectl_as_kubelet() {
    with_timeout 10 kubectl \
        --kubeconfig=/etc/kubernetes/kubelet.conf --request-timeout="$((8 * SLOWNESS))s" "$@" 2>&1 </dev/null
}

# curl_as FILE ARGUMENT…: run curl with the client certificate and CA of a kubeconfig. They are passed through pipes, so that an
# embedded key is never written to disk. Uses admin.conf if the kubeconfig has no client certificate.
curl_as() {
    local sources client tab='	'
    sources=$(_pem_sources "$1")
    if [ "$?" = 2 ]; then
        sources=$(_pem_sources /etc/kubernetes/admin.conf)
    fi
    client=${sources#*"$tab"}
    shift
    # Each pipe arrives on stdin. `3<&0` keeps that of the CA as descriptor 3, `4<&0` that of the certificate as 4, and the key stays on
    # stdin.
    _print_pem "${sources%%"$tab"*}" | {
        _print_pem "${client%%"$tab"*}" | {
            _print_pem "${client#*"$tab"}" |
                curl -q --silent --show-error --noproxy '*' \
                    --cacert /dev/fd/3 --cert /dev/fd/4 --key /dev/fd/0 "$@" 2>&1
        } 4<&0
    } 3<&0
}

# call_api KUBECONFIG CURL_ARGUMENT…: send a request with kubelet.conf or admin.conf. Sets `code` to the HTTP status, which is 000
# without a response, and `answer` to the body or to curl's error. Returns 1 unless the request has succeeded.
call_api() {
    local kubeconfig="/etc/kubernetes/$1" newline='
'
    shift
    # The user agent becomes the field manager of a write. For curl's own, the API server would also indent its JSON.
    answer=$(curl_as "$kubeconfig" --user-agent upgrade-cp \
        --connect-timeout "$((3 * SLOWNESS))" --max-time "$((8 * SLOWNESS))" --write-out '\n%{http_code}' "$@")
    code=${answer##*"$newline"}
    answer=$(printf '%s' "${answer%"$code"}")
    [ "$code" = 200 ] || [ "$code" = 201 ]
}
