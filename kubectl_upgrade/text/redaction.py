"""The only code that recognizes and hides secrets.

`redacted` is for logs and errors. It finds secrets by their form, and is applied where such text enters: in the output
of facts, actions and hooks, in errors, and in messages from the API. It may be applied any number of times. It keeps
JSON valid and leaves base64 alone, which is how documents travel from nodes.

`Redactor` is for documents. It also hides values because of their place, and is applied only for display.

Nodes are not trusted, so every pattern must take linear time.
"""

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any, NamedTuple

MASK = "***"

# A name that ends like this is that of a secret, even in a log. There, a bare `secret=` names a Secret object.
_CREDENTIAL = (
    r"password|passwd|passphrase|token|(?:client|[-_])secret"
    r"|(?:api|access|auth|secret|license|certificate|encryption)[-_.]?key"
)
# In a document, a doubtful name is enough, because the operator can still look up the value.
_SECRET_NAME = re.compile(
    rf"{_CREDENTIAL}|secret|passw|pwd|credential|authorization$|private|url.?header|key.?data"
    r"|(^|[-_.])(pass|key|auth|dsn)$",
    re.IGNORECASE,
)
# such a setting says where a secret is, or configures a feature
_PUBLIC_NAME = re.compile(r"(file|path|dir|config|mode|ttl|expiration|client-key)$", re.IGNORECASE)
# the key of a toleration or a selector, and a section of the kubelet's configuration
_PUBLIC_FIELDS = frozenset({"key", "authorization"})

# backslashes are part of a value, unless they escape the quote that ends it
_BACKSLASHES = r"\\++(?![\"'])"
_UNLESS_PUBLIC = r"(?!(?:true|false|null)\b|=|\*\*\*)"
_BARE = rf"{_UNLESS_PUBLIC}(?!\$')(?:[^\s\"'\\]|{_BACKSLASHES})+"
_UP_TO_QUOTE = rf"(?:[^\r\n\"'\\]|{_BACKSLASHES})+"
# In JSON, a quote that is followed by one of these ends a string, so it neither begins a value nor belongs to one.
_AFTER_STRING = r"(?:[,:]\s?[\"\[{0-9tfn-]|[,}\]]++(?:[\s\"{]|$)|\s|$)"
# a shell writes a quote within quotes as '\'' or '"'"', YAML as '', and Python as \'
_IN_SINGLE_QUOTES = (
    rf"(?!\*\*\*)(?:[^\n\"'\\]|'\\{{1,8}}''|'\\?\"'\\?\"'|''|\\\\|\\\"|\\'(?!\s|$)|\\|\"(?!{_AFTER_STRING}))+"
)
# After a repair, the plugin suggests this as the value of --certificate-key. It only says how to get the key.
_KEY_COMMAND = re.escape("$(kubeadm init phase upload-certs --upload-certs | tail -n 1)")
# Each time that a text is quoted again, its backslashes double, and its quotes get one more.
_IN_DOUBLE_QUOTES = rf"(?!\*\*\*|{_KEY_COMMAND}(?P=escape)\")(?:[^\n\"\\]|(?P=escape){{2}}\\[\"\\]|\\++(?!\"))+"
_DOUBLE_QUOTE = r"(?P<escape>\\{0,7})\""
_ANY_QUOTE = r"(?:\\{0,7}\"|')"

