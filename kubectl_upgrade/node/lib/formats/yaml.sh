# The reader and the writer of YAML and JSON, for which nodes have no tool. Like Kubernetes, it reads only the first document, takes
# the last of two equal keys, and follows YAML 1.1. FILE may be `-` for stdin. A PATH is a list of keys, such as authentication/x509.

# yaml_value FILE PATH: print a scalar; nothing for null. Returns 1 if the file does not have it or cannot be read.
yaml_value() {
    parse_yaml "$1" 'END { if (!(id = find(parse(), path))) exit 1; if (get(id) != "") print typed(id) }' -v path="$2"
}

# yaml_json FILE PATH: print any value as one line of JSON, which is the same for every spelling of that value. Keys are sorted, and
# those with the value null are left out. A missing value is null. Returns 1 if the file cannot be read.
yaml_json() {
    parse_yaml "$1" 'END { print json(find(parse(), path)) }' -v path="$2"
}

# yaml_keys FILE: print the top-level keys.
yaml_keys() {
    parse_yaml "$1" 'END { id = parse(); for (n = 1; n <= size[id]; n++) print value[keys[id, n]] }'
}

# first_document FILE: print its text, without directives and document markers.
first_document() {
    parse_yaml "$1" 'END { start = find_document(); printf "%s", substr(text, start + 1, end - start) }'
}

