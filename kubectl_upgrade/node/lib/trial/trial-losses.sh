# For a rollback's trial: find out what the earlier API server would lose. It and the running one serve the same copy of etcd. If
# they return an object differently, its earlier form is sent to the running one in a dry run. What still differs then would be
# lost; the rest are defaults.
# The action sets `may_lose` to the kinds whose losses the plan accepts, each after a comma.

include trial-components trial-objects compare-objects pod-root trial-data

# the port of today's API server, in the network of the trial
current_port=16443

# Start the running version's API server without admission plugins, so that it only validates objects. Sets `current_url` to its
# URL.
start_current_apiserver() {
    local inside plugins
    inside=$trial_dir/kube-apiserver-today
    plugins=$(component_help kube-apiserver-today |
        tr '\n' ' ' | sed -n 's/.*although they are in the default enabled plugins list (\([^)]*\)).*/\1/p' | tr -d ' ')
    sed -i '/^word --\(secure-port\|\(enable\|disable\)-admission-plugins\)=/d' "$inside/pod"
    printf 'word --%s\n' "secure-port=$current_port" "disable-admission-plugins=$plugins" >>"$inside/pod"
    start_apiserver_on_all_data kube-apiserver-today
    current_url=${url%:*}:$current_port
}

current_apiserver_is_ready() {
    [ "$(trial_curl "$current_url/readyz")" = ok ]
}

# Print `KIND WHERE STATUS PATH` for each kind that today's API server lists; WHERE is `both`, or `new` if the earlier one does not
# know it. Events are gone within an hour, whoever serves them.
kinds_to_compare() {
    kinds_of "$current_url" >"$trial_dir/today-kinds"
    # Both files have the output of kinds_of: `KIND VERSION PATH STATUS`. The first, new-kinds, is from the version that is tried,
    # which is the earlier one. Each kind is compared once, in the first API version that both serve; `apart` has those for which
    # one version did not match.
    awk -v left_out="events.core events.events.k8s.io $may_lose" -v unknown="$trial_dir/unknown" '
        BEGIN { count = split(left_out, names, /[ ,]/); for (i = 1; i <= count; i++) done[names[i]] = 1 }
        NR == FNR { served[$1] = 1; versions[$1, $2] = 1; next }
        $1 in done { next }
        ($1, $2) in versions { print $1, "both", $4, $3; done[$1] = 1; next }
        !($1 in served) { print $1, "new", $4, $3; done[$1] = 1; next }
        { apart[$1] = 1 }
        END { for (kind in apart) if (!(kind in done)) print kind ": the two versions share no version of this API" >>unknown }
    ' "$trial_dir/new-kinds" "$trial_dir/today-kinds"
}

# find_losses REVISION: compare all objects at the snapshot's revision. Write `KIND FIELD NAME` to $trial_dir/lost for what the earlier
# API server would not keep, with `-` for a whole object, and what cannot be compared to $trial_dir/unknown.
find_losses() {
    local number kind status path name
    : >"$trial_dir/lost"
    mkfifo "$trial_dir/from-earlier" "$trial_dir/from-today"
    sort -u "$trial_dir/kept-apart" | awk -F / -v may_lose="$may_lose" '
        { kind = $NF "." (NF > 1 ? $1 : "core") }
        kind !~ /^events\./ && !index("," may_lose ",", "," kind ",") { print kind ": it has an etcd of its own" }
    ' >"$trial_dir/unknown"
    kinds_to_compare | sed "s/\$/?pretty=true\&limit=100\&resourceVersionMatch=Exact\&resourceVersion=$1/" >"$trial_dir/pages"
    while [ -s "$trial_dir/pages" ]; do
        rm -rf "$trial_dir/asked" "$trial_dir/differ" "$trial_dir/further"
        mkdir "$trial_dir/asked"
        # `pages` is a queue, from which each round takes 50. compare-objects.sh describes the other files.
        head -n 50 "$trial_dir/pages" >"$trial_dir/round"
        compare_round
        {
            tail -n +51 "$trial_dir/pages"
            cat "$trial_dir/further" 2>/dev/null
        } >"$trial_dir/later"
        mv "$trial_dir/later" "$trial_dir/pages"
        [ -s "$trial_dir/differ" ] || continue
        dry_run_differing
        while read -r number kind status path name; do
            compare_both_forms "$number" "$kind" "$status" "$path" "$name"
            # the trial has failed, and the rest would take long
            [ "$(cat "$trial_dir/lost" "$trial_dir/unknown" | wc -l)" -lt 200 ] || return
        done <"$trial_dir/changed"
    done
}

_advice_to_accept_losses() {
    local kind
    kind=$(cat "$trial_dir/lost" "$trial_dir/unknown" | head -n 1 | sed 's/[: ].*//')
    printf '%s\n' \
        "To lose that data instead, ${abort_first}plan again with --may-lose KIND, such as $kind"
}

# check_losses REVISION: fail if the earlier API server would lose something of the data at this revision of the copy.
check_losses() {
    local since lost unknown
    since=$(seconds_since_boot)
    find_losses "$1"
    kill_component kube-apiserver-today
    # Group the lines `KIND FIELD NAME` by kind and field: `KIND FIELD: NAME NAME NAME and 2 more; KIND: NAME`.
    lost=$(sort "$trial_dir/lost" | awk '
        $1 " " $2 != last { end_field(); last = $1 " " $2; kind = $1 ($2 == "-" ? "" : " " $2); names = ""; count = 0 }
        ++count <= 3 { names = names " " $3 }
        function end_field() { if (last != "") printf "; %s:%s%s", kind, names, (count > 3 ? " and " count - 3 " more" : "") }
        END { end_field() }
    ' | cut -c 3-4000)
    unknown=$(head -n 20 "$trial_dir/unknown" | awk '{ printf "; %s", $0 }' | cut -c 3-4000)
    if [ -z "$lost$unknown" ]; then
        info "the API server of $version would lose nothing ($(($(seconds_since_boot) - since)) s)"
        return
    fi
    fail "${lost:+the API server of $version would not keep: $lost}${unknown:+${lost:+. }nobody can say whether the API server of $version keeps: $unknown}" \
        "change these objects, or save and delete them, then apply again; no control plane was changed. $(_advice_to_accept_losses)"
}
