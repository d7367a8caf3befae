# Which of the images that pull-images has prepared are no longer on this node, for the run that holds the fence. VERSION and ETCD are
# the arguments of that action.

include common container-runtime

case ${1:-/}${2:-/} in *[!A-Za-z0-9._-]*) die "a version and the tag of etcd are required" ;; esac
base=/var/lib/upgrade-cp
run=$(sed -n '1s/^\([0-9a-f]*\) .*/\1/p' $base/fence 2>/dev/null)
prepared=$(cat "$base/keep-$run/prepared-images-$1-$2" 2>/dev/null) || exit 0
find_runtime
# shellcheck disable=SC2086 # a list of words
for image in $(missing_images $prepared); do
    echo "missing $image"
done