# parse_yaml FILE PROGRAM [AWK_OPTION…]: run an awk program, whose END block can use the following. An ID is a node of the document.
#   parse()            returns the root. After a syntax error it exits with 1, and prints `on_error` and the line if that is set.
#   find(ID, PATH)     returns a node below it, or 0
#   get(ID, PATH)      returns the text of a scalar, or ""
#   size[ID]           the length of a list or mapping, which has items[ID, N] and keys[ID, N]
#   change(ID, TEXT)   changes a scalar or a key
#   print_changed()    prints the file with these changes and no other, or exits with 1 if it would then be read differently
parse_yaml() {
    local file="$1" program="$2"
    shift 2
    case $file in -) ;; *) [ -f "$file" ] && [ -r "$file" ] || return 1 ;; esac
    case $file in - | /*) ;; *) file=./$file ;; esac
    # `rest` is the text that is left to read, and `column` where that starts
    LC_ALL=C awk "$@" '
        function take(count,    taken, i) {
            taken = substr(rest, 1, count); rest = substr(rest, count + 1)
            for (i = count; i > 0 && substr(taken, i, 1) != "\n"; i--) continue
            column = i ? count - i : column + count
            return taken
        }
        function offset() { return end - length(rest) }
        function refuse(    lines) {
            if (on_error != "") print on_error split(substr(text, 1, offset() + 1), lines, "\n")
            exit 1
        }
        # Skip white space and comments, and return the next character.
        function peek() {
            while (match(rest, /^([ \t\r\n]+|#[^\n]*)/)) take(RLENGTH)
            return substr(rest, 1, 1)
        }
        function at_item() { return rest ~ /^-[ \t\r\n]/ }
        function at_long_key() { return rest ~ /^\?[ \t]/ }
        function at_key() {
            return at_long_key() || rest ~ /^("[^"\n]*"|\047[^\047\n]*\047|[^"\047#: \n]([^ :\n]|:+[^ :\r\n]| +[^ #:\n])*) *:[ \t\r\n]/
        }
        function digits(s, base,    result, i) {
            for (i = 1; i <= length(s); i++) result = result * base + index("123456789abcdef", tolower(substr(s, i, 1)))
            return result + 0
        }
        function utf8(code,    result, limit) {
            if (code < 128) return sprintf("%c", code)
            for (limit = 64; code >= limit; limit /= 2) { result = sprintf("%c", 128 + code % 64) result; code = int(code / 64) }
            return sprintf("%c", 256 - 2 * limit + code) result
        }
        # Fold the line breaks of a scalar. If `escapes` is set, also decode backslashes.
        function fold(s, escapes,    result, c, width, codes) {
            while (escapes ? match(s, /\\|[ \t\r]*\n/) : match(s, /[ \t\r]*\n/)) {
                result = result substr(s, 1, RSTART - 1); s = substr(s, RSTART)
                if (match(s, /^\\\r?\n[ \t\r\n]*/) || match(s, /^[ \t\r]*\n[ \t\r\n]*/)) {
                    c = substr(s, 1, width = RLENGTH)
                    gsub(/[^\n]/, "", c)
                    result = result (c == "\n" && s !~ /^\\/ ? " " : substr(c, 2))
                } else if (width = index("xuU", c = substr(s, 2, 1))) {
                    result = result utf8(digits(substr(s, 3, 2 ^ width), 16)); width = 2 + 2 ^ width
                } else {
                    split("7 8 9 10 11 12 13 27 133 160 8232 8233", codes, " ")
                    result = result (index("abtnvfreN_LP", c) ? utf8(codes[index("abtnvfreN_LP", c)] + 0) : c); width = 2
                }
                s = substr(s, width + 1)
            }
            return result s
        }
        # A scalar continues on the lines that are indented by at least `indent`.
        function continues(indent) {
            return match(rest, /^[ \t\r]*\n[ \r\n]*[^ \r\n]/) && match(substr(rest, 1, RLENGTH), / *[^ \r\n]$/) && RLENGTH > indent
        }
        function block_scalar(indent,    head, width, s, line, taken, empty, count, folds, folded) {
            match(rest, /^[^\r\n]*/); head = take(RLENGTH); sub(/[ \t].*/, "", head)
            width = match(head, /[1-9]/) ? indent - 1 + substr(head, RSTART, 1) : continues(indent) ? RLENGTH - 1 : end
            for (; match(rest, /^\r?\n[^\r\n]*/) && (taken = RLENGTH) < length(rest); take(taken)) {
                line = substr(rest, 1, taken); sub(/^\r?\n/, "", line)
                if (line ~ /^ *$/ && length(line) <= width) { empty = empty "\n"; continue }
                if (substr(line, 1, width) ~ /[^ ]/) break
                line = substr(line, width + 1); folds = head ~ /^>/ && line !~ /^[ \t]/
                s = s (folds && folded ? (empty == "" ? " " : "") : count ? "\n" : "") empty line
                empty = ""; folded = folds; count++
            }
            return head ~ /-/ ? s : s (count ? "\n" : "") (head ~ /\+/ ? empty : "")
        }
        function scalar(indent, flow,    id, s) {
            from[id = ++nodes] = offset(); in_flow[id] = flow; kind[id] = "string"
            if (match(rest, /^"([^"\\]|\\.)*"/)) { s = take(RLENGTH); s = fold(substr(s, 2, length(s) - 2), 1) }
            else if (match(rest, /^\047([^\047]|\047\047)*\047/)) {
                s = take(RLENGTH); s = fold(substr(s, 2, length(s) - 2)); gsub(/\047\047/, "\047", s)
            } else if (rest ~ /^["\047]/) refuse()
            else if (rest ~ /^[|>]/) s = block_scalar(indent)
            else {
                while (flow ? match(rest, /^[ \t\r\n]*([^]}, \t\r\n#:]|:+[^]}, \t\r\n:])([^]}, \t\r\n:]|:+[^]}, \t\r\n:])*/) \
                    : (rest ~ /^[ \t]*[^ \t\r\n]/ || continues(indent)) &&
                        match(rest, /^[ \t\r\n]*([^ \t\r\n#:]|:+[^ \t\r\n:])([^ \t\r\n:]|:+[^ \t\r\n:])*/))
                    s = s take(RLENGTH)
                kind[id] = "plain"
                if (index(s, "\n")) s = fold(s)
            }
            value[id] = s ""; to[id] = offset()
            return id
        }
        function append(id, key, item) { keys[id, ++size[id]] = key; items[id, size[id]] = item }
        # An alias has no position in the text, so it cannot be changed.
        function copy(source,    id, i) {
            kind[id = ++nodes] = kind[source]; value[id] = value[source]
            for (i = 1; i <= size[source]; i++) append(id, keys[source, i] ? copy(keys[source, i]) : 0, copy(items[source, i]))
            return id
        }
        function merge(id, source,    i) {
            if (kind[source] == "list") for (i = size[source]; i > 0; i--) merge(id, items[source, i])
            else for (i = 1; i <= size[source]; i++) append(id, keys[source, i], items[source, i])
        }
        function pair(id, indent, flow,    key, item) {
            if (at_long_key()) { take(1); peek(); key = scalar(indent, flow) } else key = scalar(end, flow)
            if (peek() == ":") { take(1); item = node(indent, flow, 1) }
            else if (flow && peek() ~ /[,}]/) kind[item = ++nodes] = "plain"
            else refuse()
            if (value[key] == "<<") merge(id, item); else append(id, key, item)
        }
        # The items of a list may be indented one column less than `indent` if the list is the value of a key.
        function node(indent, flow, of_key,    first, own, id, name) {
            first = peek(); own = column
            if (!flow && (first == "" || own < indent - (of_key && at_item()))) kind[id = ++nodes] = "plain"
            else if (match(rest, /^[&!][^ \t\r\n]*/)) {
                name = take(RLENGTH); id = node(indent, flow, of_key); anchors[name] = id
                if (name == "!!str") kind[id] = "string"
                else if (name ~ /^!!(bool|float|int|null)$/) kind[id] = "plain"
            } else if (match(rest, /^\*[^]}, \t\r\n]*/)) {
                if (!((name = "&" substr(take(RLENGTH), 2)) in anchors)) refuse()
                id = copy(anchors[name])
            } else if (first == "[" || first == "{") {
                kind[id = ++nodes] = first == "[" ? "list" : "mapping"
                for (take(1); peek() !~ /[]}]/; take(peek() == ",")) {
                    if (first == "[") append(id, 0, node(0, 1)); else pair(id, 0, 1)
                    if (peek() !~ /[]},]/) refuse()
                }
                take(1)
            } else if (!flow && at_item()) {
                kind[id = ++nodes] = "list"
                do { take(1); append(id, 0, node(own + 1)) } while (peek() != "" && column == own && at_item())
            } else if (!flow && at_key()) {
                kind[id = ++nodes] = "mapping"
                do pair(id, own + 1); while (peek() != "" && column == own && at_key())
            } else id = scalar(indent, flow)
            return id
        }
        # Limit `rest` to the first document, set `end` to where that ends in `text`, and return where it starts.
        function find_document(    start) {
            rest = text; end = length(text); column = 0
            sub(/^\357\273\277/, "", rest)
            while (peek() == "%" && match(rest, /^[^\n]*/)) take(RLENGTH)
            if (!column && rest ~ /^---[ \t\r\n]/) { take(3); start = offset() } else start = offset() - column
            if (match(rest, /\n(---|\.\.\.)[ \t\r\n]/)) { end = offset() + RSTART; rest = substr(rest, 1, RSTART) }
            return start
        }
        function parse() {
            find_document(); root = node(0)
            if (peek() != "") refuse()
            return root
        }
        function member(id, name,    i) {
            for (i = size[id]; i > 0; i--) if (keys[id, i] && value[keys[id, i]] == name "") return items[id, i]
            return 0
        }
        function find(id, path,    names, count, i) {
            count = split(path, names, "/")
            for (i = 1; i <= count; i++) id = member(id, names[i])
            return id
        }
        function is_null(id) { return !id || (kind[id] == "plain" && value[id] ~ /^(~|null|Null|NULL)?$/) }
        function get(id, path) { id = find(id, path); return is_null(id) ? "" : value[id] }
        # Return a boolean or a number as JSON writes it, and a string as it is. Sets `is_string`.
        function typed(id,    s, sign) {
            s = value[id]; is_string = 0
            if (kind[id] == "plain") {
                if (s ~ /^(y|Y|yes|Yes|YES|on|On|ON|true|True|TRUE)$/) return "true"
                if (s ~ /^(n|N|no|No|NO|off|Off|OFF|false|False|FALSE)$/) return "false"
                if (s !~ /^_/) gsub(/_/, "", s)
                sign = s ~ /^-/ ? "-" : ""; sub(/^[-+]/, "", s)
                if (s ~ /^[1-9][0-9]*$/) return sign s
                if (s ~ /^0[xX][0-9a-fA-F]+$/) return sign sprintf("%.0f", digits(substr(s, 3), 16))
                if (s ~ /^0[oO]?[0-7]+$/) return sign sprintf("%.0f", digits(s, 8))
                if (s ~ /^(\.[0-9]+|[0-9]+(\.[0-9]*)?)([eE][-+]?[0-9]+)?$/) return sign sprintf("%.15g", s)
            }
            is_string = 1
            return value[id]
        }
        function quoted(s,    result, c, code) {
            for (; match(s, /["\\\001-\037\177]/); s = substr(s, RSTART + 1)) {
                c = substr(s, RSTART, 1)
                for (code = 1; sprintf("%c", code) != c; code++) continue
                result = result substr(s, 1, RSTART - 1) (c ~ /["\\]/ ? "\\" c : sprintf("\\u%04x", code))
            }
            return "\"" result s "\""
        }
        function json(id,    s, names, count, name, i, j) {
            if (is_null(id)) return "null"
            if (kind[id] == "list") {
                for (i = 1; i <= size[id]; i++) s = s (i > 1 ? ", " : "") json(items[id, i])
                return "[" s "]"
            }
            if (kind[id] != "mapping") { s = typed(id); return is_string ? quoted(s) : s }
            for (i = 1; i <= size[id]; i++) {
                if (member(id, name = value[keys[id, i]]) != items[id, i] || is_null(items[id, i])) continue
                for (j = ++count; j > 1 && names[j - 1] > name; j--) names[j] = names[j - 1]
                names[j] = name
            }
            for (i = 1; i <= count; i++) s = s (i > 1 ? ", " : "") quoted(names[i]) ": " json(member(id, names[i]))
            return "{" s "}"
        }
        function change(id, s) {
            if (!(id in from)) exit 1
            changed[id] = 1; value[id] = s; kind[id] = "string"
        }
        function print_changed(    wanted, id, quote) {
            wanted = json(root)
            for (id = nodes; id > 0; id--) if (id in changed) {
                quote = substr(text, from[id] + 1, 1)
                if (quote !~ /["\047]/) quote = in_flow[id] && value[id] ~ /[][{},]/ ? "\"" : ""
                text = substr(text, 1, from[id]) quote value[id] quote substr(text, to[id] + 1)
            }
            if (json(parse()) != wanted) exit 1
            printf "%s", text
        }
        { text = text $0 "\n" }
    '"$program" "$file"
}
