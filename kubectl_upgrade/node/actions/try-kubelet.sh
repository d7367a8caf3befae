#!/bin/sh
# Check that the kubelet of VERSION (v1.37.3) would start with this node's flags and configuration: the file that its kubeadm would
# write, or the node's own if the kubelet does not read kubeadm's. PATCHES is none or standard. Nothing on the node changes.
# A trial that cannot run here is reported in a line `Not tried: …`, and is not a failure.

. "${0%/*}/../lib/action.sh"
include api-outage error-logs find-kubeadm kubelet-config render-kubelet kept-settings kubelet-args yaml dropped-gates kubeadm-flags
include kubelet-edits

check_argument VERSION "$1" "v$version_pattern"
check_argument PATCHES "$2" 'none|standard'
version=$1
with_patches=$2
rendered=$UPGRADE_CP_KEEP/try-kubelet

# Print the path of the new kubelet: the downloaded one, or the installed one.
new_kubelet() {
    local file
    for file in "$UPGRADE_CP_KEEP/kubelet-${version#v}"-* "$UPGRADE_CP_KEEP/binaries/kubelet" "$(kubelet_binary)"; do
        if [ "$("$file" --version 2>/dev/null </dev/null)" = "Kubernetes $version" ]; then
            echo "$file"
            return 0
        fi
    done
    return 1
}

# Print the unit's arguments as lines `FILE<tab>ARGUMENT`, where FILE is the one that sets the argument, without the paths that the
# trial replaces. From kubeadm's own file, it also omits --pod-infra-container-image and the dropped feature gates, as the upgrade
# will. In awk, `skip` means that the next line is the value of an omitted flag that has no `=`.
trial_args() {
    local gates dropping=''
    if gates=$(kubeadm_flag_gates "$flags_file") && has_dropped_gates "$gates"; then
        dropping=yes
        printf '%s\t--feature-gates=%s\n' "$flags_file" "$(without_dropped_gates "$gates")"
    fi
    kubelet_unit_args | awk -F '\t' -v own="$kubeadm_kubelet_flags" -v dropping="$dropping" '
        skip { skip = 0; next }
        # with --exit-on-lock-contention the running kubelet exits when another process opens its lock
        $2 ~ /^--lock-file(=|$)/ { print $1 "\t--lock-file=/tmp/lock"; skip = $2 !~ /=/; next }
        $2 ~ /^--(config|kubeconfig|bootstrap-kubeconfig|container-runtime-endpoint|root-dir|cert-dir)(=|$)/ {
            skip = $2 !~ /=/
            next
        }
        $1 == own && $2 ~ /^--pod-infra-container-image/ { skip = $2 !~ /=/; next }
        $1 == own && dropping && $2 ~ /^--feature[-_]gates(=|$)/ { skip = $2 !~ /=/; next }
        { print }
    '
}

# Remove the feature gates that the plan drops from $rendered, because kubelet-config loses them only after this trial. Those that
# the operator's patches set stay.
drop_rendered_gates() {
    local gate json
    [ -s "$dropped_gates" ] || return 0
    set --
    while read -r gate; do
        grep -qsw -e "${gate%=*}" /etc/kubernetes/patches/kubeletconfiguration* || set -- "$@" "$gate"
    done <"$dropped_gates"
    json=$(yaml_json "$rendered" '') || fail "cannot read $rendered, which kubeadm has written" "$fix_error_above"
    printf '%s\n' "$json" | json_without_gates "$@" >"$rendered" || fail_to_write "$rendered"
}

# Start the kubelet in an empty network namespace, without a kubeconfig or a container runtime. It exits when it needs either, and
# has accepted all its settings by then.
start_isolated_kubelet() {
    # shellcheck disable=SC2016 # the inner shell expands these
    run_on_overlay 'exec unshare --pid --fork --kill-child timeout "$((20 * SLOWNESS))" unshare --net "$@" --root-dir=/var/lib/kubelet \
        --cert-dir=/tmp/certificates --container-runtime-endpoint=unix:///tmp/nobody.sock' "$kubelet" "$@" \
        --config="$config" 2>&1 </dev/null
}

