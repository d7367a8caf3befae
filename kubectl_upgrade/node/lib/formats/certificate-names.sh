# Read the subject alternative names of certificates without openssl, which a node may lack.

# certificate_names FILE…: print the DNS names and IP addresses of the first certificate in each file, one per line.
# IPv6 addresses are printed in full, without `::`. sed and base64 extract the certificate in DER, and od prints its bytes as decimal
# numbers, which awk collects in byte[]. In DER, each value is a tag, a length and the content. `at` is the position of the next byte.
certificate_names() {
    local file
    for file; do
        sed -n '/-----END/q; /-----BEGIN/,$ { /-----/!p }' "$file" | base64 -di | od -An -v -tu1 | awk '
            { for (i = 1; i <= NF; i++) byte[++total] = $i + 0 }
            # Read the DER header at `at`: set `tag` and `size`, and move to the content. A length byte above 128 gives the number of
            # bytes that hold the real length.
            function header(    count) {
                tag = byte[at++]; size = byte[at++]
                if (size > 128) { count = size - 128; for (size = 0; count-- > 0;) size = size * 256 + byte[at++] }
            }
            END {
                # Search for the encoded object identifier of the subjectAltName extension, 2.5.29.17.
                for (at = 1; at <= total && byte[at] " " byte[at + 1] " " byte[at + 2] " " byte[at + 3] " " byte[at + 4] != "6 3 85 29 17";)
                    at++
                at += 5
                if (byte[at] == 1) at += 3 # it is marked as critical
                # Enter the OCTET STRING of the extension, and the SEQUENCE of names in it. The tag 130 is a DNS name, and 135 is an IP
                # address of 4 or 16 bytes.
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
