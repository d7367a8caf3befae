# For a rollback's trial: compare objects as the earlier and the running API server return them.
#
# Both serve the same copy of etcd: the earlier version at `url`, and the running one ("today") at `current_url`. find_losses
# (trial-losses.sh) calls compare_round, dry_run_differing and compare_both_forms, each of which narrows down the result of the one
# before. They exchange these files in `trial_dir`, the trial's directory (trial-stages.sh):
#   round, further    pages to list now, and later: `KIND both|new STATUS PATH?QUERY`; `new` if only today's version knows the kind
#   differ, changed   objects that may lose something: `NUMBER KIND STATUS PATH NAME`
#   asked/            the two forms of each such object, as NUMBER-earlier and NUMBER-today
#   lost              the result: `KIND FIELD NAME`, with `-` as the field for a whole object
#   unknown           a sentence for everything that could not be compared
# KIND reads like deployments.apps. STATUS is `status` if the kind has that subresource, and otherwise `-`.

include trial-components

# awk functions that read objects from the API server's pretty-printed JSON, in which the indentation shows a line's depth: two
# spaces for `"metadata": {`, and four for its `"name"`. An object is an array of its lines, without their commas and its outer
# braces. The functions ignore managedFields, the fields that every write changes, and `status` if the caller has set `has_status`.
# While an object is read, these variables describe it:
#   count               the number of lines so far
#   section             the line that began the current top-level field
#   skipped             the line that will end the block that is being ignored, or ""
#   name, namespace     from its metadata
#   managed             whether managedFields names a manager of anything but the status
#   has_other_manager   whether such a manager is neither a control plane component nor the kubelet
reader='
    function begin_object() { count = 0; skipped = ""; section = ""; name = ""; namespace = ""; managed = 0; has_other_manager = 0 }
    # read_line LINE OBJECT: add a line of an object to the lines of OBJECT
    function read_line(line, object) {
        sub(/,$/, "", line)
        if (skipped != "") {
            # Each entry of managedFields ends with a brace. One for the status subresource does not count, because controllers
            # write the status of objects that are not theirs.
            if (line ~ /^        "manager": "/) manager = line
            else if (line == "        \"subresource\": \"status\"") manager = ""
            else if (line == "      }" && manager != "") {
                managed = 1
                if (manager !~ /"(kube-apiserver|kube-controller-manager|kube-scheduler|kubelet)"$/) has_other_manager = 1
                manager = ""
            }
            if (line == skipped) skipped = ""
            return
        }
        if (substr(line, 1, 3) == "  \"") {
            section = line
            if (has_status && line ~ /^  "status": /) { if (line ~ /[{]$/) skipped = "  }"; return }
        } else if (section == "  \"metadata\": {" && substr(line, 1, 5) == "    \"") {
            if (line ~ /^    "managedFields": \[$/) { skipped = "    ]"; return }
            if (line ~ /^    "name": "/) name = substr(line, 14, length(line) - 14)
            if (line ~ /^    "namespace": "/) namespace = substr(line, 19, length(line) - 19)
        }
        object[++count] = line
    }
    # Does every write change this line, or do lists leave it out?
    function is_ignored(line) {
        return line ~ /^(  "(kind|apiVersion)"|    "(resourceVersion|generation|uid|creationTimestamp)"): /
    }
    # same ONE OTHER ONES OTHERS: are the two objects equal, apart from ignored lines? ONES and OTHERS are their line counts.
    function same(one, other, ones, others,    i, j) {
        for (;;) {
            do i++; while (i <= ones && is_ignored(one[i]))
            do j++; while (j <= others && is_ignored(other[j]))
            if (i > ones || j > others) return i > ones && j > others
            if (one[i] != other[j]) return 0
        }
    }
    # write_object FILE OBJECT LINES: write it as JSON, with its commas and outer braces.
    function write_object(file, object, lines,    i, comma) {
        print "{" >file
        for (i = 1; i <= lines; i++) {
            comma = i < lines && object[i] !~ /[{[]$/ && object[i + 1] !~ /^ *[]}]$/ ? "," : ""
            print object[i] comma >file
        }
        print "}" >file
        close(file)
    }
    # Percent-encode a name for a URL. Names of roles may contain any character.
    function escaped(text,    i, c, done) {
        if (text !~ /[^A-Za-z0-9._:-]/) return text
        for (i = 1; i <= length(text); i++) {
            c = substr(text, i, 1)
            done = done (c ~ /[A-Za-z0-9._:-]/ ? c : sprintf("%%%02X", code_of[c]))
        }
        return done
    }
    BEGIN { for (i = 1; i < 256; i++) code_of[sprintf("%c", i)] = i }
'

# list_pages URL NAME: request the pages in $trial_dir/round from this API server, and print each, followed by a line `=
# HTTP_STATUS`. NAME keeps the temporary files of two parallel calls apart.
list_pages() {
    awk -v url="$1" '{ printf "url = \"%s%s\"\n", url, $4 }' "$trial_dir/round" >"$trial_dir/urls-$2"
    trial_curl --globoff --retry 6 --write-out '\n= %{http_code}\n' --config "$trial_dir/urls-$2"
}

# Compare the pages in $trial_dir/round while both API servers send them, through the FIFOs from-earlier and from-today. Objects
# that differ go to `differ` and `asked/`, objects of a new kind to `lost`, errors to `unknown`, and the following pages to
# `further`.
compare_round() {
    local senders
    list_pages "$url" earlier >"$trial_dir/from-earlier" &
    senders=$!
    list_pages "$current_url" today >"$trial_dir/from-today" &
    senders="$senders $!"
    awk -v place="$trial_dir" "$reader"'
        # Read the next item of a page into `object`, and return 1. At the end of the page return 0, and set `code` to the HTTP
        # status. Also sets `more` to the continue token, and `message` to the message of an error response.
        function next_object(from, object,    line, last, inside) {
            while ((getline line <from) > 0) {
                if (inside && line ~ /^    }/) return 1
                else if (inside) read_line(substr(line, 5), object)
                else if (line == "    {") { begin_object(); inside = 1 }
                else if (line ~ /^    "continue": "/) { more = line; gsub(/^ *"continue": "|",?$/, "", more) }
                else if (line ~ /^  "message": "/) message = ": " substr(line, 15, 300)
                else if (line ~ /^= /) { code = line == "= 200" && last != "}" ? "half a page" : substr(line, 3); return 0 }
                if (line != "") last = line
            }
            code = "no answer"
            return 0
        }
        # Controllers recreate these, except a claim, which outlives its template.
        function is_recreated() { return managed && !has_other_manager && kind != "persistentvolumeclaims.core" }
        function shown() { return (namespace == "" ? "" : escaped(namespace) "/") escaped(name) }
        function own_path(    base) {
            if (namespace == "") return collection "/" escaped(name)
            base = collection
            sub(/[^\/]*$/, "", base)
            return base "namespaces/" escaped(namespace) "/" substr(collection, length(base) + 1) "/" escaped(name)
        }
        {
            # For each page, read both lists in step. `one` and `other` stay 1 while the earlier and the running API server have
            # items left.
            kind = $1; has_status = $3 == "status"; collection = $4
            sub(/[?].*/, "", collection)
            more = message = ""
            expected = $2 == "new" ? 404 : 200
            one = other = 1
            for (;;) {
                if (one) { one = next_object(place "/from-earlier", earlier); lines = count; earlier_code = code }
                if (other) { other = next_object(place "/from-today", today); today_code = code }
                if (!one && !other) break
                if (!other || is_recreated()) continue
                if (!one) {
                    if ($2 == "new") print kind, "-", shown() >>(place "/lost")
                    else if (earlier_code == 200) earlier_code = "a shorter list"
                } else if (!same(earlier, today, lines, count)) {
                    number++
                    write_object(place "/asked/" number "-earlier", earlier, lines)
                    write_object(place "/asked/" number "-today", today, count)
                    print number, kind, $3, own_path(), shown() >(place "/differ")
                }
            }
            if (earlier_code != expected || today_code != 200)
                print kind ": the two API servers answered " earlier_code " and " today_code message >>(place "/unknown")
            if (more != "") print kind, $2, $3, collection "?pretty=true&limit=100&continue=" more >(place "/further")
        }
    ' "$trial_dir/round" ||
        echo "$(cut -d ' ' -f 1 "$trial_dir/round" | paste -s -d ' '): the answers could not be compared" >>"$trial_dir/unknown"
    # shellcheck disable=SC2086 # two numbers
    wait $senders
}

# Send the earlier form of each object in $trial_dir/differ to the running API server, in a dry run, which restores the defaults.
# Copy its line to $trial_dir/changed unless the response equals today's form. The responses arrive in the order of the lines, and
# awk keeps the current line in `question`.
dry_run_differing() {
    awk -v url="$current_url" -v asked="$trial_dir/asked" '
        { printf "upload-file = \"%s/%d-earlier\"\nurl = \"%s%s?dryRun=All&pretty=true\"\n", asked, $1, url, $4 }
    ' "$trial_dir/differ" >"$trial_dir/urls"
    trial_curl --globoff --header 'Content-Type: application/json' --header Expect: \
        --write-out '\n= %{http_code}\n' --config "$trial_dir/urls" |
        awk -v place="$trial_dir" "$reader"'
            function read_file(file, object,    line) {
                begin_object()
                while ((getline line <file) > 0) if (line ~ /^ /) read_line(line, object)
                close(file)
            }
            BEGIN { differ = place "/differ"; next_question() }
            function next_question() {
                if ((getline question <differ) < 1) question = ""
                split(question, part, " ")
                has_status = part[3] == "status"
                begin_object()
            }
            /^ / { read_line($0, answer); next }
            /^= / {
                lines = count
                read_file(place "/asked/" part[1] "-today", today)
                if ($2 != 200 || !same(today, answer, count, lines)) print question
                next_question()
            }
            # compare_both_forms repeats those that got no response
            END { for (; question != ""; next_question()) print question }
        ' >"$trial_dir/changed"
}

# compare_both_forms NUMBER KIND STATUS PATH NAME: append the fields that this object would lose to $trial_dir/lost. It may also
# differ because it was written meanwhile, or because a write sets more defaults than a read. So both of its forms are sent in a dry
# run, and the two responses are compared. `code` ends up as their two HTTP statuses in a row, the earlier form's first; a conflict
# is retried.
compare_both_forms() {
    local revision method target form
    for _ in 1 2 3; do
        code=$(trial_curl --retry 6 --output "$trial_dir/now" --write-out '%{http_code}' "$current_url$4?pretty=true")
        revision=$(sed -n 's/^    "resourceVersion": "\([0-9]*\)".*/\1/p' "$trial_dir/now" | head -n 1)
        method=PUT
        target=$4
        # webhooks were deleted from the copy
        if [ "$code" = 404 ]; then
            method=POST
            target=${4%/*}
        fi
        for form in earlier today; do
            sed "s/^    \"resourceVersion\": .*/    ${revision:+\"resourceVersion\": \"$revision\",}/" \
                "$trial_dir/asked/$1-$form" >"$trial_dir/body"
            trial_curl --retry 6 --request "$method" --header 'Content-Type: application/json' --data-binary "@$trial_dir/body" \
                --output "$trial_dir/answer-$form" \
                --write-out '%{http_code}' "$current_url$target?dryRun=All&pretty=true" >"$trial_dir/code-$form"
        done
        code=$(cat "$trial_dir/code-earlier" "$trial_dir/code-today" | tr -d '\n')
        case $code in *409*) ;; *) break ;; esac
    done
    case $code in
        20[01]20[01]) missing_fields "$3" "$trial_dir/answer-today" "$trial_dir/answer-earlier" ;;
        # the earlier form lacks a part of an immutable field
        42220[01]) missing_fields "$3" "$trial_dir/asked/$1-today" "$trial_dir/asked/$1-earlier" | grep . || echo - ;;
        *)
            echo "$2: $5 cannot be written back: $(sed -n 's/^  "message": "\(.*\)",*$/\1/p' "$trial_dir/answer-today" | cut -c 1-200)" \
                >>"$trial_dir/unknown"
            ;;
    esac | sed "s#^.*#$2 & $5#" >>"$trial_dir/lost"
}

# missing_fields STATUS FILE OTHER: print the fields of the object in FILE that are not in OTHER, or have another value there. Of
# nested ones, print only the outermost.
missing_fields() {
    awk -v has_status="$([ "$1" != status ] || echo 1)" "$reader"'
        # OTHER is read first, into other[PATH]. Lines that are ignored, or only close a block, are skipped. For the current line,
        # path[depth] reads like .spec.ports[0].name, and field[depth] like .spec.ports.name.
        FNR == 1 { begin_object() }
        { lines = count; if (/^ /) read_line($0, object) }
        count == lines || is_ignored(object[count]) || /^ *[]}],?$/ { next }
        {
            depth = (match($0, /[^ ]/) - 1) / 2
            value = substr(object[count], RSTART)
            key = match(value, /^"[^"]*": /) ? "." substr(value, 2, RLENGTH - 4) : ""
            if (key != "") value = substr(value, RLENGTH + 1)
            if (value ~ /^[[{]/) value = ""
            # unlike its name, the path of a field has its positions in lists
            field[depth] = field[depth - 1] key
            path[depth] = path[depth - 1] (key != "" ? key : "[" position[depth]++ "]")
            position[depth + 1] = 0
        }
        FILENAME == ARGV[1] { other[path[depth]] = value; next }
        { missing[depth] = !(path[depth] in other) || other[path[depth]] != value }
        missing[depth] && !missing[depth - 1] && !printed[field[depth]]++ { print substr(field[depth], 2) }
    ' "$3" "$2"
}
