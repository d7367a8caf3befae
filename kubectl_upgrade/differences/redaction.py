"""Hides the values of a parsed document that may be secret, by their place in it and by their form."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

from kubectl_upgrade.model.text import redacted

_SECRET_NAME = re.compile(
    r"secret|token|passw|pwd|passphrase|credential|authorization$|private|url.?header|key.?data"
    r"|(api|access|auth|license|certificate|encryption).?key|(^|[-_.])(pass|key|auth|dsn)$",
    re.IGNORECASE,
)
# such a setting says where a secret is, or configures a feature
_PUBLIC_NAME = re.compile(r"(file|path|dir|config|mode|ttl|expiration)$", re.IGNORECASE)
# the key of a toleration or a selector, and a section of the kubelet's configuration
_PUBLIC_FIELDS = frozenset({"key", "authorization"})
_ASSIGNMENT = re.compile(r"(?<![\w.-])([\w.-]{1,100})[\"']?[=:] ?(?!(?:true|false)\b|//)\S")
_FLAG = re.compile(r"(--?[A-Za-z][\w.-]{0,100})(?:=(.*))?", re.DOTALL)
_PLAIN_WORD = re.compile(r"[\w./:,=-]{1,200}")
_URL_QUERY = re.compile(r"(://[^\s?]{1,1000}\?)\S+")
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
        """Redact a line of a Corefile: hide comments, and the arguments of a directive that names a secret."""
        code, mark, comment = line.partition("#")
        for word in re.finditer(r"\S+", code):
            if _names_secret(word[0]) and code[word.end() :].strip(" {"):
                return f"{self._text(code[: word.end()])} {self.hide(line[word.end() :])}"
        return self._text(code) + (f"# {self.hide(comment)}" if mark else "")

    def _text(self, text: str) -> str:
        shown = _URL_QUERY.sub(r"\1***", redacted(text))
        if "\n" in shown.strip() or any(_names_secret(found[1]) for found in _ASSIGNMENT.finditer(shown)):
            return self.hide(text)
        return text if shown == text else shown.replace("***", self.hide(text))
