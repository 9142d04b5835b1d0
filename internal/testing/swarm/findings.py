"""The results of a run."""

from collections import Counter
from collections.abc import Sequence

from timing import now

PRINTED_PER_KIND = 4


class CannotContinueError(Exception):
    """Ends a client or the whole run, and is reported as the finding `stopped`."""


class Findings:
    """The broken promises and the statistics of a run. All threads share one object."""

    def __init__(self) -> None:
        self.kinds: list[str] = []
        self.exemptions: Counter[str] = Counter()
        self.activity: Counter[str] = Counter()

    def add(self, kind: str, where: str, text: str, details: Sequence[str] = ()) -> None:
        self.kinds.append(kind)
        if self.kinds.count(kind) <= PRINTED_PER_KIND:
            headline = f"{now():6.2f} FINDING {kind} in {where}: {text}"[:900]
            print("\n      ".join([headline, *details]), flush=True)

    def print_summary(self) -> None:
        print("done:", dict(self.activity))
        print("exempted:", dict(self.exemptions))
        print(f"FAIL: {dict(Counter(self.kinds))}" if self.kinds else "PASS: nothing was found")