_NAME = rf"(?:{_CREDENTIAL}|_pass|_pwd|(?-i:SECRET))(?<!NOPASSWD)(?<!/passwd)"
_NAME_ENDS = ("password", "passwd", "passphrase", "_pass", "_pwd", "token", "secret", "key")
_FIELD_HINTS = tuple(f"{end}: " for end in _NAME_ENDS)
_FLAG_NAME = r"--(?:[a-z]{1,20}-){0,3}(?:token|password|passphrase|client-secret|(?:api|access|secret|certificate)-key)"
# where the name of a field or header begins, unlike a word in a sentence. curl -v marks its headers with < and >
_FIELD = r"(?:^|[\"'{,]|\\n)[ \t<>+-]{0,40}+[\w.-]{0,60}"
_SCHEME = r"(?:bearer|basic|token|digest|negotiate|ntlm|api-?key|oauth) "
# the base64 of an ssh fingerprint may begin with two slashes
_URL = re.compile(
    rf"://(?<!SHA256://)(?P<location>(?:(?!://)[^\s\"<>?\\]|{_BACKSLASHES})*)"
    rf"(?P<query>\?(?:[^\s\"<>\\]|{_BACKSLASHES})*)?"
)
# A host has no colon except before its port, so this is a password with a slash, or one that was cut off.
_USER_AND_PASSWORD = re.compile(r"[^\[/?:]*+:(?![0-9]*+(?:[/?]|\W*+$|,)|[A-Z_]++\b|[${<])")
_API_PATH = re.compile(r"/(api/v1|apis|v2)/")
_API_PARAMETER = re.compile(
    r"(verbose|watch|limit|timeout|timeoutSeconds|resourceVersion|fieldSelector|labelSelector|ns)(=[\w%.,:/=-]*)?"
)
# a commit in a link to a source file is no token
_PATH_SEGMENT = re.compile(r"(?<=/)(?<!/blob/)[\w=+%~-]{12,}+(?![.:]\w)")
_WORD = re.compile(r"[A-Z]?[a-z]{0,20}[0-9]{0,8}[a-z]{0,2}|[A-Z]{1,12}[0-9]{0,4}|(?:[A-Z][a-z]{2,12}){2,5}")
_MASKED = re.compile(r"\*\*\*(\((old|new)\)?)?")
_KLOG_HEADER = r"[IWEF][0-9]{4} [0-9]{2}:"


def _hide_in_url(url: re.Match[str]) -> str:
    location, query = url["location"], url["query"] or ""
    authority = location.partition("/")[0]
    if "@" not in authority and _USER_AND_PASSWORD.match(authority):
        location, query = _hide_malformed_credentials(url)
    elif "@" in authority and "@sha256:" not in authority and not _MASKED.fullmatch(authority.rpartition("@")[0]):
        # Go and Python split at the last @, so a user name or a password may contain one
        location = MASK + location[authority.rindex("@") :]
    host, slash, path = location.partition("/")
    path = slash + path
    if not _API_PATH.match(path):
        path = _PATH_SEGMENT.sub(lambda segment: _unless_token(segment[0]), path)
    return f"://{host}{path}{_hide_query(query)}"


def _hide_malformed_credentials(url: re.Match[str]) -> tuple[str, str]:
    """The location and the query of a URL that has a password where its host should be."""
    rest = url[0].removeprefix("://")
    if "@" in rest and "@sha256:" not in rest:
        location, mark, query = rest[rest.rindex("@") :].partition("?")
        return MASK + location, mark + query
    ends_line = url.string[url.end() : url.end() + 1] in {"", "\n"}
    if ends_line and "/" not in rest and url.string.endswith(("http", "https"), 0, url.start()):
        return MASK, ""
    return url["location"], url["query"] or ""


def _unless_token(segment: str) -> str:
    """Private mirrors and webhooks have a token in their path. Unlike a name, it does not consist of words."""
    is_name = len(segment) < 12 or all(_WORD.fullmatch(word) for word in re.split(r"[-_]", segment))  # noqa: PLR2004 - as in _PATH_SEGMENT
    return segment if is_name else MASK


def _hide_query(query: str) -> str:
    parameters = query[1:].rstrip(".,:;)]'`")
    if not parameters:
        return query
    shown = []
    for parameter in parameters.split("&"):
        name, equals, value = parameter.partition("=")
        if _API_PARAMETER.fullmatch(parameter) or _MASKED.fullmatch(value or name):
            shown.append(parameter)
        elif value.strip("=") and re.fullmatch(r"[\w.-]{1,30}", name):
            shown.append(f"{name}{equals}{MASK}")
        else:
            shown.append(MASK)
    return f"?{'&'.join(shown)}{query[1 + len(parameters) :]}"


