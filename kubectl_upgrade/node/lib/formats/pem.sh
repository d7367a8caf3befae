# Read PEM without openssl, which a node may lack.

# Print the base64 of each complete certificate on stdin, one per line. Keys in the same file are never printed.
pem_certificates() {
    _print_certificates all
}

first_certificate() {
    _print_certificates first
}

_print_certificates() {
    awk -v which="$1" '
        { sub(/\r$/, "") }
        /-----BEGIN CERTIFICATE-----/ { inside = 1; found = ""; next }
        inside && /^-----END CERTIFICATE-----/ && (which == "all" || !count++) { print found }
        /^-----/ { inside = 0 }
        inside { found = found $0 }
    '
}
