# Translate registry.mirrors and registry.configs.*.tls of the running containerd into hosts.toml files. CRI does not start if either
# is combined with config_path, so all registries have to move at once. Nothing here changes the configuration: the result is
# advice that tells the operator which files to write.
#
# The input is $scratch/old, where the caller has saved the running containerd's settings as lines of `KEY<tab>VALUE`:
#   cri.registry.mirrors.docker.io.endpoint              https://mirror.example.org, https://other.example.org
#   cri.registry.configs.mirror.example.org.tls.ca_file  /etc/ssl/mirror.pem
#
# _with_registries parses that file in awk. hosts_with_tls_settings finds out which TLS settings are in use, and hosts_file_advice
# prints the content of each hosts.toml. Both pass _with_registries a piece of awk code, which it appends to its parser.

include containerd-config container-runtime

# _with_registries REPORT [UNUSED]: parse the settings, then run REPORT, which is awk code with an END rule. UNUSED lists plain HTTP
# hosts whose TLS settings are ignored, because in a hosts.toml they would make containerd 2 try HTTPS first. REPORT can read:
#   names[1..count]                          the registries; the name * stands for the default mirror
#   endpoint[NAME, 1..endpoint_count[NAME]]  the URLs that containerd tries, in order (registryEndpoints in its image_pull.go)
#   has_tls[HOST], tls[HOST, FIELD]          the TLS settings, with quoted values
_with_registries() {
    local report="$1" unused="${2-}"
    awk -F '\t' -v unused=" $unused " '
        function add_registry(name) {
            if (!(name in known)) names[++count] = name
            known[name] = 1
        }
        function host_of(url) {
            sub(/^[a-z]+:\/\//, "", url) # the scheme
            sub(/\/.*/, "", url)         # the path
            sub(/.*@/, "", url)          # the credentials
            return url
        }
        # Like containerd, assume HTTP for localhost, and HTTPS for any other host.
        function with_scheme(url) {
            if (url ~ /:\/\//) return url
            return (url ~ /^(localhost|127\.[0-9.]+|\[::1\])(:|\/|$)/ ? "http://" : "https://") url
        }
        # List the mirrors, then the registry itself unless it is one of them. The parameters after the gap are local variables.
        function find_endpoints(name,    urls, total, i, scheme, is_own_mirror) {
            total = split((name in mirrors) ? mirrors[name] : mirrors["*"], urls, /, */)
            for (i = 1; i <= total; i++) {
                endpoint[name, i] = with_scheme(urls[i])
                scheme = (endpoint[name, i] ~ /^https:/ ? "https" : "http")
                mirrored[host_of(urls[i]), scheme] = 1
                if (host_of(urls[i]) == name) is_own_mirror = 1
            }
            if (!is_own_mirror && name != "*") {
                total++
                endpoint[name, total] = with_scheme(name == "docker.io" ? "registry-1.docker.io" : name)
            }
            endpoint_count[name] = total
        }
        function is_plain_http(host) {
            if ((host, "https") in mirrored) return 0
            return ((host, "http") in mirrored || with_scheme(host) ~ /^http:/)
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
            # Skip a key with a scheme or a wildcard, which has no effect in containerd, and the hosts in UNUSED.
            if (host ~ /[*\/]/ || index(unused, " " host " ")) next
            add_registry(host)
            if (host == "registry-1.docker.io") add_registry("docker.io")
            has_tls[host] = 1
            tls[host, field] = "\"" $2 "\""
        }
        END { for (n = 1; n <= count; n++) find_endpoints(names[n]) }
    '"$report" "$scratch/old"
}

# _tls_use SCHEME HOST: print whether the host's TLS settings are `used` or `unused`, or `unknown` if it does not answer.
# A plain HTTP registry uses them only if it redirects to HTTPS, or names a token server with an HTTPS URL.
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

# hosts_with_tls_settings used|unused|unknown: print the hosts for which _tls_use gives this answer, in one line.
hosts_with_tls_settings() {
    local scheme host
    # The first call queries all hosts in parallel, and caches the answers as lines of `ANSWER HOST`.
    if [ ! -e "$scratch/tls-use" ]; then
        _with_registries 'END { for (host in has_tls) print (is_plain_http(host) ? "http" : "https"), host }' |
            while read -r scheme host; do
                echo "$(_tls_use "$scheme" "$host") $host" &
            done | sort >"$scratch/tls-use"
    fi
    sed -n "s/^$1 //p" "$scratch/tls-use" | paste -sd ' ' -
}

# hosts_file_advice PROBLEM [ALTERNATIVE]: print one line of `PROBLEM<tab>FIX` for containerd's config.toml, and one for each
# hosts.toml to write. They are separate lines because the client limits the length of each.
hosts_file_advice() {
    problem_line "$1" \
        "${2:+$2, or }replace all registry.mirrors and registry.configs.*.tls with registry.config_path = \"/etc/containerd/certs.d\" and a hosts.toml for each registry"
    # shellcheck disable=SC2016 # awk code
    _with_registries '
        # Append one line of TOML to `lines`, a list with commas and backticks.
        function add_line(text) { lines = lines (lines ? ", " : "") "`" text "`" }
        # Add the lines for one endpoint. Credentials in its URL are masked, and a URL with a path needs override_path.
        function add_endpoint(format, url,    host) {
            host = host_of(url)
            sub(/\/\/[^\/]*@/, "//USER:PASSWORD@", url)
            add_line(sprintf(format, "\"" url "\""))
            if (url ~ /:\/\/[^\/]+\/./) add_line("override_path = true")
            if ((host, "ca_file") in tls) add_line("ca = " tls[host, "ca_file"])
            if ((host, "cert_file") in tls) add_line("client = [[" tls[host, "cert_file"] ", " tls[host, "key_file"] "]]")
            if ((host, "insecure_skip_verify") in tls) add_line("skip_verify = true")
        }
        END {
            for (n = 1; n <= count; n++) {
                name = names[n]
                lines = ""
                host_count = endpoint_count[name]
                if (name == "*") {
                    subject = "the default mirror"
                    directory = "_default"
                } else {
                    subject = "the registry " name
                    directory = name
                    # containerd tries `server` after all [host] tables, so the last endpoint becomes the server.
                    add_endpoint("server = %s", endpoint[name, host_count])
                    host_count--
                }
                for (i = 1; i <= host_count; i++) add_endpoint("[host.%s]", endpoint[name, i])
                # containerd 1.6 rejects a file without any [host] table.
                if (!host_count) add_line("[host]")
                print subject " needs a hosts.toml\twrite these lines to /etc/containerd/certs.d/" directory "/hosts.toml: " lines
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