# source_of_error ERROR: print the file or ConfigMap that has the setting which the kubelet's error names.
source_of_error() {
    local file key
    file=$(printf '%s\n' "$args" | flag_in_error "$1" | cut -f 1)
    if [ -n "$file" ]; then
        echo "$file on this node"
        return
    fi
    key=$(yaml_json "$config" '' | grep -Eo '"[A-Za-z]{5,}":' | tr -d '":' | ERROR=$1 awk 'index(ENVIRON["ERROR"], $0) { print; exit }')
    if [ "$config" != "$rendered" ]; then
        file="$config on this node"
    elif [ -n "$key" ] && grep -qw -e "$key" "$kept_fields" && ! grep -qsw -e "$key" /etc/kubernetes/patches/kubeletconfiguration*; then
        file="$kubeadm_kubelet_config on this node (if you have corrected kubelet-config instead, ${abort_first}plan again)"
    elif [ -n "$key" ]; then
        file=$(grep -ls -e "$key" /etc/kubernetes/patches/kubeletconfiguration*.json /etc/kubernetes/patches/kubeletconfiguration*.yaml |
            head -n 1)
    fi
    echo "${key:+$key in }${file:-the ConfigMap kubelet-config (kubectl -n kube-system edit cm kubelet-config)}"
}

# shellcheck disable=SC2329 # retry_after_api_outage calls it
render_configuration() {
    find_patches "$with_patches"
    render_kubelet "$kubeadm" ${all_patches:+--patches "$all_patches"} >"$rendered"
}

# Report the kubelet's files as they are and as they will be. The client adds the changes that a dry run of kubeadm does not make:
# see differences/kubelet.py.
report_kubelet_files() {
    local file copy="$rendered.copy"
    for file in config.yaml kubeadm-flags.env instance-config.yaml; do
        report_document "/var/lib/kubelet/$file" old "/var/lib/kubelet/$file"
    done
    report_document /var/lib/kubelet/config.yaml new "$rendered"
    if [ ! -s "$dropped_gates" ] || [ ! -e "$flags_file" ]; then
        report_document "$flags_file" new "$flags_file"
    elif (mkdir -p "$copy${flags_file%/*}" && cp "$flags_file" "$copy$flags_file" && drop_flag_gates "$copy") >/dev/null 2>&1; then
        report_document "$flags_file" new "$copy$flags_file"
    else
        report_no_document "$flags_file" "the dropped feature gates cannot be removed from a copy of $flags_file"
    fi
    rm -rf "$copy"
}

find_kubeadm "$version"
if ! kubelet=$(new_kubelet); then
    report_not_tried "the kubelet of $version was not fetched"
    exit 0
fi
args=$(trial_args)
set --
while IFS= read -r line; do
    [ -z "$line" ] || set -- "$@" "${line#*	}"
done <<EOF
$args
EOF
# kubeadm writes its file in an upgrade even if the kubelet does not read it, so this has to work in either case
retry_after_api_outage render_configuration
code=$?
case $code in
    0) ;;
    90)
        report_not_tried "this node cannot mount an overlay of /var/lib/kubelet for a second kubelet"
        exit 0
        ;;
    *) fail_with_code "$code" "kubeadm $version cannot write this node's kubelet configuration: $(tr '\n' ' ' <"$rendered")" \
        "fix that error, then apply again; nothing was changed" ;;
esac
require_kept_fields "$rendered" "nothing was changed"
drop_rendered_gates
report_kubelet_files
config=$rendered tried=configuration
if ! kubelet_reads_kubeadm_config; then
    config=$(kubelet_flag config) && tried=$config
fi
output=$(start_isolated_kubelet "$@")
code=$?
error=$(printf '%s\n' "$output" | grep -E '^(E[0-9]{4}|Error|panic|F[0-9]{4})' | tail -n 1 | strip_klog_header)
# The kubelet has accepted its settings if it ran until the timeout (124), or failed only for lack of an API client or a runtime.
case $code$error in
    124* | *"no client provided"* | *nobody.sock*)
        report_tried "the kubelet of $version accepts this node's flags and $tried"
        rm -f "$rendered"
        exit 0
        ;;
esac
fail "the kubelet of $version would not start on this node: ${error:-$(printf '%s\n' "$output" | tail -n 2 | cut -c 1-400)}" \
    "correct $(source_of_error "$error"), then apply again; nothing was changed"
