# Read PEM without openssl, which a node may lack.

# Print the base64 of each complete certificate on stdin, one per line. Keys in the same file are never printed.
pem_certificates() {
    awk '
        { sub(/\r$/, "") }
        /-----BEGIN CERTIFICATE-----/ { inside = 1; found = ""; next }
        inside && /^-----END CERTIFICATE-----/ { print found }
        /^-----/ { inside = 0 }
        inside { found = found $0 }
    '
}

# Print the base64 of the first complete certificate on stdin, on one line.
first_certificate() {
    pem_certificates | sed -n 1p
}
