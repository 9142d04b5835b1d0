"""Planted faults that the ledger must find."""

import pytest

from ledger import BrokenPromiseError, Ledger, payload_of


def test_wrong_delivery_is_named() -> None:
    for offset, payload, fault in [
        (1, payload_of(1)[:-1], "was changed"),
        (0, payload_of(1), "offset of another"),
        (1, payload_of(0), "stored twice"),
        (0, payload_of(0), "after its ack"),
        (2, payload_of(2), "passed an earlier"),
    ]:
        ledger = Ledger("t", ordered=True)
        ledger.acked.add(ledger.note_delivery((0, 0), payload_of(0)))
        with pytest.raises(BrokenPromiseError, match=fault):
            ledger.note_delivery((0, offset), payload)


def test_lost_message_is_missing() -> None:
    ledger = Ledger("t")
    ledger.confirmed = {0, 1}
    ledger.note_delivery((0, 0), payload_of(1))
    assert ledger.missing() == [0]