def _hide_in_index_name(name: re.Match[str]) -> str:
    return "_".join(_unless_token(part) if re.fullmatch(r"[\w%-]+", part) else part for part in name[0].split("_"))


class _Form(NamedTuple):
    """A kind of secret. Text without any of the `hints`, which are in lower case, is not searched for it."""

    hints: tuple[str, ...]
    pattern: re.Pattern[str]
    replacement: str | Callable[[re.Match[str]], str] = rf"\g<before>{MASK}"


def _after(hints: tuple[str, ...], before: str, value: str) -> _Form:
    return _Form(hints, re.compile(f"(?P<before>{before}){value}", re.IGNORECASE | re.MULTILINE))


def _quoted(hints: tuple[str, ...], outside: str, inside: str = "") -> tuple[_Form, _Form]:
    """The forms of a value in quotes. `outside` precedes the opening quote, and `inside` follows it."""
    return (
        _after(hints, rf"{outside}\$?'(?!\s){inside}", _IN_SINGLE_QUOTES),
        _after(hints, rf"{outside}{_DOUBLE_QUOTE}(?!{_AFTER_STRING}){inside}", _IN_DOUBLE_QUOTES),
    )


_USER_FLAG, _USER = r" (?:-[a-z]{0,8}u ?|--(?:proxy-)?user[ =])", r"[\w.@\\-]{0,100}:"
_LOGINS = (*_quoted((":",), _USER_FLAG, _USER), _after((":",), _USER_FLAG + _USER, _BARE))

