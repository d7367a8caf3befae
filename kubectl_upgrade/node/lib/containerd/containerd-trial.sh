#!/bin/sh
# Start a second containerd beside the running one. In its mount namespace, the node's file systems are read-only, and empty
# directories cover containerd's data, sockets and NRI plugins. It is the first process of its PID namespace, so nothing outlives it.
# in_trial is the entry point. It runs this same file as a script inside the new namespaces: see the last lines. NAME is `old` or
# `new`, a file of settings in `scratch` (containerd-config.sh), and `daemon` is the running containerd's directory in /proc.

# Print why a second daemon must not start, or nothing if it may. It would garbage-collect any snapshots that are stored outside
# the directories that can be hidden from it.
trial_obstacle() {
    case $(setting new cri.snapshotter) in
        overlayfs | native | '') [ -z "$(setting new 'proxy_plugins.*|.*devmapper.pool_name')" ] || echo "a proxy plugin or devmapper" ;;
        *) echo "the snapshotter $(setting new cri.snapshotter)" ;;
    esac
}

# _private_directories NAME: print the directories with containerd's data, sockets and plugins, which the second daemon must not
# share. They are sorted, so that parents come first.
_private_directories() {
    {
        printf '%s\n' /run/containerd "${cri_socket%/*}"
        setting "$1" 'root|state|temp|.*[.](root_path|opt.path|nri.plugin_path)'
        daemon_flag root
        daemon_flag state
        { setting "$1" '.*[.](address|socket_path)' && daemon_flag 'address|a'; } | sed 's,^unix://,,; s,/[^/]*$,,'
    } | grep '^/.' | tr '\n' '\0' | xargs -0 readlink -m | sort -u
}

# Copy a dump of the configuration from stdin to stdout without its imports, whose content the dump already has, and without the
# TCP ports on which the running daemon listens.
_without_listeners() {
    sed -E \
        "s/^imports = .*/imports = []/; s/^( *(tcp_)?address = )[\"'][^/]*:[0-9]+[\"']/\\1\"\"/; s/^( *stream_server_port = ).*/\\1\"0\"/"
}

# in_trial BINARY NAME NETWORK COMMAND…: start BINARY as a second daemon with the arguments and the environment of the service,
# run the command with `cri_socket` pointing at that daemon, and then kill it. NETWORK is `none` for an empty network namespace,
# or `host` for the node's network. On failure, sets `cri_error` and returns 1.
in_trial() {
    local binary="$1" name="$2" network=--net socket parent status=0
    tr '\0' '\n' <"$daemon/cmdline" | sed 1d >"$scratch/arguments"
    if [ "$3" = host ]; then
        network=
        _without_listeners <"$scratch/$name.toml" >"$scratch/trial.toml"
        sed -Ei '/^--?(config|c)$/{N;d;}; /^--?(config|c)=/d' "$scratch/arguments"
        echo "--config=$scratch/trial.toml" >>"$scratch/arguments"
    fi
    shift 3
    tr '\0' '\n' <"$daemon/environ" | grep -E '^[A-Za-z_][A-Za-z0-9_]*=' |
        grep -Ev '^(NOTIFY_SOCKET|LISTEN_|WATCHDOG_)' >"$scratch/environment"
    _private_directories "$name" >"$scratch/directories"
    socket=$(readlink -m "$cri_socket")
    : >"$scratch/trial.log"
    unshare --mount --pid --fork --kill-child --mount-proc $network env \
        -i "PATH=$PATH" /bin/sh "$lib/containerd-trial.sh" "$scratch" "$binary" $network \
        >>"$scratch/trial.log" 2>&1 </dev/null &
    parent=$!
    local cri_socket="/proc/$parent/root$socket"
    cri_error="it did not start within a minute"
    if retry_for 60 0.1 _trial_has_settled "$parent" && _is_isolated && cri_is_ready; then
        "$@" || status=1
    else
        status=1
        cri_error=$(startup_error <"$scratch/trial.log" | grep . || echo "$cri_error")
    fi
    pkill -KILL -P "$parent" || kill -KILL "$parent" 2>/dev/null
    wait "$parent" 2>/dev/null
    return "$status"
}

# Has _isolate_and_start covered containerd's directories? Until then, `cri_socket` still leads to the running daemon.
_is_isolated() {
    grep -qx isolated "$scratch/trial.log"
}

# _trial_has_settled PID: has the daemon exited, or started with or without CRI?
_trial_has_settled() {
    [ -e "/proc/$1/root" ] || return 0
    _is_isolated || return 1
    cri_is_ready || case $cri_error in *'unknown service'*) ;; *) return 1 ;; esac
}

# _cover DIRECTORY: hide its content under an empty tmpfs. A missing directory is created only in /run, where containerd needs it
# for a socket.
_cover() {
    case $1 in /run/*) mkdir -p "$1" || return ;; esac
    [ ! -d "$1" ] || mount -t tmpfs -o mode=0711,size=256m upgrade-cp-trial "$1"
}

# _isolate_and_start SCRATCH BINARY [--net]: inside the new namespaces, cover the private directories, make the other mounts
# read-only, and exec the daemon. It reads the files `environment`, `arguments` and `directories` that in_trial wrote to SCRATCH.
_isolate_and_start() {
    local files="$1" binary="$2" line mounts own_path="$PATH"
    [ -z "${3-}" ] || ip link set lo up || exit
    set -- "$binary"
    # Not as arguments of env, which audit logs record: a proxy's URL can contain a password.
    while IFS= read -r line; do export "${line?}"; done <"$files/environment"
    local daemon_path="$PATH"
    PATH=$own_path
    while IFS= read -r line; do set -- "$@" "$line"; done <"$files/arguments"
    mounts=$(findmnt --noheadings --raw --output TARGET | grep -Ev '^/(proc|sys|dev|tmp)(/|$)|/(pods|io\.containerd\.[^/]*|netns)/' |
        grep -Fxv -f "$files/directories")
    while IFS= read -r line; do _cover "$line" || exit; done <"$files/directories"
    for line in $mounts; do mount -o remount,bind,ro "$line" 2>/dev/null; done
    echo isolated
    PATH=$daemon_path
    exec "$@"
}

case $0 in
    */lib/containerd-trial.sh) _isolate_and_start "$@" ;;
    *) include containerd-config containerd-release containerd-service containerd-settings cri ;;
esac
