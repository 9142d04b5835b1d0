"""The model of the manual's promises.

It knows only what a client has sent and seen, and when nodes were stopped. It sends no requests, and is given its clock.
"""

from collections import defaultdict
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from findings import Findings
from timing import Interval

TOLERANCE_SECONDS = 0.05  # of every "not before"
AT_ONCE = Interval(0, 0)
SETTINGS_NOT_PRINTED = {
    "attach_epoch",
    "created_at",
    "id",
    "name",
    "partition_stats",
    "retention_ms",
    "role",
    "schema",
    "visibility_timeout_ms",
    "warnings",
}


@dataclass
class Disruptions:
    """The times at which the operator has disrupted the cluster."""

    stops: list[float] = field(default_factory=list)  # orderly or not
    crashes: list[float] = field(default_factory=list)  # kills, and each second with a full disk

    def crashed(self, first: float, last: float) -> bool:
        return any(first <= at <= last for at in self.crashes)


@dataclass
class Context:
    """The inputs and outputs that the topics of one family share."""

    now: Callable[[], float]
    disruptions: Disruptions
    findings: Findings
    log: Callable[[str], None]
    reported: set[tuple[str, str]] = field(default_factory=set)  # each kind of finding is reported once for each topic


class Content(NamedTuple):
    """The parts of a message that are the same in every topic. The payload holds the message's name."""

    payload: dict[str, Any]
    id: str
    key: str | None


class Position(NamedTuple):
    partition: int
    offset: int


class Failures(NamedTuple):
    """The bounds of the number of failed deliveries."""

    least: int
    most: int


class Event(NamedTuple):
    at: float
    text: str


class Lease:
    def __init__(self, handle: str, request: Interval, seconds: float, *, sqs: bool = False) -> None:
        self.handle = handle
        self.sqs = sqs
        self.since = request.first
        self.ends = request.plus(seconds)
        self.behind = False  # it follows a message of its key in an ordered batch, so its failure may not count

    def renew(self, request: Interval, seconds: float) -> None:
        self.ends = request.plus(seconds)


class Message:
    """One message in one topic."""

    def __init__(self, content: Content, due: Interval, rank: int | None, now: float) -> None:
        self.content = content
        self.name: str = content.payload["n"]
        self.key = content.key
        self.rank = rank  # its place in the order of an ordered topic, if that is known
        self.due = due
        self.first_due = due.first
        self.created = now
        self.arrives = now  # from this time, it has to appear in its topic
        self.position: Position | None = None
        self.may_move = due.last > now + 50  # the broker may carry a message with a long delay to a new offset
        self.may_be_copy = False  # it was first seen after it had changed, so a duplicate could pass for it
        self.failures = Failures(0, 0)
        self.lease: Lease | None = None
        self.old_lease: Lease | None = None
        self.rejected = False
        self.settled: str | None = None  # how it has left the topic
        self.events: list[Event] = []

    def is_held(self, at: float) -> bool:
        """Returns whether its lease certainly lasts beyond that time."""
        return self.lease is not None and self.lease.ends.first - TOLERANCE_SECONDS > at

    def end_lease(self, due: Interval) -> None:
        self.old_lease = self.lease or self.old_lease
        self.lease = None
        self.due = due


