# The registries and mirrors from which CRI-O pulls, according to containers-registries.conf(5).

# Print the content of the configuration files, in the order in which CRI-O reads them. If root has a file of its own, those of
# the system are ignored. `awk 1` is cat, but adds a missing final newline.
_registries_files() {
    local file own=/root/.config/containers/registries.conf
    if [ -e "$own" ]; then
        set -- "$own"
    else
        set -- /etc/containers/registries.conf /etc/containers/registries.conf.d/*.conf
    fi
    for file in "$@" "$own".d/*.conf; do
        if [ -f "$file" ]; then
            awk 1 "$file"
        fi
    done
}

# Print `PREFIX LOCATION INSECURE` for each place from which tags with that prefix are pulled, mirrors first. LOCATION is `-` for a
# blocked registry. A later table replaces an earlier one with the same prefix.
# The input is TOML: a [[registry]] table with `prefix`, `location` and `insecure`, followed by any [[registry.mirror]] tables. In
# awk, value[0, KEY] has the registry's settings and value[N, KEY] those of its Nth mirror; `table` is the number of the one being
# read. `inside` is true within a registry or its mirrors, and `lines` has the output for each prefix.
crio_locations() {
    _registries_files | awk '
        function end_registry(    prefix, i) {
            prefix = value[0, "prefix"] ? value[0, "prefix"] : value[0, "location"]
            if (prefix) {
                lines[prefix] = ""
                for (i = 1; i <= mirrors; i++)
                    if (value[0, "mirror-by-digest-only"] != "true" && value[i, "pull-from-mirror"] != "digest-only") add(prefix, i)
                if (value[0, "blocked"] == "true") value[0, "location"] = "-"
                add(prefix, 0)
            }
            split("", value)
            table = mirrors = 0
        }
        function add(prefix, i) {
            lines[prefix] = lines[prefix] prefix " " (value[i, "location"] ? value[i, "location"] : prefix) " "
            lines[prefix] = lines[prefix] (value[i, "insecure"] == "true" ? "true" : "false") "\n"
        }
        { sub(/#.*/, ""); gsub(/[ \t\r"\047]/, "") }
        $0 == "[[registry.mirror]]" { table = ++mirrors; next }
        /^\[/ { end_registry(); inside = $0 == "[[registry]]"; next }
        inside {
            # mirrors may also be inline tables
            gsub(/[{}]/, ",&,")
            count = split($0, parts, ",")
            for (n = 1; n <= count; n++) {
                sub(/\/+$/, "", parts[n])
                if (parts[n] == "{") table = ++mirrors
                else if (parts[n] == "}") table = 0
                else if (split(parts[n], pair, "=") == 2) value[table, pair[1]] = pair[2]
            }
        }
        END { end_registry(); for (name in lines) printf "%s", lines[name] }
    '
}

# crio_pull_sources FULL_NAME: print `IMAGE INSECURE` for each name under which CRI-O looks for this image, in order. Only the table with
# the longest matching prefix applies.
# In awk, `best` is the longest matching prefix so far, and `sources` its output. Without a match, that is the image's own name.
crio_pull_sources() {
    crio_locations | awk -v image="$1" '
        # Return the length of the part of the name that this prefix matches, or 0.
        function matched(prefix,    host) {
            if (prefix !~ /^\*\./) return index(image "/", prefix "/") == 1 || index(image, prefix ":") == 1 ? length(prefix) : 0
            host = image
            sub(/[:\/].*/, "", host)
            return index(host "/", substr(prefix, 2) "/") ? length(host) : 0
        }
        BEGIN { sources = image " false\n" }
        matched($1) && length($1) > length(best) { best = $1; sources = "" }
        $1 == best && $2 != "-" { sources = sources ($2 == $1 ? image : $2 substr(image, matched($1) + 1)) " " $3 "\n" }
        END { printf "%s", sources }
    '
}
