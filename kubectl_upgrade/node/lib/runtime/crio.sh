# CRI-O's settings, and the layers of its images.
# SETTINGS is the output of crio_settings, and STORES that of crio_stores.

include common probe-cache

# crio_settings ENDPOINT: print the configuration of the running CRI-O, which includes its flags and what it takes from
# storage.conf. If CRI-O does not answer, as during a repair, print its files. A later line overrides an earlier one.
crio_settings() {
    cached crio-config run_go 5 crio status --socket "${1#unix://}" config 2>/dev/null || _crio_files
}

# Print the storage settings of storage.conf under the names that CRI-O has for them, and then CRI-O's own configuration files.
# Each path in the list `additionalimagestores`, which may span lines, becomes `"overlay.imagestore=PATH"`.
_crio_files() {
    local storage=/etc/containers/storage.conf
    [ -e "$storage" ] || storage=/usr/share/containers/storage.conf
    sed -En 's/^[[:space:]]*graphroot[[:space:]]*=/root =/p; s/^[[:space:]]*driver[[:space:]]*=/storage_driver =/p
        /^[[:space:]]*imagestore[[:space:]]*=/p' "$storage" 2>/dev/null
    awk '{ sub(/#.*/, "") } /^[ \t]*additionalimagestores[ \t]*=/ { listed = 1 }
        listed { count = split($0, parts, /["\047]/); for (i = 2; i < count; i += 2) print "\"overlay.imagestore=" parts[i] "\"" }
        /\]/ { listed = 0 }' "$storage" 2>/dev/null
    # awk ends the last line of each file
    for storage in /etc/crio/crio.conf /etc/crio/crio.conf.d/*; do [ ! -f "$storage" ] || awk 1 "$storage"; done
}

# crio_setting KEY: print the last value that the settings on stdin have for this key, if it is a name or a path.
crio_setting() {
    sed -En "s#^[[:space:]]*$1[[:space:]]*=[[:space:]]*[\"']([A-Za-z0-9._/:@-]*)[\"'].*#\1#p" | tail -n 1
}

# crio_stores SETTINGS: print the directories that hold images. The first is the one into which CRI-O pulls.
crio_stores() {
    printf '%s\n' "$1" | crio_setting imagestore | grep .
    printf '%s\n' "$1" | crio_setting root | grep . || echo /var/lib/containers/storage
    printf '%s\n' "$1" | sed 's/#.*//' | grep -oE '\.(additional)?imagestore=/[A-Za-z0-9._/,-]*' | cut -d = -f 2 | tr , '\n'
}

# crio_top_layer STORES IMAGE: print the directory of the image's top layer. Returns 1 if no store has the image.
# A store's images.json is an array of objects such as `{"id":"…","names":["IMAGE"],"layer":"TOP_LAYER_ID",…}`.
crio_top_layer() {
    local store top
    for store in $1; do
        top=$(sed 's/{"id":/\n&/g' "$store/overlay-images/images.json" 2>/dev/null | awk -v image="\"$2\"" '
            match($0, /"names":\[[^]]*\]/) && index(substr($0, RSTART, RLENGTH), image) {
                match($0, /"layer":"[0-9a-f]*"/)
                print substr($0, RSTART + 9, RLENGTH - 10)
            }
        ')
        if [ -n "$top" ]; then
            _in_crio_stores "$1" "$top" && return
        fi
    done
    return 1
}

# _in_crio_stores STORES NAME: print the path of a layer, or of its link. An image may use layers of several stores.
_in_crio_stores() {
    local store
    for store in $1; do
        if [ -e "$store/overlay/$2" ]; then
            echo "$store/overlay/$2"
            return
        fi
    done
    return 1
}

# mount_crio_image STORES IMAGE DIRECTORY: mount the image there, read-only.
mount_crio_image() {
    local top home lower layer path
    if ! top=$(crio_top_layer "$1" "$2"); then
        echo "CRI-O has no image $2"
        return 1
    fi
    home=${top%/*} lower=''
    # The file `lower` lists the layers below as short symlinks, separated by colons. Their paths are made relative, so that many
    # fit into the mount options.
    for layer in $(tr : ' ' 2>/dev/null <"$top/lower"); do
        if ! path=$(_in_crio_stores "$1" "$layer"); then
            echo "CRI-O lacks the layer $layer of $2"
            return 1
        fi
        lower=$lower:${path#"$home/"}
    done
    if [ -n "$lower" ]; then
        (cd "$home" && mount -t overlay overlay -o "ro,lowerdir=${top##*/}/diff$lower" "$3")
    else
        mount --bind -o ro "$top/diff" "$3"
    fi
}
