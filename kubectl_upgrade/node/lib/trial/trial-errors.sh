# Say why a trial's component has failed, and where the setting is that it rejects.
# The action sets the variables that trial-data.sh names, and `without_trial` to advice on how to continue without a trial.

include error-logs image-files static-pod render-manifests node-copy trial-external-etcd trial-components etcd-external
include trial-control trial-data pod-root

# Print what to do after kubeadm-config is corrected. A reconfiguration, in which `reviewed` is set, needs a new plan, because its
# plan pins the ConfigMap.
next_command() {
    if [ -z "${reviewed-}" ]; then echo "apply again"; else echo "${abort_first}plan again"; fi
}

# component_title COMPONENT: print its name and version.
component_title() {
    local tag
    case $1 in
        etcd*)
            tag=$(cut -d @ -f 1 "$trial_dir/$1/image-name")
            tag=${tag##*:}
            echo "etcd ${tag%-*}"
            ;;
        *-today) echo "${1%-today} $(manifest_tag "${1%-today}")" ;;
        *) echo "$1 $version" ;;
    esac
}

# Fail if a component has logged that its settings are unsupported. Components that emulate a minor start even with alpha features
# enabled, but the earlier minor may not be able to read what those features store.
fail_if_alpha() {
    local alpha
    alpha=$(grep -ahs 'this is unsupported' "$trial_dir"/kube-*/log | strip_klog_header | sort -u | head -n 5 | cut -c 1-600)
    [ -z "$alpha" ] || fail "with these settings $version could not be rolled back safely: $(echo "$alpha" | tr '\n' ';')" \
        "turn these features off in kubeadm-config, or ${abort_first}plan again without --two-step; nothing was changed"
}

# fail_exited COMPONENT: end the action after this component has exited. If the cause is a limitation of the trial, that is done
# through not_tried. Otherwise it fails, quotes the component's error, and names the setting that the error is about.
fail_exited() {
    local error words exit_code signal way_out=''
    wait "$(cat "$trial_dir/$1/pid")"
    exit_code=$?
    [ "$exit_code" != 137 ] || not_tried "$(component_title "$1") was killed, probably for lack of memory"
    if grep -aqi 'no space left on device' "$trial_dir/$1/log"; then
        not_tried "the copy has too little disk space for $(component_title "$1")"
    fi
    # Of a line in JSON, keep only the message and the error.
    error=$(fatal_line <"$trial_dir/$1/log" | sed -E 's/^[{].*"msg":"([^"]*)".*"err(or)?":"(([^"\]|\\.)*)".*/\1: \3/')
    words=${error:-it exited with code $exit_code, and logged no error}
    case $words in *\$\(*) not_tried "$(component_title "$1") needs a variable that only the kubelet fills in: $words" ;; esac
    case $1 in *-today) not_tried "$(component_title "$1") does not start on the copy: $words" ;; esac
    if [ "$1" = etcd ] && etcd_is_external; then
        not_tried "the copy of the external etcd cannot be served: $words"
    fi
    signal=$([ "$exit_code" -le 128 ] || kill -l "$exit_code" 2>/dev/null)
    case $signal in SEGV | BUS | ILL | TRAP) [ -s "$trial_dir/$1/log" ] || fail_crashed "$1" "$signal" ;; esac
    # an alpha feature may also keep the API server from starting
    [ -z "$emulated" ] || fail_if_alpha
    run_control "$1" "$error" || way_out=". If only the trial lacks something, such as a network or a sidecar, $without_trial"
    fail "$(component_title "$1") does not start with this node's settings: $words$(_changed_files "$1")" \
        "correct $(setting_to_correct "$1" "$words"), then $(next_command); nothing was changed$way_out"
}

# _changed_files COMPONENT: print a sentence that names the files that have changed since the live component started, if any. The
# component's own error, for example about a damaged key, may not name them.
_changed_files() {
    changed_files_of "$1" | sed -n "s/^./. These files have changed since the live $1 started: &/p"
}

# fail_crashed COMPONENT SIGNAL: it died before it could log anything, so its settings are not the cause.
fail_crashed() {
    local image removal install=''
    image=$(cat "$trial_dir/$1/image-name")
    removal=$(image_removal_command "$image")
    command -v "${removal%% *}" >/dev/null || install='install crictl (cri-tools), '
    fail "$(component_title "$1") crashed with SIG$2 on startup; the image $image may be damaged on this node" \
        "check 'journalctl -k' for disk errors; if you can pull or import the image again, ${install}remove the image with '$removal' and replace it; then apply again; nothing was changed"
}

# fail_not_ready COMPONENT: it runs, but does not become ready. It would not after the upgrade either.
fail_not_ready() {
    local words checks
    words=$(logged_error <"$trial_dir/$1/log")
    checks=$(trial_curl --insecure "$(component_url "$1")/readyz?verbose" | sed -n 's/^\[-]\([^ ]*\) .*/\1/p' | paste -s -d ' ')
    [ -z "$emulated" ] || fail_if_alpha
    # Only the API server gets a control, because only its live process was checked with /readyz.
    [ "$1" != kube-apiserver ] || run_control "$1" "${checks:+these checks of /readyz fail: $checks}"
    fail "$(component_title "$1") runs, but was not ready within $max_seconds s${checks:+, for want of $checks}: $words$(_changed_files "$1")" \
        "check what it waits for, such as a KMS plugin or an API that a feature gate needs${emulated:+ and v$emulated does not serve}, then apply again; or $without_trial"
}

# Fail unless the trial's etcd accepts a write. With a lower quota than the running etcd has, it would start, but reject every
# write.
require_etcd_write() {
    local message
    message=$(trial_etcdctl put /upgrade-cp tried 2>&1) && return
    message=$(last_line "$message")
    if etcd_is_external; then
        not_tried "the copy of the external etcd rejects writes: $message"
    fi
    fail "$(component_title etcd) rejects writes with this node's settings and data: $message" \
        "set what it lacks, such as --quota-backend-bytes, in kubeadm-config (kubectl -n kube-system edit cm kubeadm-config), then $(next_command); nothing was changed"
}

# configured_files COMPONENT: print the files that its flags name, each after a comma. Certificates and kubeconfigs are kubeadm's.
configured_files() {
    local file
    sed -n 's,^word --[^=]*=\(/.*\),\1,p' "$trial_dir/$1/pod" | sort -u | while IFS= read -r file; do
        case $file in "$(certificates_directory)"/* | */controller-manager.conf | */scheduler.conf | *.log) continue ;; esac
        [ ! -f "$file" ] || printf ', %s' "$file"
    done
}

# setting_to_correct COMPONENT ERROR: print the words that follow "correct" in the advice. If the error mentions one of the
# component's flags, they name the file that is its value, or else the flag and where it is set: in a patch or in kubeadm-config.
# Otherwise they list all places where the setting may be.
setting_to_correct() {
    local found flag value file
    found=$(sed -n 's/^word --/--/p' "$trial_dir/$1/pod" | flag_in_error "$2" | cut -c 3-)
    flag=${found%%=*}
    value=${found#*=}
    file=$([ -z "$flag" ] || grep -ls -e "$flag" "$patches/$1"* 2>/dev/null | head -n 1)
    case $value in
        '') echo "that in $(changed_files_of "$1" | sed -n 's/..*/those files, /p')kubeadm-config$(configured_files "$1") or $patches" ;;
        /*)
            if [ -f "$value" ]; then
                echo "$value, which --$flag names"
                return
            fi
            ;;
    esac
    [ -z "$flag" ] || echo "--$flag in ${file:-kubeadm-config (kubectl -n kube-system edit cm kubeadm-config)}"
}
