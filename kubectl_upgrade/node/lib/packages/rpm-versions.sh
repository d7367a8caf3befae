# Compare versions as rpm does. `sort -V` differs: it puts 553.el8_10 after 553.5.1.el8_10, and ignores epochs.

# Print the newest of the `[EPOCH:]VERSION-RELEASE` lines on stdin. Before rpm 4.16, vercmp takes only one field at a time.
rpm_newest() {
    VERSIONS=$(cat) rpm --eval '%{lua:
        local function fields(text) return (text:find(":") and text or "0:" .. text):gmatch("[^:-]+") end
        local function newer(a, b)
            local next_of_b = fields(b)
            for field in fields(a) do
                local order = rpm.vercmp(field, next_of_b() or "0")
                if order ~= 0 then return order > 0 end
            end
        end
        local newest
        for version in os.getenv("VERSIONS"):gmatch("%S+") do
            if not newest or newer(version, newest) then newest = version end
        end
        print(newest or "")}'
}

# newest_installed PACKAGE: print its newest installed [EPOCH:]VERSION-RELEASE, or `none`.
newest_installed() {
    local versions
    versions=$(rpm -q --qf '%{EVR}\n' "$1" 2>/dev/null) || versions=none
    printf '%s\n' "$versions" | sed 's/^0://' | rpm_newest
}

# has_at_least PACKAGE REVISION: is this revision installed, or a newer one? Epochs count if REVISION has one.
has_at_least() {
    local current
    current=$(newest_installed "$1")
    case $2 in *:*) ;; *) current=${current#*:} ;; esac
    [ "$current" != none ] && [ "$(printf '%s\n' "$current" "$2" | rpm_newest)" = "$current" ]
}
