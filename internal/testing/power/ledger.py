"""Compares what one topic delivers with what was confirmed. Messages are numbered from 0."""


class BrokenPromiseError(Exception):
    pass


def payload_of(number: int) -> str:
    """Returns a text of up to a few pages."""
    return f"{number} " * (1, 40, 2000)[number % 3]


class Ledger:
    def __init__(self, topic: str, ordered: bool = False) -> None:
        self.topic = topic
        self.ordered = ordered  # one partition and one key
        self.confirmed: set[int] = set()
        self.delivered: set[int] = set()
        self.acked: set[int] = set()
        self.numbers: dict[tuple[int, int], int] = {}  # by partition and offset

    def note_delivery(self, place: tuple[int, int], payload: str) -> int:
        """Returns the message's number."""
        number = int(payload.split()[0])
        is_new_place = place not in self.numbers
        faults = {
            "was changed": payload != payload_of(number),
            "has the offset of another": self.numbers.setdefault(place, number) != number,
            "was stored twice": self.ordered and is_new_place and number in self.delivered,
            "came again after its ack": self.ordered and number in self.acked,
            "passed an earlier one": self.ordered and number > len(self.delivered),
        }
        for fault, found in faults.items():
            if found:
                raise BrokenPromiseError(f"message {number} of {self.topic} at {place} {fault}")
        self.delivered.add(number)
        return number

    def missing(self) -> list[int]:
        return sorted(self.confirmed - self.delivered)
