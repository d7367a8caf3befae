# Read and merge OpenPGP keyrings (RFC 4880) without gpg, which nodes may lack. Nothing is verified here: the package manager does that.
#
# A binary keyring is a sequence of packets, each with a numeric tag: 2 is a signature, 6 a public key, 14 a public subkey, 5 and 7 their
# secret forms, 12 trust data and 13 a user ID. An armored keyring is the same in base64, between -----BEGIN PGP and -----END PGP lines.
# The arguments PACKETS, TRUSTED and PUBLISHED are files with the output of list_packets, so in the awk programs that read them, $1 is the
# tag, $2 the size, $3 the header and $4 the body.

# read_keyring FILE: print its keys in binary. As for apt, the file name decides whether they are armored.
read_keyring() {
    case $1 in
        *.asc | *.sources)
            awk '
                { sub(/\r$/, "") }
                /-----BEGIN PGP/ { inside = 1 }
                /-----END PGP/ { inside = 0; close("base64 -d") }
                inside && NF == 1 && $1 ~ "^[A-Za-z0-9+/]+=*$" { print $1 | "base64 -d" }
            ' "$1" 2>/dev/null
            ;;
        *) cat "$1" ;;
    esac
}

# write_keyring FILE: read binary keys from stdin, and print what FILE would contain with them in place of its own. The text around
# armored keys is kept. In an apt .sources file, the keys are a field value: indented by a space, with a dot for an empty line.
write_keyring() {
    local block
    case $1 in *.asc | *.sources) ;; *) cat && return ;; esac
    block=$(armor_keys | sed 1d)
    case $1 in *.sources) block=$(printf '%s\n' "$block" | sed 's/^$/./; s/^/ /') ;; esac
    BLOCK=$block awk '
        /-----BEGIN PGP/ { inside = 1; if (!written++) print $0 "\n" ENVIRON["BLOCK"] }
        !inside
        /-----END PGP/ { inside = 0 }
    ' "$1"
}

# Print the binary keys on stdin as an armored block, with the CRC-24 that rpm requires (RFC 4880, section 6.1).
armor_keys() {
    local text byte _ crc=$((0xB704CE))
    text=$(base64 -w 64)
    for byte in $(printf '%s\n' "$text" | base64 -d | od -An -v -tu1); do
        crc=$((crc ^ byte << 16))
        for _ in 1 2 3 4 5 6 7 8; do crc=$((crc << 1 ^ (crc >> 23) * 0x1864CFB)); done
    done
    crc=$(printf '%b' "$(printf '\\0%o' $((crc >> 16)) $((crc >> 8 & 255)) $((crc & 255)))" | base64)
    printf '%s\n' '-----BEGIN PGP PUBLIC KEY BLOCK-----' '' "$text" "=$crc" '-----END PGP PUBLIC KEY BLOCK-----'
}

# Print `TAG SIZE HEADER BODY` for each packet of the binary keyring on stdin. Returns 1 if one is malformed. Each byte is written as \0
# and its octal value, so that `printf %b` restores it. A user ID "ab" is:
#   13 2 \0264\02 \0141\0142
list_packets() {
    od -An -v -tu1 | awk '
        # Consume `count` bytes at the position `at`, and return them escaped. Also sets `value` to them as a big-endian number.
        function take(count,    text) {
            if (at + count > total) exit 1
            for (value = 0; count-- > 0; at++) { text = text sprintf("\\0%o", byte[at]); value = value * 256 + byte[at] }
            return text
        }
        { for (i = 1; i <= NF; i++) byte[total++] = $i + 0 }
        END {
            for (at = 0; at < total;) {
                header = take(1)
                # The first byte selects the format (RFC 4880, section 4.2). From 192 it is the new one, with a length of 1, 2 or 5 bytes.
                # From 128 it is the old one, whose lowest two bits select a length of 1, 2 or 4 bytes. Partial and indeterminate lengths
                # are refused.
                if (value >= 192) {
                    tag = value - 192
                    header = header take(1)
                    if (value == 255) header = header take(4)
                    else if (value >= 224) exit 1
                    else if (value >= 192) { high = value - 192; header = header take(1); value += high * 256 + 192 }
                } else if (value >= 128 && value % 4 < 3) {
                    tag = int(value / 4) % 16
                    header = header take(2 ^ (value % 4))
                } else exit 1
                size = value
                print tag, size, header, take(size)
            }
        }'
}

