#!/bin/sh
# Remove what a killed trial, forecast or backup has left: containerd's views, which keep the layers of images on the disk, and
# the incomplete form of each backup that an argument names (1a2b3c4d-v1.37.3). helper.sh runs this when it releases the node.

. "${0%/*}/../lib/action.sh"
include image-files

for name; do
    check_argument BACKUP "$name" "[0-9a-f]{8}-v$version_pattern"
    rm -rf "$backups/$name.partial"
done
if find_image_mounter; then
    release_images
fi
