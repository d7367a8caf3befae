# Arguments: POD_UID CONTAINER RESTART_COUNT. The possible errors in the log of that run of a container, as `log TIME TEXT`.

include common component-processes timed-logs

case ${1-}${2-}${3-} in *[!a-z0-9-]*) die "invalid pod or container" ;; esac
for file in "$(find_pod_logs)"/*_"${1-}/${2-}/${3-}.log"; do
    [ -f "$file" ] || die "the container's log is not on the node"
    container_log "$file" | possible_errors | sed 's/^/log /'
done
echo "now $(date +%s)"
