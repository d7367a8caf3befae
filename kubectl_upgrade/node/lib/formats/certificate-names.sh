# Read the subject alternative names of certificates without openssl, which a node may lack.

# certificate_names FILE…: print the DNS names and IP addresses of the first certificate in each file, one per line.
certificate_names() {
    local file
    for file; do
        sed -n '/-----END/q; /-----BEGIN/,$ { /-----/!p }' "$file" | base64 -di | od -An -v -tu1 | awk '
            { for (i = 1; i <= NF; i++) byte[++total] = $i + 0 }
            # Read the DER header at `at`: set `tag` and `size`, and move to the content.
            function header(    count) {
                tag = byte[at++]; size = byte[at++]
                if (size > 128) { count = size - 128; for (size = 0; count-- > 0;) size = size * 256 + byte[at++] }
            }
            END {
                # the identifier of the extension, 2.5.29.17
                for (at = 1; at <= total && byte[at] " " byte[at + 1] " " byte[at + 2] " " byte[at + 3] " " byte[at + 4] != "6 3 85 29 17";)
                    at++
                at += 5
                if (byte[at] == 1) at += 3 # it is marked as critical
                header(); header()
                for (end = at + size; at < end; at += size) {
                    header()
                    name = ""
                    for (i = 0; i < size; i++) {
                        if (tag == 130) name = name sprintf("%c", byte[at + i])
                        else if (size == 4) name = name (i ? "." : "") byte[at + i]
                        else name = name sprintf("%s%02x", i && i % 2 == 0 ? ":" : "", byte[at + i])
                    }
                    if (tag == 130 || tag == 135) print tolower(name)
                }
            }
        '
    done
}