_FORMS = (
    # If a key was cut off, the lines after its base64 are kept.
    _Form(
        ("private key-----",),
        re.compile(
            r"(?P<before>-----BEGIN [A-Z ]{0,20}PRIVATE KEY-----)(?:(?:(?!-----(?:BEGIN|END))[\s\S])*(?=-----END)"
            r"|(?:[\w+/=* ]|\\++[nr])*(?:\r?\n(?:[^\n]{0,200} )?[\w+/=]{64}(?=\r?$)|\r?\n[\w+/=]++(?=\r?$))*)",
            re.MULTILINE,
        ),
    ),
    # Older kubelets log the spec of a container that cannot start, with its command and environment. The cause follows.
    _Form(
        ("&container{",),
        re.compile(
            r"(?P<before>&Container\{(?:Name:[^,\s]{0,100},Image:[^,\s]{0,500},)?)"
            rf"(?:(?:(?!&Container\{{|\}} start failed in pod |{_KLOG_HEADER})[\s\S])*(?=\}} start failed in pod )"
            r"|[^\n]*+)"
        ),
    ),
    _Form(("envvar{",), re.compile(r"(?P<before>EnvVar\{Name:[^,\s]{1,200},Value:)(?:(?!,ValueFrom:)[^\n])*")),
    # etcd, its tools and the API server quote a record that they cannot decode, which may be a Secret
    _Form(
        ("unmarshal value", "parse revision", " is missing in "),
        re.compile(r"(?P<before>(?:unmarshal value|parse revision),? key: | is missing in (?=.\{))[^\n]*+"),
    ),
    _Form(("(hex)", "key"), re.compile(r"(?P<before>\(hex\) ?|key[\w\"]{0,20}[=:] ?)[0-9a-f]{40,}")),
    _Form(("://",), _URL, _hide_in_url),
    # apt names the file of an index after its URL
    _Form(("/lists/",), re.compile(r"/lists/(?:partial/)?[\w%.:-]++"), _hide_in_index_name),
    # JSON Web Tokens, as ServiceAccounts and OpenID Connect have them
    _Form(("eyj",), re.compile(r"(?<![\w-])eyJ[\w-]{8,}+\.[\w-]{8,}+(?:\.[\w-]*+)?"), MASK),
    # but not "basic authentication"
    _Form(
        ("bearer ", "basic "),
        re.compile(r"(?P<before>\b(?i:bearer|basic) )(?![A-Z]?[a-z]++\.?(?![\w.~+/=-]))[\w.~+/=-]{8,}"),
    ),
    # for kubectl, `--user oidc:ann` is only a name
    _Form(("curl ", "etcdctl "), re.compile(r"\b(?:curl|etcdctl) [^\n]*+"), lambda line: _hide(_LOGINS, line[0])),
    _after(
        ("authorization", "cookie"),
        rf"(?:{_FIELD}(?:authorization|cookie)|(?-i:Authorization|Cookie)|authorization(?=: {_SCHEME}))"
        rf"(?:{_ANY_QUOTE}?: ?{_ANY_QUOTE}(?!{_AFTER_STRING})|: ?+)(?:{_SCHEME})?",
        rf"(?!{_SCHEME}|[\s\\{{\[]){_UNLESS_PUBLIC}{_UP_TO_QUOTE}",
    ),
    *_quoted(_NAME_ENDS, rf"(?:{_NAME}(?:=| = |{_ANY_QUOTE}?: ?)|{_FLAG_NAME}(?: |{_ANY_QUOTE}, ?))"),
    # bash -x quotes a whole argument
    _after(_NAME_ENDS, rf" \$?'[\w.-]{{0,60}}{_NAME}(?:=|: )", _UNLESS_PUBLIC + _IN_SINGLE_QUOTES),
    _after(_NAME_ENDS, rf"{_NAME}(?:=| = )|{_FLAG_NAME} (?!or |and )", _BARE),
    # Errors have the form `name: value` too, as in "failed to fetch token: connection refused". So the name has to be
    # that of a field, or the value has to mix letters and digits.
    _after(_FIELD_HINTS, r"^[ \t+-]{0,40}+[\w.-]{0,60}pass(?:word|phrase): ++", rf"{_UNLESS_PUBLIC}(?![\"'])[^\r\n]+"),
    _after(_FIELD_HINTS, rf"{_FIELD}{_NAME}: ++", rf"(?=[^\s\"'\\]++(?:[\r\"'\\]|$|(?<=[,}}])| #)){_BARE}"),
    _after(
        _FIELD_HINTS,
        rf"{_NAME}: ++",
        rf"(?=[^\s\"':]{{6,}}+(?!:))(?=[^\s\"'0-9]*+[0-9])(?=[^\s\"'a-z]*+[a-z])(?!/){_BARE}",
    ),
)


def redacted(text: str) -> str:
    """Hide every secret in a log or an error that can be recognized by its form."""
    return _hide(_FORMS, text)


def _hide(forms: tuple[_Form, ...], text: str) -> str:
    lower = text.lower()
    for hints, pattern, replacement in forms:
        if any(hint in lower for hint in hints):
            text = pattern.sub(replacement, text)
    return text


# NAME=VALUE or NAME: VALUE within a value. A port or a tag after a host or an image is none, and a query is redacted.
_ASSIGNMENT = re.compile(
    r"(?<![\w.?&-])(?:([\w.-]{1,100})(?:[\"']?=|[\"']:|: ) ?|(?<!/)([\w-]{1,100}):(?!v?[0-9]{1,5}\b))"
    r"(?!(?:true|false)\b|//)(?=\S)"
)
_AUTHORIZATION = re.compile(r"\b(bearer|basic|authorization) \S", re.IGNORECASE)
_FLAG = re.compile(r"(--?[A-Za-z][\w.-]{0,100})(?:=(.*))?", re.DOTALL)
_PLAIN_WORD = re.compile(r"[\w./:,=-]{1,200}")
_OWN_ANNOTATION = re.compile(r"(kubeadm\.)?kubernetes\.io/")


