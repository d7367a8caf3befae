"""Find names and flags in output, without depending on the sentence around them."""


def lines_with(text: str, *names: object) -> list[str]:
    """The lines that contain all the names."""
    return [line for line in text.splitlines() if all(str(name) in line for name in names)]
