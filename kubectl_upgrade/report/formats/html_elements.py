"""Builds HTML from elements, so that no text can become markup."""

from xml.etree.ElementTree import Element, tostring

from kubectl_upgrade.text.formatting import escape_for_terminal

type Child = Element | str | None


def tag(name: str, /, *children: Child, **attributes: object) -> Element:
    """An element; `class_` is its class. Texts and values are escaped when it is written."""
    given = {key.rstrip("_").replace("_", "-"): escape_for_terminal(str(value)) for key, value in attributes.items()}
    element = Element(name, given)
    last: Element | None = None
    for child in children:
        if isinstance(child, str):
            text = escape_for_terminal(child)
            if last is None:
                element.text = (element.text or "") + text
            else:
                last.tail = (last.tail or "") + text
        elif child is not None:
            element.append(child)
            last = child
    return element


def document(html: Element) -> str:
    """The whole page."""
    return "<!doctype html>\n" + tostring(html, encoding="unicode", method="html") + "\n"
