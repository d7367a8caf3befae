# The copies that repairs have left on this control plane: `copy NAME SECONDS KIB PATH` for each file or directory.

include repair-copies

repair_copies | head -n 1000 | while read -r name path; do
    # a copy keeps the modification time of its original
    seconds=$(stat -c %Z "$path" 2>/dev/null) && kib=$(du -sk "$path" 2>/dev/null | cut -f 1) && [ -n "$kib" ] || continue
    echo "copy $name $seconds $kib $path"
done
