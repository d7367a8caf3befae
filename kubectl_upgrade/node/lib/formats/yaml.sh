# Read and edit YAML and JSON with awk, because a node may have no other tool for that. Like Kubernetes, the parser reads only the first
# document, takes the last of two equal keys, and follows YAML 1.1.
#
# FILE may be `-` for stdin. A PATH is a list of keys separated by slashes, such as authentication/x509. The empty PATH is the root.

# yaml_value FILE PATH: print the scalar at PATH, or nothing if it is null. Booleans and numbers are normalized: `yes` prints true.
# Returns 1 if the file does not have that path, or cannot be read.
yaml_value() {
    parse_yaml "$1" 'END { if (!(id = find(parse(), path))) exit 1; if (get(id) != "") print typed(id) }' -v path="$2"
}

# yaml_json FILE PATH: print any value as one line of JSON, which is the same for every spelling of that value. Keys are sorted, and
# those with the value null are left out. A missing value is null. Returns 1 if the file cannot be read.
yaml_json() {
    parse_yaml "$1" 'END { print json(find(parse(), path)) }' -v path="$2"
}

# yaml_keys FILE: print the top-level keys, one per line.
yaml_keys() {
    parse_yaml "$1" 'END { id = parse(); for (n = 1; n <= size[id]; n++) print value[keys[id, n]] }'
}

# first_document FILE: print the text of the first document, without directives (%YAML) and document markers (--- and ...).
first_document() {
    parse_yaml "$1" 'END { start = find_document(); printf "%s", substr(text, start + 1, end - start) }'
}