class Topic:
    """The messages of one topic. Indexing it returns a setting as the broker last described it, or 0 if that is absent."""

    def __init__(self, context: Context, name: str, settings: dict[str, Any]) -> None:
        self.context = context
        self.name = name
        self.path = f"/v1/topics/{name}"
        self.settings = settings
        self.messages: dict[str, Message] = {}
        self.dead_letters: Topic | None = None
        self.source: Topic | None = None  # the topic whose dead letters this one receives
        self.child: Topic | None = None
        self.untracked: set[str] = set()  # messages whose state is unknown; the client removes them when it sees them
        self.removals = 0  # of untracked messages
        self.unanswered_consumes: list[float] = []
        self.delivery_times: defaultdict[tuple[str, int], list[float]] = defaultdict(list)  # by key and partition
        self.audited: float | None = 0  # the start of the last audit, or None if unknown messages or leases may exist
        self.deduplicates_since = 0.0

    def __getitem__(self, setting: str) -> Any:
        return self.settings.get(setting, 0)

    def send_dead_letters_to(self, target: "Topic") -> None:
        self.dead_letters = target
        target.source = self
        target.untracked = self.untracked  # an untracked message may be in either topic

    def pending(self) -> list[Message]:
        return [message for message in self.messages.values() if not message.settled and message.name not in self.untracked]

    def uncertainty(self) -> int:
        """Returns a number that grows whenever the model loses track of a message, or such a message is removed."""
        return len(self.untracked) + self.removals

    def is_fully_known(self) -> bool:
        """Returns whether the topic can hold no message or lease that the model lacks."""
        return self.audited is not None and not self.context.disruptions.crashed(self.audited - 8, self.context.now())

    def note(self, message: Message, text: str) -> None:
        message.events.append(Event(self.context.now(), text))

    def store(self, content: Content, due: Interval, rank: int | None, cause: str) -> Message:
        message = Message(content, due, rank, self.context.now())
        if earlier := self.messages.get(message.name):
            message.events = earlier.events
        self.messages[message.name] = message
        self.note(message, f"{cause}, due {due.first:.2f}")
        return message

    # Findings

    def exemption(self, kind: str, message: Message) -> str | None:
        """Returns the reason for which the manual allows this kind of finding here. All such reasons are in this function."""
        disruptions = self.context.disruptions
        if kind in ("lost", "altered", "before_its_delay"):
            return None
        if kind in ("unknown_lease", "count_too_high", "dead_too_soon") and any(at > message.created for at in self.unanswered_consumes):
            return "a consume without a response"
        if not self["deduplication_window_ms"] and (kind.endswith("_twice") or kind == "dead_too_soon" or message.may_be_copy):
            if disruptions.crashed(message.created - 3, message.arrives + 6):
                return "a crash can duplicate a new message"
            if self["replication_factor"] < 3 and self["partitions"] > 1 and any(-1 < message.created - at < 6 for at in disruptions.stops):
                return "a reroute"
            if self.source and disruptions.crashed(0, message.created + 3):
                return "a crash can repeat a dead letter"
        if message.settled in ("purged", "deleted") or kind == "count_too_high":
            return None
        if self["ordered"] and kind not in ("count_too_low", "early"):
            return None
        if any(disruptions.crashed(event.at - 1, event.at + 2.5) for event in message.events[-3:]):
            return "a crash can lose the last second"
        return None

    def report_message(self, kind: str, message: Message, text: str = "") -> None:
        """Reports a broken promise about a message unless an exemption applies. In both cases, the message becomes untracked."""
        if message.name in self.untracked:
            return
        self.untracked.add(message.name)
        if reason := self.exemption(kind, message):
            self.context.findings.exemptions[reason] += 1
            self.context.log(f"exempted {kind} {message.name}: {reason}")
            return
        events = [f"{event.at:6.2f} {event.text}" for event in message.events[-8:]]
        self.report(kind, f"{message.name} key {message.key} at {message.position}: {text}", events)

    def report(self, kind: str, text: str, details: Sequence[str] = ()) -> None:
        self.context.log(f"FINDING {kind} {self.name} {text}")
        if (kind, self.name) in self.context.reported:
            return
        self.context.reported.add((kind, self.name))
        settings = " ".join(f"{name}={value}" for name, value in self.settings.items() if value and name not in SETTINGS_NOT_PRINTED)
        self.context.findings.add(kind, self.name, text, [settings, *details])

    # Failed deliveries

    def backoff_seconds(self, failures: int) -> float:
        grown_ms = self["redelivery_backoff_ms"] * (self["redelivery_backoff_multiplier"] or 1) ** max(0, failures - 1)
        return float(min(grown_ms, self["redelivery_backoff_max_ms"] or grown_ms)) / 1000

    def fail(self, message: Message, when: Interval, delay: float | None = None, *, certain: bool = True) -> None:
        """Ends a lease as a failed delivery. Unless that is `certain`, the broker may neither have counted it nor delay the message."""
        assert message.lease
        certain = certain and not message.lease.behind
        message.failures = Failures(message.failures.least + certain, message.failures.most + 1)
        shortest, longest = (self.backoff_seconds(count) if delay is None else delay for count in message.failures)
        message.end_lease(Interval(when.first + (shortest if certain else 0), when.last + longest))

    def expire_lease(self, message: Message) -> None:
        lease, now = message.lease, self.context.now()
        assert lease
        message.events.append(Event(lease.ends.last, "its lease ran out"))
        self.fail(message, Interval(lease.ends.first, now), certain=not self.context.disruptions.crashed(lease.since, now))

    def may_be_dead(self, message: Message) -> bool:
        failures = message.failures.most + bool(message.lease)
        return message.rejected or (not message.is_held(self.context.now()) and 0 < self["max_deliveries"] <= failures)

    def must_be_dead(self, message: Message) -> bool:
        return message.rejected or (not message.lease and 0 < self["max_deliveries"] <= message.failures.least)

    # Expected states

    def allowed_states(self, message: Message, when: Interval) -> set[str]:
        """Returns the states that a pending message may have in that interval: those of a peek, or `gone`."""
        if self.must_be_dead(message):
            return {"gone"}
        allowed = set()
        if self.may_be_dead(message) or self["fanout_only"] or message.arrives > when.first:
            allowed.add("gone")
        if message.is_held(when.last):
            allowed.add("leased")
        elif message.lease:
            allowed |= {"ready", "delayed"}
            if message.lease.ends.last > when.first:
                allowed.add("leased")
        else:
            if message.due.first - TOLERANCE_SECONDS <= when.last:
                allowed.add("ready")
            if message.due.last > when.first:
                allowed.add("delayed")
        return allowed

    def deliverable(self) -> list[Message]:
        """Returns the messages that no promise or limit can hold back."""
        if self["paused"]:
            return []
        now = self.context.now()
        busy = [message for message in self.pending() if self.allowed_states(message, Interval(now, now)) != {"ready"}]
        return [message for message in self.pending() if message not in busy and not self._may_be_blocked(message, busy)]

    def _may_be_blocked(self, message: Message, busy: list[Message]) -> bool:
        def may_share_partition(other: Message) -> bool:
            return not other.position or not message.position or other.position.partition == message.position.partition

        def may_precede(other: Message) -> bool:
            return not other.rank or not message.rank or other.rank <= message.rank

        neighbours = [other for other in busy if may_share_partition(other)]
        leased = [other for other in neighbours if other.lease]
        if neighbours and (self["max_in_flight_per_partition"] == 1 or self["max_acked_ahead_per_partition"] < 100):
            return True
        if self["ordered"] and any(other.key == message.key and (other.lease or may_precede(other)) for other in neighbours):
            return True
        if message.key and 0 < self["max_in_flight_per_key"] <= sum(other.key == message.key for other in leased):
            return True
        return len(leased) >= int(self["max_in_flight_per_partition"])

    # Checks of responses

    def identify(self, seen: dict[str, Any]) -> Message | None:
        """Checks the content and position of a message from a consume or a peek. Returns None if it is, or becomes, untracked."""
        name = seen["payload"]["n"]
        if name in self.untracked:
            return None
        message = self.messages.get(name)
        if self.source and (origin := self.source.messages.get(name)):
            expected = not origin.settled and self.source.may_be_dead(origin)
            if not message and not expected:
                self.source.report_message("dead_too_soon", origin, str(seen.get("dead_letter")))
                return None
            if expected and (not message or message.settled):
                origin.settled = "dead"
                self.source.note(origin, "seen as a dead letter")
                self.context.findings.activity["dead letters"] += 1
                message = self.store(origin.content, AT_ONCE, None, "dead letter")
        if not message:
            self.untracked.add(name)
            self.report("never_accepted", name)
            return None
        if Content(seen["payload"], seen["id"], seen.get("key")) != message.content or seen.get("headers", {}).get("tag") != name:
            self.report_message("altered", message, str(seen | {"payload": "..."}))
            return None
        return message if self._check_position(message, Position(seen["partition"], seen["offset"])) else None

    def _check_position(self, message: Message, position: Position) -> bool:
        if not message.position:
            message.may_be_copy = len(message.events) > 1
        elif position != message.position:
            if not message.may_move or position.partition != message.position.partition:
                kind = "copied_twice" if self["parent"] else "dead_twice" if self.source else "stored_twice"
                self.report_message(kind, message, f"also at {position}")
                return False
            self.context.findings.activity["carried"] += 1
            self.note(message, f"carried from {message.position} to {position}")
            message.arrives = self.context.now()
        message.position = position
        return True

    def deliver(self, seen: dict[str, Any], lease: Lease, request: Interval, batch: list[Message]) -> Message | None:
        """Checks and records a delivery. `batch` has the earlier messages of the response. Returns None for an untracked message."""
        if not (message := self.identify(seen)):
            return None
        if message.lease and not message.settled and not message.is_held(request.last):
            self.expire_lease(message)
        count = seen.get("delivery_count")
        if problem := self._delivery_problem(message, count, request.last):
            kind, text = problem
            self.report_message(kind, message, text)
            return None
        if count:
            message.failures = Failures(count - 1, count - 1)
        if self["paused"]:
            self.report("leased_in_pause", message.name)
        if not self["fanout_only"]:
            self._check_order(message, request, batch)
            self._check_limits(message, request)
        lease.behind = bool(self["ordered"]) and any(other.key == message.key for other in batch)
        message.lease = lease
        self.note(message, f"leased{' by SQS' * lease.sqs} until {lease.ends.first:.2f}, count {count}{', behind' * lease.behind}")
        self.context.findings.activity["deliveries"] += 1
        return message

    def _delivery_problem(self, message: Message, count: int | None, received: float) -> tuple[str, str] | None:
        if message.settled:
            return "returned", f"delivered after it was {message.settled}"
        if message.lease:
            return "two_holders", f"its lease lasts until {message.lease.ends.first:.2f}"
        if received < message.due.first - TOLERANCE_SECONDS:
            unchanged = message.first_due == message.due.first and not message.old_lease
            return "before_its_delay" if unchanged else "early", f"due at {message.due.first:.2f}"
        if self.must_be_dead(message):
            return "beyond_max_deliveries", f"count {count}"
        if count and not message.failures.least < count <= message.failures.most + 1:
            return "count_too_low" if count <= message.failures.least else "count_too_high", f"count {count} after {message.failures}"
        return None

    def _check_order(self, message: Message, request: Interval, batch: list[Message]) -> None:
        if not self["ordered"] or not message.key:
            return
        for other in self.pending():
            if other is message or other.key != message.key or other in batch:
                continue
            if other.is_held(request.last):
                self.report_message("key_held_twice", other, f"{message.name} was leased beside it")
            elif other.rank and message.rank and other.rank < message.rank and not self.may_be_dead(other):
                self.report_message("overtaken", other, f"by {message.name}")

    def _check_limits(self, message: Message, request: Interval) -> None:
        assert message.position
        partition = message.position.partition
        held = [
            other
            for other in self.pending()
            if other.is_held(request.last)
            and other.position
            and other.position.partition == partition
            and not self.exemption("two_holders", other)
        ]
        if len(held) >= self["max_in_flight_per_partition"]:
            self.report("partition_limit", f"{message.name} beside {[other.name for other in held]}")
        if not message.key:
            return
        same_key = [other.name for other in held if other.key == message.key]
        if 0 < self["max_in_flight_per_key"] <= len(same_key):
            self.report("key_limit", f"{message.name} beside {same_key}")
        if rate := self["max_rate_per_key"]:
            times = self.delivery_times[message.key, partition]
            times.append(request.first)
            if any(len(times) - index > rate * (request.last - at + 1) + 1 for index, at in enumerate(times)):
                self.report("key_rate", f"{message.key}: {times[-9:]}")
