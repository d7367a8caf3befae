# Translate registry.mirrors and registry.configs.*.tls of the running containerd into hosts.toml files. CRI does not start if either
# is combined with config_path, so all registries have to move at once. These functions read the running containerd's settings
# from $scratch/old, in lines such as `cri.registry.mirrors.docker.io.endpoint<tab>URL, URL`.

include containerd-config container-runtime

# _with_registries REPORT [UNUSED]: read the registries, then run REPORT, which is awk code with an END rule. UNUSED lists the hosts
# whose TLS settings are left out, because in a hosts.toml they would make containerd 2 try HTTPS first. REPORT can read:
#   names[1..count]                      the registries
#   endpoint[NAME, 1..endpoints[NAME]]   the URLs that containerd tries, in order (registryEndpoints in its image_pull.go)
#   has_tls[HOST], tls[HOST, FIELD]      the TLS settings, with quoted values
_with_registries() {
    local report="$1" unused="${2-}"
    awk -F '\t' -v unused=" $unused " '
        function add_registry(name) {
            if (!(name in known)) names[++count] = name
            known[name] = 1
        }
        function host_of(url) { sub(/^[a-z]+:\/\//, "", url); sub(/\/.*/, "", url); sub(/.*@/, "", url); return url }
        function with_scheme(url) {
            if (url ~ /:\/\//) return url
            return (url ~ /^(localhost|127\.[0-9.]+|\[::1\])(:|\/|$)/ ? "http://" : "https://") url
        }
        # first the mirrors, then the registry itself unless it is one of them
        function find_endpoints(name,    urls, total, i, is_own_mirror) {
            total = split((name in mirrors) ? mirrors[name] : mirrors["*"], urls, /, */)
            for (i = 1; i <= total; i++) {
                endpoint[name, i] = with_scheme(urls[i])
                mirrored[host_of(urls[i]), endpoint[name, i] ~ /^https:/ ? "https" : "http"] = 1
                if (host_of(urls[i]) == name) is_own_mirror = 1
            }
            if (!is_own_mirror && name != "*") endpoint[name, ++total] = with_scheme(name == "docker.io" ? "registry-1.docker.io" : name)
            endpoints[name] = total
        }
        function is_plain_http(host) {
            return !((host, "https") in mirrored) && ((host, "http") in mirrored || with_scheme(host) ~ /^http:/)
        }
        function without(pattern, text) { gsub(pattern, "", text); return text }
        $1 ~ /^cri\.registry\.mirrors\..*\.endpoint$/ {
            name = without("^cri.registry.mirrors.|[.]endpoint$", $1)
            add_registry(name)
            mirrors[name] = $2
        }
        $1 ~ /^cri\.registry\.configs\..*\.tls\.[a-z_]+$/ {
            host = without("^cri.registry.configs.|[.]tls[.][a-z_]+$", $1)
            field = without("^.*[.]", $1)
            # containerd looks these up by host, so a key with a scheme or a wildcard has no effect
            if (host ~ /[*\/]/ || index(unused, " " host " ")) next
            add_registry(host)
            if (host == "registry-1.docker.io") add_registry("docker.io")
            has_tls[host] = 1
            tls[host, field] = "\"" $2 "\""
        }
        END { for (n = 1; n <= count; n++) find_endpoints(names[n]) }
    '"$report" "$scratch/old"
}

# _tls_use SCHEME HOST: print `used`, `unused` or `unknown`. Over HTTP, only a redirect to HTTPS or a token server there uses TLS.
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
                hosts = (name == "*" ? endpoints[name] : endpoints[name] - 1)
                lines = ""
                # containerd tries the server after all hosts, so that is the last endpoint
                if (name != "*") describe("server = %s", endpoint[name, endpoints[name]])
                for (i = 1; i <= hosts; i++) describe("[host.%s]", endpoint[name, i])
                # 1.6 rejects a file without this table
                if (!hosts) line("[host]")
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