# parse_yaml FILE PROGRAM [AWK_OPTION…]: run the awk code PROGRAM with the parser below. PROGRAM is an END block that calls parse(), and
# may come with functions of its own. Returns its exit code, or 1 if the file cannot be read.
#
# parse() builds a tree. Each node of the tree has a number, its ID, which starts at 1; the ID 0 means "not found". These arrays describe
# a node:
#   kind[ID]           "mapping", "list", "plain" (an unquoted scalar, which may be null, a boolean or a number) or "string"
#   value[ID]          the decoded text of a scalar
#   size[ID]           the number of entries of a list or mapping
#   items[ID, N]       the ID of the value of entry N, counted from 1
#   keys[ID, N]        the ID of the key of entry N; 0 in a list
#   from[ID], to[ID]   the number of bytes of the file before the start of a scalar, and before its end
#   in_flow[ID]        whether a scalar is inside [ ] or { }, which YAML calls flow style
# For example, `port: 80` becomes the mapping 1, with keys[1, 1] = 2, value[2] = "port", items[1, 1] = 3 and value[3] = "80".
#
# These functions are meant for PROGRAM:
#   parse()            returns the ID of the root. After a syntax error it exits with 1; if the variable `on_error` is set, it first
#                      prints that text and the line number.
#   find(ID, PATH)     returns the ID of the node at PATH below ID, or 0
#   member(ID, KEY)    does the same for a single key, which may contain slashes
#   get(ID, PATH)      returns the text of the scalar at PATH, or "" if that is missing or null. PATH may be omitted.
#   is_null(ID), typed(ID), json(ID)   are described at their definitions
#   change(ID, TEXT)   gives a scalar or a key a new text
#   print_changed()    prints the file with these changes and no other, or exits with 1 if it would then be read differently
#
# PROGRAM shares its global variables with the parser, so it must not assign to the arrays above, nor to these:
#   text               the whole file
#   end                the length of `text` up to the end of the first document
#   rest               the part of that document that has not been read yet
#   column             the column at which `rest` starts, counted from 0
#   nodes, root        the highest ID so far, and the ID of the root
#   anchors[NAME]      the ID of the node with an anchor, such as anchors["&defaults"]
#   changed[ID]        set by change()
#   is_string          set by typed()
#
# The parser is a recursive descent: parse() calls node(), which looks at the next characters, and reads a list by calling itself for each
# item, a mapping by calling pair() for each entry, and anything else with scalar(). They pass down two parameters: `indent` is the lowest
# column at which a line still belongs to the current node, and `flow` is true inside [ ] or { }, where indentation has no meaning.
#
# As usual in awk, the parameters after a wide gap are local variables. \047 is a single quote.
parse_yaml() {
    local file="$1" program="$2"
    shift 2
    case $file in -) ;; *) [ -f "$file" ] && [ -r "$file" ] || return 1 ;; esac
    case $file in - | /*) ;; *) file=./$file ;; esac
    # With LC_ALL=C, every awk counts bytes instead of characters.
    LC_ALL=C awk "$@" '
        # Remove `count` bytes from the start of `rest`, update `column`, and return them.
        function take(count,    taken, i) {
            taken = substr(rest, 1, count); rest = substr(rest, count + 1)
            for (i = count; i > 0 && substr(taken, i, 1) != "\n"; i--) continue
            column = i ? count - i : column + count
            return taken
        }
        # Return how many bytes of `text` have been read.
        function offset() { return end - length(rest) }
        # Exit because of a syntax error at the current position.
        function refuse(    lines) {
            if (on_error != "") print on_error split(substr(text, 1, offset() + 1), lines, "\n")
            exit 1
        }
        # Skip white space and comments, and return the next character without consuming it; "" at the end of the document.
        function peek() {
            while (match(rest, /^([ \t\r\n]+|#[^\n]*)/)) take(RLENGTH)
            return substr(rest, 1, 1)
        }
        # Does `rest` start with a list item, `- value`?
        function at_item() { return rest ~ /^-[ \t\r\n]/ }
        # Does it start with an explicit key, `? key`? Writers of YAML use that form for very long keys.
        function at_long_key() { return rest ~ /^\?[ \t]/ }
        # Does it start with a key? The pattern is a double-quoted, single-quoted or unquoted key on one line, followed by a colon and
        # white space. An unquoted key may contain colons that no space follows, and spaces that do not start a comment.
        function at_key() {
            return at_long_key() || rest ~ /^("[^"\n]*"|\047[^\047\n]*\047|[^"\047#: \n]([^ :\n]|:+[^ :\r\n]| +[^ #:\n])*) *:[ \t\r\n]/
        }
        # Return the number that the digits in `s` represent in this base. Any other character, such as the o of 0o17, counts as 0.
        function digits(s, base,    result, i) {
            for (i = 1; i <= length(s); i++) result = result * base + index("123456789abcdef", tolower(substr(s, i, 1)))
            return result + 0
        }
        # Return the UTF-8 bytes of a Unicode code point. The loop emits the continuation bytes from last to first, six bits each.
        function utf8(code,    result, limit) {
            if (code < 128) return sprintf("%c", code)
            for (limit = 64; code >= limit; limit /= 2) { result = sprintf("%c", 128 + code % 64) result; code = int(code / 64) }
            return sprintf("%c", 256 - 2 * limit + code) result
        }
        # Return `s` with its line breaks folded as YAML does: a single one becomes a space, and of several the first is dropped. If
        # `escapes` is set, also decode the backslash escapes of a double-quoted scalar. Each round moves the next line break or escape to
        # the start of `s`, decodes it, and skips its `width` bytes.
        function fold(s, escapes,    result, c, width, codes) {
            while (escapes ? match(s, /\\|[ \t\r]*\n/) : match(s, /[ \t\r]*\n/)) {
                result = result substr(s, 1, RSTART - 1); s = substr(s, RSTART)
                # Line breaks with the white space around them. After a backslash, a single one joins the lines without a space.
                if (match(s, /^\\\r?\n[ \t\r\n]*/) || match(s, /^[ \t\r]*\n[ \t\r\n]*/)) {
                    c = substr(s, 1, width = RLENGTH)
                    gsub(/[^\n]/, "", c)
                    result = result (c == "\n" && s !~ /^\\/ ? " " : substr(c, 2))
                } else if (width = index("xuU", c = substr(s, 2, 1))) {
                    # \xXX, \uXXXX or \UXXXXXXXX: 2, 4 or 8 hexadecimal digits.
                    result = result utf8(digits(substr(s, 3, 2 ^ width), 16)); width = 2 + 2 ^ width
                } else {
                    # An escape of one letter, such as \n. `codes` has the code point of each letter in the string below. Any other
                    # character stands for itself.
                    split("7 8 9 10 11 12 13 27 133 160 8232 8233", codes, " ")
                    result = result (index("abtnvfreN_LP", c) ? utf8(codes[index("abtnvfreN_LP", c)] + 0) : c); width = 2
                }
                s = substr(s, width + 1)
            }
            return result s
        }
        # Is the current line finished, and is the next non-empty line indented by at least `indent`? If so, a scalar continues there, and
        # RLENGTH is the indentation of that line plus 1.
        function continues(indent) {
            return match(rest, /^[ \t\r]*\n[ \r\n]*[^ \r\n]/) && match(substr(rest, 1, RLENGTH), / *[^ \r\n]$/) && RLENGTH > indent
        }
        # Read a block scalar, and return its text. `head` is its header, such as |- or >2: | keeps line breaks and > folds them, - drops
        # the final line break and + keeps all trailing ones, and a digit gives the indentation.
        #   width           the indentation to remove: from the header, or else that of the first line; `end` if there is no line
        #   empty           the empty lines since the last line of text
        #   count           the number of lines of text so far
        #   folds, folded   whether this line, and the previous one, may be joined to a neighbor with a space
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
        # Read a double-quoted, single-quoted, block or unquoted scalar, and return the ID of its new node.
        function scalar(indent, flow,    id, s) {
            from[id = ++nodes] = offset(); in_flow[id] = flow; kind[id] = "string"
            if (match(rest, /^"([^"\\]|\\.)*"/)) { s = take(RLENGTH); s = fold(substr(s, 2, length(s) - 2), 1) }
            else if (match(rest, /^\047([^\047]|\047\047)*\047/)) {
                s = take(RLENGTH); s = fold(substr(s, 2, length(s) - 2)); gsub(/\047\047/, "\047", s)
            } else if (rest ~ /^["\047]/) refuse()
            else if (rest ~ /^[|>]/) s = block_scalar(indent)
            else {
                # Read an unquoted scalar word by word. Both long patterns match white space and one word, which does not start with # and
                # contains a colon only if more of the word follows, as in https://host. In flow style, a comma, ] or } also ends the
                # word. In block style, the word must be on the same line or on a continuation line.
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
        # Add an entry to the list or mapping `id`. `key` and `item` are IDs, and `key` is 0 for a list.
        function append(id, key, item) { keys[id, ++size[id]] = key; items[id, size[id]] = item }
        # Return the ID of a deep copy of a node, for an alias (*name). The copy has no position in the text, so change() refuses it.
        function copy(source,    id, i) {
            kind[id = ++nodes] = kind[source]; value[id] = value[source]
            for (i = 1; i <= size[source]; i++) append(id, keys[source, i] ? copy(keys[source, i]) : 0, copy(items[source, i]))
            return id
        }
        # Apply a merge key (<<): add the entries of the mapping `source`, or of a list of mappings, to `id`. A list is added in reverse,
        # because its first mapping takes precedence and the last of two equal keys counts.
        function merge(id, source,    i) {
            if (kind[source] == "list") for (i = size[source]; i > 0; i--) merge(id, items[source, i])
            else for (i = 1; i <= size[source]; i++) append(id, keys[source, i], items[source, i])
        }
        # Read one `key: value`, and add it to the mapping `id`. An ordinary key is read with the indentation `end`, which no line has, so
        # that it cannot continue on the next line. In flow style, a key without a colon has the value null.
        function pair(id, indent, flow,    key, item) {
            if (at_long_key()) { take(1); peek(); key = scalar(indent, flow) } else key = scalar(end, flow)
            if (peek() == ":") { take(1); item = node(indent, flow, 1) }
            else if (flow && peek() ~ /[,}]/) kind[item = ++nodes] = "plain"
            else refuse()
            if (value[key] == "<<") merge(id, item); else append(id, key, item)
        }
        # Read any value, and return its ID. `first` is its first character, and `own` its column. `of_key` is true for the value of a
        # key, because the dashes of a list may then be in the same column as that key. The branches are, in order:
        #   an omitted value, which is null      key:
        #   an anchor or a tag before a value    &name, !!str
        #   an alias                             *name
        #   a list or mapping in flow style      [a, b], {a: b}
        #   a list in block style                - a
        #   a mapping in block style             a: b
        #   a scalar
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
            # Skip a byte order mark, directives such as %YAML, and the opening ---. The next --- or ... ends the document.
            sub(/^\357\273\277/, "", rest)
            while (peek() == "%" && match(rest, /^[^\n]*/)) take(RLENGTH)
            if (!column && rest ~ /^---[ \t\r\n]/) { take(3); start = offset() } else start = offset() - column
            if (match(rest, /\n(---|\.\.\.)[ \t\r\n]/)) { end = offset() + RSTART; rest = substr(rest, 1, RSTART) }
            return start
        }
        # Parse `text`, and return the ID of the root.
        function parse() {
            find_document(); root = node(0)
            if (peek() != "") refuse()
            return root
        }
        # Return the ID of the value of the last key `name` in a mapping, or 0. Appending "" makes awk compare strings, not numbers.
        function member(id, name,    i) {
            for (i = size[id]; i > 0; i--) if (keys[id, i] && value[keys[id, i]] == name "") return items[id, i]
            return 0
        }
        function find(id, path,    names, count, i) {
            count = split(path, names, "/")
            for (i = 1; i <= count; i++) id = member(id, names[i])
            return id
        }
        # Is the node missing, empty, or one of the spellings of null?
        function is_null(id) { return !id || (kind[id] == "plain" && value[id] ~ /^(~|null|Null|NULL)?$/) }
        function get(id, path) { id = find(id, path); return is_null(id) ? "" : value[id] }
        # Return the text of a scalar, with a boolean or a number as JSON writes it. Sets `is_string` to whether it is neither.
        function typed(id,    s, sign) {
            s = value[id]; is_string = 0
            if (kind[id] == "plain") {
                if (s ~ /^(y|Y|yes|Yes|YES|on|On|ON|true|True|TRUE)$/) return "true"
                if (s ~ /^(n|N|no|No|NO|off|Off|OFF|false|False|FALSE)$/) return "false"
                # Numbers may contain underscores. The four patterns are decimal, hexadecimal (0x1f), octal (0644) and floating point.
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
        # Return `s` as a JSON string. awk cannot convert a character to its code, so the inner loop searches for it.
        function quoted(s,    result, c, code) {
            for (; match(s, /["\\\001-\037\177]/); s = substr(s, RSTART + 1)) {
                c = substr(s, RSTART, 1)
                for (code = 1; sprintf("%c", code) != c; code++) continue
                result = result substr(s, 1, RSTART - 1) (c ~ /["\\]/ ? "\\" c : sprintf("\\u%04x", code))
            }
            return "\"" result s "\""
        }
        # Return a node as one line of JSON, in the form that yaml_json describes.
        function json(id,    s, names, count, name, i, j) {
            if (is_null(id)) return "null"
            if (kind[id] == "list") {
                for (i = 1; i <= size[id]; i++) s = s (i > 1 ? ", " : "") json(items[id, i])
                return "[" s "]"
            }
            if (kind[id] != "mapping") { s = typed(id); return is_string ? quoted(s) : s }
            for (i = 1; i <= size[id]; i++) {
                # Skip a key that is repeated later or is null, and insert the others into `names` in sorted order.
                if (member(id, name = value[keys[id, i]]) != items[id, i] || is_null(items[id, i])) continue
                for (j = ++count; j > 1 && names[j - 1] > name; j--) names[j] = names[j - 1]
                names[j] = name
            }
            for (i = 1; i <= count; i++) s = s (i > 1 ? ", " : "") quoted(names[i]) ": " json(member(id, names[i]))
            return "{" s "}"
        }
        # Give a scalar or a key the text `s`. Exits with 1 if the node is missing, is not a scalar, or comes from an alias.
        function change(id, s) {
            if (!(id in from)) exit 1
            changed[id] = 1; value[id] = s; kind[id] = "string"
        }
        # Replace the changed scalars in `text`, from last to first so that the earlier positions stay valid. Each keeps its quotes, or
        # gets some if flow style needs them. Nothing is escaped, so the result is parsed again, and is printed only if it equals the
        # changed tree.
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
        # The only rule for input lines: collect the file for the END block of PROGRAM.
        { text = text $0 "\n" }
    '"$program" "$file"
}
