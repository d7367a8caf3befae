# The thresholds below which this node's kubelet evicts pods or deletes images.

include kubelet-config yaml

# eviction_threshold_kib SIGNAL CAPACITY_KIB: print the higher of the hard and the soft threshold of a signal such as
# memory.available, or 0 if it has neither. A percentage refers to the capacity.
eviction_threshold_kib() {
    local kubelet_flags="${kubelet_flags-}"
    [ -n "$kubelet_flags" ] || load_kubelet_flags
    {
        _eviction_setting evictionHard eviction-hard "$1"
        _eviction_setting evictionSoft eviction-soft "$1"
    } | _highest_kib "$2"
}

# image_collection_kib CAPACITY_KIB: print the free space in KiB below which the kubelet deletes unused images. The kubelet rounds the
# free percentage down, so the default imageGCHighThresholdPercent of 85 applies below 16% free. 100 disables the collection, and prints
# 0.
image_collection_kib() {
    kubelet_setting imageGCHighThresholdPercent image-gc-high-threshold | awk -v capacity="$1" -v used=85 '
        /^[0-9]+$/ { used = $0 }
        END { printf "%.0f\n", (used == 100 ? 0 : capacity * (101 - used) / 100) }'
}

# _eviction_setting FIELD FLAG SIGNAL: print the threshold of a signal, such as 100Mi or 10%, or nothing if it has none. It comes from a
# field, `evictionHard: {memory.available: 100Mi}`, or from its flag, `--eviction-hard=memory.available<100Mi`. The flag replaces the
# whole map, but a drop-in is merged into it, and deletes an entry with null. Each source prints a line, and the last one counts.
_eviction_setting() {
    local file
    if kubelet_flag "$2" >/dev/null; then
        # a repeated flag adds entries
        printf '%s\n' "$kubelet_flags" | awk -F '\t' -v flag="$2" '$1 == flag { print $2 }' | tr -d ' ' | tr , '\n' | sed -n "s/^$3<//p"
    else
        _main_eviction_setting "$1" "$3"
        kubelet_drop_ins | while IFS= read -r file; do
            parse_yaml "$file" 'END {
                map = find(parse(), field)
                if (map && (is_null(map) || find(map, signal))) print get(map, signal)
            }' -v field="$1" -v signal="$3" </dev/null
        done
    fi | tail -n 1
}

# _main_eviction_setting FIELD SIGNAL: the same for the --config file alone. The kubelet adds its defaults before it reads the drop-ins,
# and only if the file has no evictionHard at all, or sets mergeDefaultEvictionSettings.
_main_eviction_setting() {
    local preset=''
    case $1/$2 in
        evictionHard/memory.available) preset=100Mi ;;
        evictionHard/nodefs.available) preset=10% ;;
        evictionHard/imagefs.available) preset=15% ;;
    esac
    parse_yaml "$(kubelet_flag config)" 'END {
        map = find(parse(), field)
        if (find(map, signal)) print get(map, signal)
        else if (is_null(map) || typed(find(root, "mergeDefaultEvictionSettings")) == "true") print preset
    }' -v field="$1" -v signal="$2" -v preset="$preset" </dev/null || echo "$preset"
}

# _highest_kib CAPACITY_KIB: read one percentage (10%) or Kubernetes quantity (100Mi, 1G, 5e8) per line, and print the highest in KiB.
# Like 0%, 100% disables a threshold.
_highest_kib() {
    LC_ALL=C awk -v capacity="$1" '
        $0 != "100%" && match($0, /^\+?[0-9.]+([eE][-+]?[0-9]+)?/) {
            bytes = substr($0, 1, RLENGTH) + 0; unit = substr($0, RLENGTH + 1)
            if (unit == "%") bytes = bytes * capacity * 1024 / 100
            else if (unit ~ /^[KMGTPE]i$/) bytes *= 1024 ^ index("KMGTPE", substr(unit, 1, 1))
            else if (unit ~ /^[kMGTPE]$/) bytes *= 1000 ^ index("kMGTPE", unit)
            else if (unit != "") bytes /= 1000 ^ index("mun", unit)
            if (bytes > highest) highest = bytes
        }
        END { printf "%.0f\n", highest / 1024 }'
}
