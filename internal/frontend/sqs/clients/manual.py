"""Reads the examples of the manual."""

import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[4]


def example(page: str, heading: str, language: str) -> str:
    """Returns the first code block in that language under the heading."""
    text = (ROOT / "docs" / page).read_text()
    section = re.split(r"^##+ ", text.split(f"# {heading}\n")[1], flags=re.MULTILINE)[0]
    return section.split(f"```{language}\n")[1].split("```")[0]


def saved_file(page: str, name: str) -> str:
    """Returns the file that the page's shell commands save under this name."""
    return (ROOT / "docs" / page).read_text().split(f"cat >{name} <<'EOF'\n")[1].split("EOF\n")[0]


def replace_once(text: str, old: str, new: str) -> str:
    if text.count(old) != 1:
        raise ValueError(f"the example must contain {old!r} once")
    return text.replace(old, new)
