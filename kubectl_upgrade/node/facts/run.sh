# This tool's state on the node: the fence, the records of its units, the manifests that it has written, the packages that it
# has restored, and whether it has yet to keep or revert a replacement of the node's components.
# The fence is the file with which a run locks this node. A unit is the systemd unit of one action, and is printed as `unit NAME
# STATE EXIT_CODE STARTED ACTION`, with `-` as the exit code unless it has exited.

include unit-state

base=/var/lib/upgrade-cp
if [ -e $base/fence ]; then
    held=$(head -n 1 $base/fence) || exit 1
    echo "fence $held"
    kept=$base/keep-${held%% *}
    [ ! -e "$kept/manifests" ] || sed 's/^/manifest /' "$kept/manifests" || exit 1
    [ ! -e "$kept/stepped-back" ] || sed 's/^/stepped-back /' "$kept/stepped-back" || exit 1
    [ ! -e "$kept/exchange/open" ] || echo "replacement unfinished"
fi
for record in "$base"/units/*/; do
    record=${record%/}
    [ -e "$record/start" ] || continue
    unit=${record##*/}
    state=$(unit_state "$record" "$unit") || exit 1
    case $state in exited*) ;; *) state="$state -" ;; esac
    started='' action=''
    while read -r key value; do
        case $key in started) started=$value ;; action) action=$value ;; esac
    done <"$record/start"
    echo "unit $unit $state ${started:-0} $action"
done