def _names_secret(name: str) -> bool:
    return bool(_SECRET_NAME.search(name[-100:])) and not _PUBLIC_NAME.search(name[-100:])


def _is_secret(mapping: dict[Any, Any], key: str, name: str) -> bool:
    """Whether the field `name` of a mapping that is under `key` may hold a secret."""
    if key == "annotations":
        return not _OWN_ANNOTATION.match(name)
    if name == "value":  # of an environment variable or an HTTP header, unless it is that of a flag
        return key != "extraArgs" or _names_secret(str(mapping.get("name")))
    return name not in _PUBLIC_FIELDS and _names_secret(name)


@dataclass(frozen=True, slots=True)
class Redactor:
    """Replaces each value that may be secret by what `hide` returns for it."""

    hide: Callable[[str], str]

    def tree(self, value: Any, key: str = "", *, secret: bool = False) -> Any:
        """Redact parsed YAML that was found under `key`. With `secret`, hide every string and number in it."""
        if isinstance(value, dict):
            return {
                name: self.tree(inner, str(name), secret=secret or _is_secret(value, key, str(name)))
                for name, inner in value.items()
            }
        if isinstance(value, list):
            if key in {"command", "args"} and not secret:
                return list(self.words([str(word) for word in value], has_program=key == "command"))
            return [self.tree(inner, key, secret=secret) for inner in value]
        if value is None or isinstance(value, bool) or value in {"", "true", "false"}:
            return value
        if secret or not isinstance(value, (str, int, float)):
            return self.hide(str(value))
        return self._text(value) if isinstance(value, str) else value

    def words(self, words: list[str], *, has_program: bool = False) -> Iterator[str]:
        """Redact a command line. A word that is neither a flag nor a flag's value is hidden: it may be a script."""
        previous = ""
        for number, word in enumerate(words):
            flag = _FLAG.fullmatch(word)
            if flag and (word.startswith("--") or not _names_secret(previous)):
                name, value = flag.groups()
                # a short option, as in -pPASSWORD, does not say what its value is
                is_short = not name.startswith("--") and name != "-v"
                name = name[:2] + self.hide(name[2:]) if is_short and name[2:] else name
                secret = is_short or _names_secret(name)
                yield name if value is None else f"{name}={self.tree(value, secret=secret)}"
            else:
                is_public = (has_program and not number) or (previous.startswith("--") and not _names_secret(previous))
                yield self._text(word) if is_public and _PLAIN_WORD.fullmatch(word) else self.hide(word)
            previous = word if flag and flag[2] is None else ""

    def line(self, line: str) -> str:
        """Redact a line of a Corefile: hide comments, and the arguments of a directive that names a secret.

        A word with a dot is a zone or a host.
        """
        code, mark, comment = line.partition("#")
        for word in re.finditer(r"\S+", code):
            if "." not in word[0] and _names_secret(word[0]) and code[word.end() :].strip(" {"):
                return f"{self._text(code[: word.end()])} {self.hide(line[word.end() :])}"
        return self._text(code) + (f"# {self.hide(comment)}" if mark else "")

    def setting(self, name: str, value: str) -> str:
        """Redact the value of a flag, or of a field whose `name` is a path such as `kubelet/staticPodURLHeader.X`."""
        if any(part not in _PUBLIC_FIELDS and _names_secret(part) for part in re.split(r"[./]", name)):
            return str(self.tree(value, secret=True))
        return self._text(value)

    def _text(self, text: str) -> str:
        shown = redacted(text)
        assigns_secret = any(_names_secret(match[1] or match[2]) for match in _ASSIGNMENT.finditer(shown))
        if assigns_secret or "\n" in text.strip() or _AUTHORIZATION.search(shown):
            return self.hide(text)
        return text if shown == text else shown.replace(MASK, self.hide(text))


def mask(side: str, *, changes: bool) -> str:
    """What stands for a hidden value on the side `old` or `new` of a comparison."""
    return f"{MASK}({side})" if changes else MASK
