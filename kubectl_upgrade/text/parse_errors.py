"""Says why input could not be parsed. Python's own wording is about code, and changes between its versions."""

from json import JSONDecodeError

# what a parser raises by accident when its input has another form than it expects
_FROM_PYTHON = (ValueError, TypeError, LookupError, AttributeError, RecursionError)


class ParseError(ValueError):
    """Input is invalid. The message says why, in words for the operator."""


def parse_failure(error: Exception) -> str:
    """The reason for a message. Errors of the operating system and of the YAML parser keep their text."""
    if isinstance(error, JSONDecodeError):
        return f"it is not valid JSON at line {error.lineno}, column {error.colno}"
    if isinstance(error, KeyError):
        return f"{error} is missing or unknown"
    if isinstance(error, _FROM_PYTHON) and not isinstance(error, ParseError | OSError):
        return "it has an unexpected format"
    return " ".join(str(error).split())
