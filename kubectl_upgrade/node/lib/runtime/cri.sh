# A small client for the Container Runtime Interface. Nodes need not have crictl, and ctr bypasses the CRI plugin and its
# settings, so curl makes the gRPC calls. The field numbers are those of k8s.io/cri-api. The caller sets `cri_socket` and `scratch`,
# and may set the time limit `cri_seconds`.

include common

# _escaped BYTE…: print these decimal numbers as octal escapes for `printf %b`, such as \0012 for 10. A MESSAGE in this file is a
# protobuf message in that form, so it has five characters for each byte.
_escaped() {
    printf '\\0%03o' "$@"
}

# message_field NUMBER MESSAGE: print a length-delimited protobuf field of less than 16 KiB: its key (the field number and wire
# type 2), its size as a varint, and its content.
message_field() {
    local size=$((${#2} / 5))
    _escaped $(($1 << 3 | 2))
    if [ "$size" -lt 128 ]; then _escaped "$size"; else _escaped $((size & 127 | 128)) $((size >> 7)); fi
    printf '%s' "$2"
}

# text_field NUMBER TEXT: print a protobuf field with this string, or nothing if it is empty.
text_field() {
    # shellcheck disable=SC2046 # a list of numbers
    [ -z "$2" ] || message_field "$1" "$(_escaped $(printf '%s' "$2" | od -An -v -tu1))"
}

# call_cri SERVICE/METHOD [MESSAGE]: write the response to $scratch/response. On failure, set `cri_error` and return 1.
# gRPC prefixes the request and the response with five bytes: a compression flag, and the size in four bytes.
call_cri() {
    local message="${2-}" size
    size=$((${#message} / 5))
    : >"$scratch/headers"
    cri_error=$(printf '%b' "$(_escaped 0 0 0 $((size >> 8)) $((size & 255)))$message" |
        curl -q --silent --show-error --noproxy '*' --max-time "$((${cri_seconds:-60} * SLOWNESS))" \
            --http2-prior-knowledge --unix-socket "$cri_socket" \
            --header 'Content-Type: application/grpc' --header 'TE: trailers' --data-binary @- \
            --dump-header "$scratch/headers" --output "$scratch/response" "http://localhost/runtime.v1.$1" 2>&1)
    if grep -q '^grpc-status: *0' "$scratch/headers"; then
        return 0
    fi
    cri_error=$({ sed -n 's/^grpc-message: *//p' "$scratch/headers" | grep . || echo "$cri_error"; } | tr -d '\r' | one_line)
    return 1
}

# Does the runtime answer a Status request? containerd refuses it until it has loaded its containers and images.
cri_is_ready() {
    call_cri RuntimeService/Status
}

# Print the raw response to Status with verbose=true (the bytes 8 1). It includes the runtime's settings as JSON, which may hold
# passwords.
cri_verbose_status() {
    call_cri RuntimeService/Status "$(_escaped 8 1)" && cat "$scratch/response"
}

# Print the cgroup driver that the runtime reports to the kubelet. Returns 1 for containerd 1.x, which reports none.
# The response ends with the bytes 08 01 for cgroupfs. systemd is the enum's value 0, which protobuf omits.
cri_cgroup_driver() {
    call_cri RuntimeService/RuntimeConfig || return 1
    case $(od -An -v -tx1 "$scratch/response") in *'08 01') echo cgroupfs ;; *) echo systemd ;; esac
}

# Print the IDs of all images, sorted.
cri_image_ids() {
    # In protobuf, a string follows its length. An ID has 71 bytes, and 71 is the ASCII code of G.
    call_cri ImageService/ListImages && grep -aoE 'Gsha256:[0-9a-f]{64}' "$scratch/response" | cut -c 2- | sort -u
}

# cri_list SERVICE/METHOD FIELDS: call a method that returns a list, and print `ITEM FIELD VALUE` for the strings and numbers in
# its items. ITEM counts from 0, and FIELD is a protobuf field number that matches the pattern FIELDS, such as `1|4`.
# od skips gRPC's prefix. In awk, `bytes` is the response, `at` the read position, and `end` the end of the current item. varint()
# reads one number and advances `at`. A field's key is its number times 8, plus its wire type.
cri_list() {
    call_cri "$1" || return 1
    od -An -v -j 5 -tu1 "$scratch/response" | LC_ALL=C awk -v wanted="^($2)\$" '
        function varint(    result, weight) {
            for (weight = 1; bytes[at] >= 128; weight *= 128) result += (bytes[at++] - 128) * weight
            return result + bytes[at++] * weight
        }
        { for (i = 1; i <= NF; i++) bytes[count++] = $i + 0 }
        END {
            for (at = 0; at < count; item++) {
                varint(); end = varint(); end += at
                if (end > count) exit 1
                while (at < end) {
                    key = varint(); number = varint(); field = int(key / 8); from = at
                    # after the key of a string or a message, the number is its length
                    if (key % 8 == 2) at += number
                    if (at > end) exit 1
                    if (field !~ wanted) continue
                    for (text = ""; from < at; from++) text = text sprintf("%c", bytes[from])
                    print item + 0, field, (key % 8 == 2 ? text : sprintf("%.0f", number))
                }
            }
        }'
}

# cri_has_image IMAGE: does the runtime have it? The response for a missing image is an empty message, which has only the five
# bytes of gRPC's prefix.
cri_has_image() {
    call_cri ImageService/ImageStatus "$(message_field 1 "$(text_field 1 "$1")")" && [ "$(wc -c <"$scratch/response")" -gt 5 ]
}

# cri_pull IMAGE
cri_pull() {
    call_cri ImageService/PullImage "$(message_field 1 "$(text_field 1 "$1")")"
}

# cri_runs_sandbox CGROUP_DRIVER: start a pod sandbox on the host's network, and remove it. That takes the snapshotter, the shim
# and runc. A running kubelet would remove the sandbox at once.
cri_runs_sandbox() {
    local metadata linux id parent=''
    [ "$1" != systemd ] || parent=system.slice
    metadata=$(text_field 1 upgrade-cp-test && text_field 2 "$(cat /proc/sys/kernel/random/uuid)" && text_field 3 kube-system)
    # security_context.namespace_options.network = NODE
    linux=$(text_field 1 "$parent" && message_field 2 "$(message_field 1 "$(_escaped 8 2)")")
    call_cri RuntimeService/RunPodSandbox "$(message_field 1 "$(message_field 1 "$metadata" && message_field 8 "$linux")")" || return 1
    id=$(text_field 1 "$(tail -c 64 "$scratch/response")")
    call_cri RuntimeService/StopPodSandbox "$id" && call_cri RuntimeService/RemovePodSandbox "$id"
}
