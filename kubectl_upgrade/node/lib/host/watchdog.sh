# The loop that kills watched work (watch.sh). It must keep running while the node thrashes or its disk stalls, so it runs from memory,
# reads only /proc and /run, and starts nothing but `sleep`. This file is also sourced alone.

# keep_in_memory DIRECTORY: mount copies of the shell, `sleep` and their libraries over the originals. Unlike the page cache, a tmpfs
# is not dropped when memory is short. Call it in a new mount namespace, and then start a new shell.
keep_in_memory() {
    local libraries file copy
    libraries=$({
        LD_TRACE_LOADED_OBJECTS=1 /bin/sh -c :
        LD_TRACE_LOADED_OBJECTS=1 /bin/sleep 0
    } | grep -o '/[^ ]*' | sort -u)
    mount -t tmpfs -o mode=700 tmpfs "$1" || return 1
    for file in /bin/sh /bin/sleep /etc/ld.so.cache $libraries; do
        copy=$1/${file##*/}
        if [ -e "$file" ]; then
            cp "$file" "$copy" && mount --bind "$copy" "$file" || return 1
        fi
    done
    /bin/sleep 0
}

# Set `centiseconds` to the time since the boot, without starting a process.
# The 1 that is prefixed to the fraction, and subtracted again as 100, prevents 08 and 09 from being read as octal.
read_centiseconds() {
    read -r centiseconds _ </proc/uptime
    centiseconds=$((${centiseconds%.*} * 100 + 1${centiseconds#*.} - 100))
}

# Set `available_mib` to the kernel's estimate of available memory, and `kubelet_mib` to the kubelet's signal memory.available, which
# counts the active page cache as used. Huge pages count as used too: nothing else can have them, and the kubelet subtracts them
# since v1.37.
read_memory() {
    local name kib left=0
    while read -r name kib _; do
        case $name in
            MemTotal:) left=$kib ;;
            MemAvailable:) available_mib=$((kib / 1024)) ;;
            'Active(anon):' | 'Inactive(anon):' | 'Active(file):' | Unevictable: | Hugetlb:) left=$((left - kib)) ;;
        esac
    done </proc/meminfo
    kubelet_mib=$((left / 1024))
}

# watchdog PID DIRECTORY SILENCE AVAILABLE_MIB KUBELET_MIB: wait until that process ends. Kill it if DIRECTORY/responses gets no new line
# for SILENCE centiseconds, if a figure of read_memory falls below its limit, or if DIRECTORY/stop appears. 0 turns a limit off.
# Prints one line: finished, silence, memory, eviction or stop; the longest silence; and the MiB that were left.
watchdog() {
    local centiseconds available_mib=0 kubelet_mib=0 responded longest=0 pause=0.2 verdict=finished
    [ "${SLOWNESS:-1}" -le 2 ] || pause=0.5
    read_centiseconds
    responded=$centiseconds
    while [ "$verdict" = finished ] && kill -0 "$1" 2>/dev/null; do
        [ "$4 $5" = "0 0" ] || read_memory
        read_centiseconds
        [ "$((centiseconds - responded))" -le "$longest" ] || longest=$((centiseconds - responded))
        while read -r _; do responded=$centiseconds; done
        if [ -e "$2/stop" ]; then
            verdict=stop
        elif [ "$available_mib" -lt "$4" ]; then
            verdict=memory
        elif [ "$5" != 0 ] && [ "$kubelet_mib" -lt "$5" ]; then
            verdict=eviction available_mib=$kubelet_mib
        elif [ "$3" != 0 ] && [ "$((centiseconds - responded))" -ge "$3" ]; then
            verdict=silence
        else
            /bin/sleep "$pause"
        fi
    done <"$2/responses"
    [ "$verdict" = finished ] || kill -KILL "$1" 2>/dev/null
    echo "$verdict $longest $available_mib"
}
