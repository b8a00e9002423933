"""Strings that no message can hold: those with lone surrogates, as Python makes of bytes that are no UTF-8.

Law: such a one is refused or spelled out before a core hears of it: its message could not be sent.
"""


def is_text(text: str) -> bool:
    """False for what the system holds as bytes that are no UTF-8, and that no message can hold."""
    try:
        text.encode()
    except UnicodeEncodeError:
        return False
    return True


def sendable(text: str) -> str:
    """The text with what no message can hold (lone surrogates) spelled out.

    Examples
    --------
    >>> sendable("ü" + chr(0xD800))
    'ü\\\\ud800'
    """
    if text.isascii():
        return text
    return text.encode("utf-8", "backslashreplace").decode()
