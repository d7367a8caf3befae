# Read the revision and the member list from an etcd database or snapshot. No tool of etcd can do that for a repair: none prints the
# members of a file, and etcdutl waits for the lock that a member without quorum holds, and then reads gigabytes. This reads a few
# pages of the file's B+tree (https://github.com/etcd-io/bbolt, internal/common), so it does not prove that the rest is intact.

# read_database FILE: print `revision NUMBER`, `member ID LEARNER PEER_URL NAME` for each member, and `removed ID` for each former member.
# Returns 1 if it is unreadable. etcd 3.5.1 to 3.5.19 store neither a member's name nor its promotion in the database.
read_database() {
    [ -f "$1" ] || return 1
    # A running member may reuse a page while it is read.
    _read_pages "$1" || _read_pages "$1" || _read_pages "$1"
}

# database_revision FILE: print its revision, or return 1.
database_revision() {
    read_database "$1" | sed -n 's/^revision //p' | grep .
}

# last_write FILE: print when the newest Lease in it was renewed, which happens every few seconds. Without a Lease, print when the file
# was modified. That can be much later, because each start of etcd changes the file.
last_write() {
    _read_pages "$1" lease | grep . || stat -L -c %Y "$1"
}

# read_identity MEMBER_DIRECTORY: print `member-id ID` and `cluster-id ID`. They are in the second record of each write-ahead log.
read_identity() {
    set -- "$1"/wal/*.wal
    # A record is a length of 8 bytes, and then a protobuf message that is padded to a multiple of 8. Its fields have the tags 8
    # (type, which is 1 for metadata), 16 (CRC) and 26 (data). The data has the tags 8 (member ID) and 16 (cluster ID). `at` is the
    # read position.
    od -An -v -tu1 -N 96 "$1" 2>/dev/null | awk '
        # A varint has more bits than a number in awk, so it is converted four bits at a time.
        function varint(    hex, value, bits) {
            do {
                value += bytes[at] % 128 * 2 ^ bits
                for (bits += 7; bits >= 4; bits -= 4) { hex = sprintf("%x", value % 16) hex; value = int(value / 16) }
            } while (bytes[at++] >= 128)
            return sprintf("%x", value) hex
        }
        function field(tag) { if (bytes[at++] != tag) exit; return varint() }
        { for (i = 1; i <= NF; i++) bytes[count++] = $i + 0 }
        END {
            at = 16 + int((bytes[0] + 7) / 8) * 8
            if (field(8) != "01") exit
            field(16); field(26); member = field(8); cluster = field(16)
            print "member-id " member "\ncluster-id " cluster
        }
    '
}

# _read_pages FILE [lease]: print what read_database describes; with `lease`, the time for last_write. Returns 1 if the file is
# damaged.
#
# A bucket is a B+tree of pages. etcd has the buckets `key` (whose keys start with a big-endian revision of 8 bytes), `members` (ID
# to JSON) and `members_removed`. These are the offsets in bytes that are used, with little-endian numbers:
#   page             0 its ID, 8 its kind (1 branch, 2 leaf), 10 the number of elements, 16 the elements, of 16 bytes each
#   branch element   8 the ID of the child page
#   leaf element     4 the distance to its key, 8 the key's size, 12 the size of the value, which follows the key
#   bucket header    0 the ID of its root page, or 0 if that page follows inline, at 16
#   meta             0 magic, 8 page size, 16 the root bucket's header, 40 the number of pages, 48 transaction ID
# The meta structure follows the page header in pages 0 and 1. The awk functions pass positions as offsets in the file.
_read_pages() {
    DATABASE=$1 awk -v wanted="${2-}" -v size="$(stat -L -c %s "$1")" '
        # Return one byte of the file, which is read through od in blocks of 4096 that are cached.
        function byte(offset,    block, command, line, count, values, i, filled) {
            if (offset >= size + 0 || ++reads > 1000000) exit 1
            block = int(offset / 4096)
            if (!((block, 0) in bytes)) {
                command = sprintf("od -An -v -tu1 -j %.0f -N 4096 \"$DATABASE\"", block * 4096)
                filled = 0
                while ((command | getline line) > 0) {
                    count = split(line, values, " ")
                    for (i = 1; i <= count; i++) bytes[block, filled++] = values[i]
                }
                close(command)
            }
            return bytes[block, offset % 4096] + 0
        }
        function number(offset, width,    value) { while (width--) value = value * 256 + byte(offset + width); return value }
        function text(offset, width,    s, code) {
            while (width--) { code = byte(offset++); s = s (code > 32 && code < 127 ? sprintf("%c", code) : "?") }
            return s
        }
        function page(id) { if (id < 2 || number(id * page_size, 8) != id) exit 1; return id * page_size }
        # A small bucket is stored inline, after its header.
        function bucket(header) { return number(header, 8) ? page(number(header, 8)) : header + 16 }
        function key_of(element) { return element + number(element + 4, 4) }
        function value_of(element) { return key_of(element) + number(element + 8, 4) }
        # Collect the leaf elements below a page by their keys: all of them, or only the last one.
        function walk(start, found, only_last, depth,    kind, count, i, element) {
            kind = number(start + 8, 2); count = number(start + 10, 2)
            if ((kind != 1 && kind != 2) || depth > 16) exit 1
            for (i = only_last && count ? count - 1 : 0; i < count; i++) {
                element = start + 16 + 16 * i
                if (kind == 1) walk(page(number(element + 8, 8)), found, only_last, depth + 1)
                else found[text(key_of(element), number(element + 8, 4))] = element
            }
        }
        # Return a string field of this JSON, or the first string of a list; "-" if it is missing or empty.
        function field(json, name) {
            if (!sub(".*\"" name "\":\\[?\"", "", json)) return "-"
            sub(/".*/, "", json)
            return json == "" ? "-" : json
        }
        # Return the renewTime of a record that is a Lease, in seconds since 1970. In protobuf, it is the last occurrence of: the
        # tag 34, a length, the tag 8, five bytes of seconds, and the tag 16.
        function renew_time(start, width,    at, i, seconds) {
            if (width < 64 || !index(text(start, 64), "/leases/")) return 0
            for (at = start + width - 9; at > start; at--) {
                if (byte(at) != 34 || byte(at + 2) != 8 || byte(at + 7) > 127 || byte(at + 8) != 16) continue
                for (i = 7; i > 2; i--) seconds = seconds * 128 + byte(at + i) % 128
                return seconds
            }
        }
        # Search at most 300 elements, from the newest revision backwards, and return the renewTime of the first Lease.
        function newest_lease(start, depth,    i, element, seconds) {
            for (i = number(start + 10, 2) - 1; i >= 0 && !seconds; i--) {
                if (depth > 16 || ++records > 300) exit 1
                element = start + 16 + 16 * i
                if (number(start + 8, 2) == 1) seconds = newest_lease(page(number(element + 8, 8)), depth + 1)
                else seconds = renew_time(value_of(element), number(element + 12, 4))
            }
            return seconds
        }
        BEGIN {
            magic = 3977042669
            page_size = number(16, 4) == magic ? number(24, 4) : 4096
            # Of the two meta pages, the one with the later transaction counts.
            for (i = 0; i < 2; i++) {
                at = i * page_size + 16
                if (number(at, 4) == magic && (!meta || number(at + 48, 8) > number(meta + 48, 8))) meta = at
            }
            if (!meta || number(meta + 40, 8) * page_size > size + 0) exit 1
            walk(bucket(meta + 16), buckets)
            if (!("key" in buckets) || !("members" in buckets)) exit 1
            if (wanted == "lease") {
                if (renewed = newest_lease(bucket(value_of(buckets["key"])))) printf "%.0f\n", renewed
                exit
            }
            walk(bucket(value_of(buckets["key"])), last, 1)
            for (key in last) for (i = 0; i < 8; i++) revision = revision * 256 + byte(key_of(last[key]) + i)
            if (!revision || revision > 1e15) exit 1
            result = sprintf("revision %.0f", revision)
            walk(bucket(value_of(buckets["members"])), members)
            for (key in members) {
                json = text(value_of(members[key]), number(members[key] + 12, 4))
                result = result "\nmember " key " " (json ~ /"isLearner":true/ ? "true" : "false") " " \
                    field(json, "peerURLs") " " field(json, "name")
            }
            if ("members_removed" in buckets) walk(bucket(value_of(buckets["members_removed"])), removed)
            for (key in removed) result = result "\nremoved " key
            print result
        }
    '
}
