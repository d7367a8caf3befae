# Read the revision and the member list from an etcd database or snapshot. No tool of etcd can do that for a repair: none prints the
# members of a file, and etcdutl waits for the lock that a member without quorum holds, and then reads gigabytes. This reads a few
# pages of the file's B+tree (https://github.com/etcd-io/bbolt, internal/common), so it does not prove that the rest is intact.

# read_database FILE: print `revision NUMBER`, and `member ID LEARNER PEER_URL NAME` for each member. Returns 1 if it is unreadable.
read_database() {
    [ -f "$1" ] || return 1
    # A running member may reuse a page while it is read.
    _read_pages "$1" || _read_pages "$1" || _read_pages "$1"
}

# database_revision FILE
database_revision() {
    read_database "$1" | sed -n 's/^revision //p' | grep .
}

_read_pages() {
    DATABASE=$1 awk -v size="$(stat -L -c %s "$1")" '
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
        function field(json, name) {
            if (!sub(".*\"" name "\":\\[?\"", "", json)) return "-"
            sub(/".*/, "", json)
            return json == "" ? "-" : json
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
            walk(bucket(value_of(buckets["key"])), last, 1)
            for (key in last) for (i = 0; i < 8; i++) revision = revision * 256 + byte(key_of(last[key]) + i)
            if (!revision || revision > 1e15) exit 1
            result = sprintf("revision %.0f", revision)
            walk(bucket(value_of(buckets["members"])), members)
            for (key in members) {
                json = text(value_of(members[key]), number(members[key] + 12, 4))
                result = result "\nmember " key " " (json ~ /"isLearner":true/ ? "true" : "false") " " field(json, "peerURLs") " " field(json, "name")
            }
            print result
        }
    '
}
