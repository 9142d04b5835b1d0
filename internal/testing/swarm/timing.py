"""The clock of a run. All times are seconds since its start."""

import time
from collections.abc import Callable
from typing import NamedTuple

START = time.monotonic()
HOUR = 3600


class Interval(NamedTuple):
    """The bounds of a time that a client cannot know exactly, such as the moment when a request took effect."""

    first: float
    last: float

    def plus(self, seconds: float) -> "Interval":
        return Interval(self.first + seconds, self.last + seconds)


def now() -> float:
    return time.monotonic() - START


def wait_until(condition: Callable[[], object], seconds: float, pause: float = 0.25) -> bool:
    """Returns whether the condition became true within that time."""
    deadline = now() + seconds
    while not condition():
        if now() >= deadline:
            return False
        time.sleep(pause)
    return True
