# Validate certificates and private keys with openssl. On a node without it, none is valid.

# is_usable_pem FILE: return 0 if the file holds only well-formed certificates and keys, and each has its counterpart. stdin lists the
# files in which to look for that, one path per line.
#   a private key                      needs its certificate or public key
#   a public key                       needs its private key
#   a certificate that is not a CA's   needs its private key, and must not have expired
#   a CA certificate, NAME.crt         needs its private key only if NAME.key is among those files
is_usable_pem() {
    local others key public
    others=$(cat)
    [ -f "$1" ] && [ "$(grep -c '^-----BEGIN ' "$1")" = "$(grep -c '^-----END ' "$1")" ] || return 1
    key=$(_public_half_of_key "$1") public=$(_public_key "$1")
    if grep -q '^-----BEGIN PUBLIC KEY' "$1"; then
        # openssl reads only the first of several keys
        [ "$(grep -c '^-----BEGIN ' "$1")" = 1 ] && [ -n "$public" ] && _any_has _public_half_of_key "$public" "$others"
        return
    fi
    if grep -q '^-----BEGIN .*PRIVATE KEY' "$1"; then
        [ -n "$key" ] && _any_has _public_key "$key" "$others" || return 1
        grep -q '^-----BEGIN CERTIFICATE' "$1" || return 0
    fi
    [ -n "$public" ] && openssl crl2pkcs7 -nocrl -certfile "$1" >/dev/null 2>&1 </dev/null || return 1
    # A bundle of CAs may include expired ones, and needs a key only if the component signs with it.
    if ! openssl x509 -in "$1" -noout -text </dev/null | grep -q CA:TRUE; then
        openssl x509 -in "$1" -noout -checkend 0 >/dev/null </dev/null && _any_has _public_half_of_key "$public" "$others"
    elif printf '%s\n' "$others" | grep -Fxq -e "${1%.*}.key"; then
        _any_has _public_half_of_key "$public" "$others"
    fi
}

# _public_half_of_key FILE: print the public key that belongs to the private key in the file. Prints nothing if there is none, or if it
# needs a passphrase.
_public_half_of_key() {
    openssl pkey -in "$1" -passin pass: -pubout 2>/dev/null </dev/null
}

# _public_key FILE: print the public key in a certificate, or in a public key file such as sa.pub.
_public_key() {
    if grep -qs '^-----BEGIN PUBLIC KEY' "$1"; then
        openssl pkey -pubin -in "$1" -pubout
    else
        openssl x509 -in "$1" -noout -pubkey
    fi 2>/dev/null </dev/null
}

# _any_has FUNCTION PUBLIC_KEY FILES: does `FUNCTION FILE` print this key for one of the files, which are listed one per line?
_any_has() {
    local file
    printf '%s\n' "$3" | while IFS= read -r file; do
        [ "$("$1" "$file")" != "$2" ] || echo "$file"
    done | grep -q .
}
