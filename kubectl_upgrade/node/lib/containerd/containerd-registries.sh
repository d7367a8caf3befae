# Translate registry.mirrors and registry.configs.*.tls of the running containerd into hosts.toml files. CRI does not start if either
# is combined with config_path, so all registries have to move at once. These functions read the settings `old`.

include containerd-config container-runtime

# _with_registries AWK [UNUSED]: run this code with `names[1..count]`, the registries; `endpoint[NAME, 1..endpoints[NAME]]`, the URLs that
# containerd tries (registryEndpoints in its image_pull.go); and `has_tls[HOST]` and `tls[HOST, FIELD]`. UNUSED lists the hosts
# whose TLS settings are left out, because in a hosts.toml they would make containerd 2 try HTTPS first.
_with_registries() {
    awk -F '\t' -v unused=" ${2-} " '
        function add(name) { if (!(name in known)) names[known[name] = ++count] = name }
        function host_of(url) { sub(/^[a-z]+:\/\//, "", url); sub(/\/.*/, "", url); sub(/.*@/, "", url); return url }
        function with_scheme(url) {
            return url ~ /:\/\// ? url : (url ~ /^(localhost|127\.[0-9.]+|\[::1\])(:|\/|$)/ ? "http://" : "https://") url
        }
        function find_endpoints(name,    urls, total, i, has_own) {
            total = split((name in mirrors) ? mirrors[name] : mirrors["*"], urls, /, */)
            for (i = 1; i <= total; i++) {
                endpoint[name, i] = with_scheme(urls[i])
                mirrored[host_of(urls[i]), endpoint[name, i] ~ /^https:/ ? "https" : "http"]
                if (host_of(urls[i]) == name) has_own = 1
            }
            if (!has_own && name != "*") endpoint[name, ++total] = with_scheme(name == "docker.io" ? "registry-1.docker.io" : name)
            endpoints[name] = total
        }
        function is_plain_http(host) {
            return !((host, "https") in mirrored) && ((host, "http") in mirrored || with_scheme(host) ~ /^http:/)
        }
        sub(/^cri\.registry\.mirrors\./, "", $1) && sub(/\.endpoint$/, "", $1) { add($1); mirrors[$1] = $2 }
        # containerd looks these up by host, so a key with a scheme or a wildcard has no effect
        sub(/^cri\.registry\.configs\./, "", $1) && $1 !~ /[*\/]/ && match($1, /\.tls\.[a-z_]+$/) {
            host = substr($1, 1, RSTART - 1)
            if (index(unused, " " host " ")) next
            add(host)
            if (host == "registry-1.docker.io") add("docker.io")
            has_tls[host]
            tls[host, substr($1, RSTART + 5)] = "\"" $2 "\""
        }
        END { for (n = 1; n <= count; n++) find_endpoints(names[n]) }
    '"$1" "$scratch/old"
}

# _tls_use SCHEME HOST: an HTTP registry uses its TLS settings only if it redirects to HTTPS, or names a token server there.
_tls_use() (
    if [ "$1" != http ]; then
        echo used
        exit
    fi
    export_runtime_proxies
    if ! headers=$(curl -q --silent --globoff --max-time "$((3 * SLOWNESS))" \
        --output /dev/null --dump-header - "http://$2/v2/" </dev/null); then
        echo unknown
        exit
    fi
    if echo "$headers" | grep -Eiq '^(location|www-authenticate):.*https://'; then echo used; else echo unused; fi
)

# hosts_with_tls_settings used|unused|unknown: print them in one line. The first call queries the HTTP registries, in parallel.
hosts_with_tls_settings() {
    local scheme host
    [ -e "$scratch/tls-use" ] || _with_registries 'END { for (host in has_tls) print (is_plain_http(host) ? "http" : "https"), host }' |
        while read -r scheme host; do echo "$(_tls_use "$scheme" "$host") $host" & done | sort >"$scratch/tls-use"
    sed -n "s/^$1 //p" "$scratch/tls-use" | paste -sd ' ' -
}

# hosts_file_advice PROBLEM [ALTERNATIVE]: print `PROBLEM<tab>FIX` for the main file, and for each file to write. A finding is too
# short for all of them.
hosts_file_advice() {
    problem_line "$1" \
        "${2:+$2, or }replace all registry.mirrors and registry.configs.*.tls with registry.config_path = \"/etc/containerd/certs.d\" and a hosts.toml for each registry"
    # shellcheck disable=SC2016 # awk code
    _with_registries '
        function line(text) { lines = lines (lines ? ", " : "") "`" text "`" }
        function describe(format, url,    host) {
            host = host_of(url)
            sub(/\/\/[^\/]*@/, "//USER:PASSWORD@", url)
            line(sprintf(format, "\"" url "\""))
            if (url ~ /:\/\/[^\/]+\/./) line("override_path = true")
            if ((host, "ca_file") in tls) line("ca = " tls[host, "ca_file"])
            if ((host, "cert_file") in tls) line("client = [[" tls[host, "cert_file"] ", " tls[host, "key_file"] "]]")
            if ((host, "insecure_skip_verify") in tls) line("skip_verify = true")
        }
        END {
            for (n = 1; n <= count; n++) {
                name = names[n]
                last = endpoints[name]
                lines = ""
                # containerd tries the server after all hosts
                if (name != "*") describe("server = %s", endpoint[name, last--])
                for (i = 1; i <= last; i++) describe("[host.%s]", endpoint[name, i])
                # 1.6 rejects a file without this table
                if (!last) line("[host]")
                print (name == "*" ? "the default mirror" : "the registry " name) \
                    " needs a hosts.toml\twrite these lines to /etc/containerd/certs.d/" \
                    (name == "*" ? "_default" : name) "/hosts.toml: " lines
            }
        }
    ' "$(hosts_with_tls_settings unused)"
}

# Print `PROBLEM<tab>FIX` lines if any registry uses TLS settings.
removed_tls_settings() {
    local used
    used=$(hosts_with_tls_settings used | sed 's/ /, /g')
    [ -z "$used" ] || hosts_file_advice "the configuration has registry.configs.*.tls for $used, which containerd 2 has removed"
}