# has_all_keys_of PACKETS: does the list of packets on stdin contain every key and subkey, public or secret, of the file PACKETS?
has_all_keys_of() {
    awk '$1 !~ /^(5|6|7|14)$/ { next } !comparing { known[$4] } !($4 in known) { exit 1 }' - comparing=1 "$1"
}

# merge_signatures TRUSTED PUBLISHED: both are lists of packets. Print the trusted keyring in binary, with the signatures that
# the published one adds to its keys and user IDs. A new expiry date is such a signature. No key or subkey is added and
# nothing is removed, so an outdated copy undoes neither an extension nor a revocation. Returns 1 if there is nothing to add.
# In the awk program, `owner` identifies the key, subkey or user ID that the current packet belongs to. text[N] holds the Nth of those in
# the trusted keyring with its signatures, slot[OWNER] is that N, and known[OWNER, BODY] marks the packets that it already has.
merge_signatures() {
    local merged
    merged=$(awk '
        FNR == 1 { primary = owner = "" }
        $1 == 6 { primary = $4 }
        # a signature (2) or trust packet (12) belongs to the packet before it
        $1 != 2 && $1 != 12 { owner = primary " " $1 " " $4 }
        FILENAME == ARGV[1] {
            if ($1 != 2 && $1 != 12 && ++count && !(owner in slot)) slot[owner] = count
            text[count] = text[count] $3 $4
            if (slot[owner] == count) known[owner, $4]
            next
        }
        # only plausible version 4 signatures: after a malformed header, a parser may find a key in the middle of a packet
        $1 == 2 && $2 >= 64 && $2 < 8192 && $4 ~ /^.04[^0-7]/ && (owner in slot) && !((owner, $4) in known) {
            text[slot[owner]] = text[slot[owner]] $3 $4
            added = known[owner, $4] = 1
        }
        END { for (i = 1; i <= count; i++) printf "%s", text[i]; exit !added }
    ' "$1" "$2") && printf '%b' "$merged"
}

# key_expiries PACKETS: print `SECONDS_SINCE_1970 BODY` for each key and subkey: when it expires according to its newest self-signature,
# and the body of its packet, which identifies it. Fingerprints are not computed, so a self-signature is recognized by its key flags or
# its key lifetime, which other signatures do not have.
key_expiries() {
    awk '
        # Return `count` bytes of the body, from the offset `at`, as a big-endian number. byte[] holds them in octal, from index 2.
        function number(at, count,    value, octal) {
            for (value = 0; count-- > 0; at++) {
                octal = byte[at + 2] + 0
                value = value * 256 + int(octal / 100) * 64 + int(octal / 10) % 10 * 8 + octal % 10
            }
            return value
        }
        { split($4, byte, /\\/) }
        $1 == 6 || $1 == 14 { key = $4; created[key] = number(1, 4) }
        # A version 4 signature. Its hashed subpackets start at offset 6, and their total length is at offset 4. Each has a length, a type
        # and data: type 2 is the time of signing, 9 the lifetime of the key in seconds, and 27 the key flags.
        $1 == 2 && number(0, 1) == 4 {
            signed = seconds = own = 0
            for (at = 6; at < 6 + number(4, 2) && at < $2; at += size) {
                size = number(at++, 1)
                if (size == 255) { size = number(at, 4); at += 4 }
                else if (size >= 192) size = (size - 192) * 256 + number(at++, 1) + 192
                type = number(at, 1) % 128
                if (type == 2) signed = number(at + 1, 4)
                if (type == 9) seconds = number(at + 1, 4)
                if (type == 9 || type == 27) own = 1
            }
            if (own && signed >= newest[key]) { newest[key] = signed; lifetime[key] = seconds }
        }
        # A key that never expires gets 2 ^ 33, which is later than any real expiry date.
        END { for (key in created) printf "%.0f %s\n", lifetime[key] ? created[key] + lifetime[key] : 2 ^ 33, key }
    ' "$1"
}

# extends_keys TRUSTED PUBLISHED: both are lists of packets. Does the second have a later expiry date for a key of the first?
extends_keys() {
    { key_expiries "$1" && key_expiries "$2"; } |
        awk '($2 in expiry) && $1 > expiry[$2] { later = 1 } { expiry[$2] = $1 } END { exit !later }'
}
