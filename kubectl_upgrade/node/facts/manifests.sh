# The files that the kubelet reads as static pod manifests, with the hashes of kubeadm's own and of its patches.
# facts/hosts/manifests.py parses them and drops what may be secret.

include common static-pod

echo "directory $manifests"
if [ -n "$(ls -A /etc/kubernetes/patches 2>/dev/null)" ]; then
    hash=$(cd /etc/kubernetes/patches && find . -type f -print0 | LC_ALL=C sort -z | xargs -r0 sha256sum | sha256sum) || exit 1
    echo "hash patches sha256:${hash%% *}"
fi
for component in $all_components; do
    [ -e "$manifests/$component.yaml" ] || continue
    hash=$(sha256sum <"$manifests/$component.yaml") || exit 1
    echo "hash $component sha256:${hash%% *}"
done
# The kubelet reads every file whose name does not start with a dot. One of over 64 KiB, such as an archive, is sent as empty.
for file in "$manifests"/*; do
    [ -f "$file" ] || continue
    content=$(find -L "$file" -size -65k -exec base64 -w 0 {} +)
    printf 'manifest %s %s\n' "${content:--}" "$(printf '%s' "$file" | tr '\n\r' '??')"
done
