// `narad sub` and `narad replay`: reading messages, with and without consuming them.
#include <algorithm>
#include <map>
#include <utility>

#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/format.h"
#include "cmd/narad/common/operator.h"
#include "cmd/narad/common/session.h"
#include "cmd/narad/messages/commands.h"
#include "cmd/narad/messages/pipe_reader.h"
#include "cmd/narad/messages/queue_end.h"
#include "pkg/async/timeout.h"
#include "pkg/base/doubling.h"
#include "pkg/base/text.h"

namespace narad::cli {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr Nanos kPoll = seconds(10);
constexpr Nanos kPollUntilEmpty = seconds(2);  // between two looks at a backlog that is not empty
constexpr Nanos kSubVisibilityMax = std::chrono::hours(12);
constexpr Nanos kErrorPauseMin = seconds(1);
constexpr Nanos kErrorPauseMax = seconds(10);
constexpr Nanos kPeekPause = milliseconds(400);
constexpr int kPeekPerSweep = 100;
constexpr int kAckTries = 5;
constexpr int kReplayTries = 5;
constexpr Nanos kReadAfterInterrupt = milliseconds(100);
constexpr Nanos kAckAfterInterruptMax = seconds(3);

// Prints messages in the format that the flags select, and counts them.
class Printer {
 public:
  // `count_max` is the number of messages after which the printer is done(); 0 means no limit.
  Printer(const Session& s, std::uint64_t count_max)
      : terminal_(s.terminal),
        raw_(s.args.flag("raw")),
        json_(s.args.text("output").starts_with("json")),
        with_handle_(s.args.given("no-ack") && s.args.flag("no-ack")),
        count_max_(count_max),
        utc_offset_s_(local_utc_offset_s()) {}
  // Returns whether the whole message was written.
  bool print(const client::Received& m) {
    bool escape = terminal_.out_is_terminal();
    if (json_) {
      print_out(terminal_, json_line(m, with_handle_));
    } else {
      terminal_.out(raw_ ? raw_line(m, escape) : message_line(m, utc_offset_s_, escape));
    }
    if (terminal_.out_failed()) return false;
    ++count_;
    return true;
  }
  // Takes the last message out of the count, because nobody read it.
  void uncount() { --count_; }
  std::uint64_t count() const { return count_; }
  // Returns true once enough messages are printed, or standard output is closed.
  bool done() { return (count_max_ != 0 && count_ >= count_max_) || terminal_.check_out_closed(); }

 private:
  Terminal& terminal_;
  bool raw_;
  bool json_;
  bool with_handle_;
  std::uint64_t count_max_;
  std::int64_t utc_offset_s_;
  std::uint64_t count_ = 0;
};

Result<void> check_format(const Arguments& args) {
  if (args.flag("raw") && args.text("output").starts_with("json")) {
    return refuse(cat("--raw and -o ", args.text("output"), " cannot be combined"));
  }
  return ok();
}

// Prints an error and waits, with exponential backoff over consecutive errors.
class RetryBackoff {
 public:
  explicit RetryBackoff(Session& s) : session_(s) {}
  Task<void> after(const Error& error) {
    complain(session_.terminal, cat(error.text(), "; trying again"));
    co_await sleep_for(session_.env, pause_.next());
  }
  void reset() { pause_.reset(); }

 private:
  Session& session_;
  Doubling<Nanos> pause_{.first = kErrorPauseMin, .max = kErrorPauseMax};
};

// Retries a few times: the message was already printed, so a lost ack would cause a duplicate.
Task<void> ack(Session& s, std::string handle) {
  for (int attempt = 1;; ++attempt) {
    auto done = co_await s.client.ack(s.args.operand(0), handle);
    if (done) co_return;
    // A lost lease is reported, because the message will be delivered again.
    const bool lease_lost = client::gone_code(done.error()) == client::kLeaseLost;
    if (done.error().code() == Errc::gone && !lease_lost) co_return;
    if (attempt == kAckTries || !is_retryable(done.error())) {
      complain(s.terminal, cat("ack ", handle, ": ", done.error().text()));
      co_return;
    }
    co_await sleep_for(s.env, milliseconds(200) * attempt);
  }
}

// The receipt handles of the leases that the command holds.
struct Leases {
  std::vector<std::string> unacked;  // printed and read, but the ack is not confirmed yet
  std::string unread;                // printed, but perhaps still in the pipe
  std::string unwanted;              // nobody got the message, so it must be given back
  bool empty() const { return unacked.empty() && unread.empty() && unwanted.empty(); }
};

// Decides whether the message that was printed last is acked or given back.
void conclude(const Session& s, Printer& printer, Leases& leases, bool read) {
  std::string handle = std::exchange(leases.unread, {});
  if (!read) {
    printer.uncount();
    leases.unwanted = std::move(handle);
  } else if (!s.args.flag("no-ack")) {
    leases.unacked.push_back(std::move(handle));
  }
}

// Gives a message back without counting the delivery and without the topic's backoff, because no
// consumer has tried it.
Task<void> give_back(Session& s, std::string handle) {
  for (int attempt = 1;; ++attempt) {
    const auto done = co_await s.client.release(s.args.operand(0), handle);
    if (done || done.error().code() == Errc::gone) co_return;
    if (attempt == kAckTries || !is_retryable(done.error())) {
      complain(s.terminal, cat("release ", handle, ": ", done.error().text()));
      co_return;
    }
    co_await sleep_for(s.env, milliseconds(200) * attempt);
  }
}

// Acks with separate requests, whose errors have the text to report. If the task is cancelled,
// `unacked` keeps the handles that are not finished.
Task<void> flush(Session& s, std::vector<std::string>& unacked) {
  for (; !unacked.empty(); unacked.pop_back()) co_await ack(s, unacked.back());
}

// Ends all leases. If the task is cancelled, `leases` keeps those that are not finished.
Task<void> finish(Session& s, Printer& printer, Leases& leases) {
  if (!leases.unread.empty()) {
    co_await sleep_for(s.env, kReadAfterInterrupt);
    conclude(s, printer, leases, !s.terminal.out_unread());
  }
  if (!leases.unwanted.empty()) co_await give_back(s, leases.unwanted);
  leases.unwanted.clear();
  co_await flush(s, leases.unacked);
}

// Sends the acks and leases the next message. Returns nullopt if standard output is closed while
// the request waits, because the message that it waits for could not be printed.
Task<std::optional<client::Consumed>> next_message(Session& s, std::vector<std::string> acks,
                                                   client::ConsumeOptions options) {
  // A request with an ack does not wait, so that the ack's outcome is known at once.
  const bool waits = acks.empty();
  if (!waits) options.wait = Nanos(0);
  auto consuming = s.client.ack_and_consume(s.args.operand(0), std::move(acks), options);
  if (!waits) co_return co_await std::move(consuming);
  auto closed = output_closed(s);
  co_return co_await result_before(std::move(consuming), std::move(closed));
}

// Explains on standard error why consumes return nothing, and follows --until-empty.
class IdleWatch {
 public:
  explicit IdleWatch(Session& s) : s_(s), until_empty_(s.args.flag("until-empty")) {
    if (const std::int64_t p = s.args.integer("partition"); p >= 0) {
      partition_ = PartitionId(static_cast<std::uint32_t>(p));
    }
    if (until_empty_) wait_ = Nanos(0);
  }

  // Returns the options of the next consume, which must not outlive this object.
  client::ConsumeOptions options() {
    return {.wait = wait_,
            .partition = partition_,
            .unavailable_partitions = &unavailable_,
            .visibility = s_.args.duration("visibility"),
            .limits_reached = &limits_};
  }

  void got_message() { end_.reset(); }

  // Returns whether the command has reached the end of the queue.
  Task<Result<bool>> got_nothing() {
    if (std::exchange(reported_unavailable_, unavailable_) != unavailable_ && unavailable_ > 0) {
      complain(s_.terminal,
               cat(unavailable_,
                   " of the topic's partitions cannot be read now; see narad cluster members"));
    }
    if (!limits_.empty() && std::exchange(reported_limits_, limits_) != limits_) {
      complain(s_.terminal, limits_notice());
    }
    if (!until_empty_) co_return false;
    const auto topic = co_await s_.client.topic(s_.args.operand(0));
    if (!topic) {
      NARAD_CO_TRY(failed(topic.error()));
      co_return false;
    }
    const client::Backlog backlog = QueueEnd::backlog_of(topic.value(), partition_);
    const QueueEnd::Verdict verdict = end_.observe(backlog, s_.env.clock.mono());
    if (verdict == QueueEnd::Verdict::unknown) co_return unknown_end(backlog_text(backlog));
    const bool waiting = verdict == QueueEnd::Verdict::waiting;
    // A message that is only ready has arrived since the consume, or a limit explains it.
    if (waiting && backlog.in_flight + backlog.delayed > 0 &&
        !std::exchange(reported_wait_, true)) {
      complain(s_.terminal, cat("notice: waiting for the backlog: ", backlog_text(backlog)));
    }
    wait_ = waiting ? kPollUntilEmpty : Nanos(QueueEnd::kQuiet);
    co_return verdict == QueueEnd::Verdict::reached;
  }

  // Returns an error if the command must end after a request has failed with `error`.
  Result<void> failed(const Error& error) {
    if (!is_retryable(error)) return error;
    if (!until_empty_) return ok();
    wait_ = kPollUntilEmpty;
    if (end_.observe(std::nullopt, s_.env.clock.mono()) != QueueEnd::Verdict::unknown) return ok();
    return unknown_end(error.text());
  }

 private:
  std::string limits_notice() const {
    if (limits_.find("paused") == std::string::npos) {
      return cat("notice: messages are held back by ", limits_);
    }
    return cat("notice: the topic is paused, so it delivers no messages until ",
               shell_command("narad topic resume", {s_.args.operand(0)}));
  }

  static Error unknown_end(std::string_view why) {
    return {Errc::unavailable, cat("cannot tell whether the queue is empty: ", why)};
  }

  Session& s_;
  const bool until_empty_;
  std::optional<PartitionId> partition_;
  Nanos wait_ = kPoll;
  QueueEnd end_;
  std::uint32_t unavailable_ = 0, reported_unavailable_ = 0;
  std::string limits_, reported_limits_;
  bool reported_wait_ = false;
};

// Runs until the printer is done or --until-empty is met (ok), or until an error that retrying
// cannot fix. It leases one message at a time, so it never takes a message that --count would not
// let it print.
Task<Result<void>> consume_forever(Session& s, Printer& printer, Leases& leases) {
  IdleWatch idle(s);
  RetryBackoff backoff(s);
  PipeReader reader(s);
  while (!printer.done() && leases.unwanted.empty()) {
    const auto got = co_await next_message(s, leases.unacked, idle.options());
    if (!got) continue;
    const auto& messages = got->messages;
    const bool leased = messages && !messages.value().empty();
    // An interruption before the message is printed gives it back.
    if (leased) leases.unwanted = messages.value().front().receipt_handle;
    leases.unacked = got->failed_acks();
    if (!leases.unacked.empty()) co_await flush(s, leases.unacked);
    if (!messages) {
      NARAD_CO_TRY(idle.failed(messages.error()));
      co_await backoff.after(messages.error());
      continue;
    }
    backoff.reset();
    if (!leased) {
      NARAD_CO_TRY(const bool at_end, co_await idle.got_nothing());
      if (at_end) break;
      continue;
    }
    idle.got_message();
    reader.before_write();
    if (!printer.print(messages.value().front())) break;
    leases.unread = std::exchange(leases.unwanted, {});
    const bool read = co_await reader.takes(leases.unread);
    conclude(s, printer, leases, read);
  }
  co_await finish(s, printer, leases);
  co_return ok();
}

// The error is not retryable, because the owner may stay away for a long time.
Error owner_down(const Session& s, const client::PartitionStats& partition) {
  return {Errc::not_owner, unavailable_text(s.args.operand(0), partition)};
}

// Returns `error`, which a read of the partition gave, or a clearer one if its owner is down.
Task<Error> explain_read_error(Session& s, PartitionId partition, Error error) {
  const auto topic = co_await s.client.topic(s.args.operand(0));
  if (!topic) co_return error;
  for (const client::PartitionStats& p : topic.value().stats) {
    if (p.index == partition && !p.available()) co_return owner_down(s, p);
  }
  co_return error;
}

using Positions = std::map<PartitionId, Offset>;

Task<Result<Positions>> peek_start(Session& s) {
  NARAD_CO_TRY(auto topic, co_await s.client.topic(s.args.operand(0)));
  std::int64_t only = s.args.integer("partition");
  std::int64_t from = s.args.integer("from");
  Positions next;
  for (const client::PartitionStats& p : topic.stats) {
    if (only >= 0 && p.index.value() != only) continue;
    if (!p.available()) co_return owner_down(s, p);
    next[p.index] = from >= 0 ? Offset(static_cast<std::uint64_t>(from)) : p.high_watermark;
  }
  if (next.empty()) co_return Error(Errc::not_found, cat("no partition ", only));
  co_return next;
}

// Retention deleted the record at `next`, so continue at the oldest remaining record.
Task<void> jump_to_oldest(Session& s, PartitionId partition, Offset& next) {
  auto topic = co_await s.client.topic(s.args.operand(0));
  if (!topic) co_return;
  for (const client::PartitionStats& p : topic.value().stats) {
    if (p.index != partition || !p.available()) continue;
    next = p.oldest_offset > next ? p.oldest_offset : next.next();
  }
}

// Reads new records from each partition. Returns whether there were any.
Task<Result<bool>> peek_sweep(Session& s, Printer& printer, Positions& positions) {
  bool any = false;
  for (auto& [partition, next] : positions) {
    for (int i = 0; i < kPeekPerSweep && !printer.done(); ++i) {
      auto message = co_await s.client.replay(s.args.operand(0), partition, next);
      if (!message) {
        Error error = message.error();
        if (error.code() != Errc::gone) co_return co_await explain_read_error(s, partition, error);
        co_await jump_to_oldest(s, partition, next);
        break;
      }
      if (!message.value()) break;
      printer.print(*message.value());
      next = next.next();
      any = true;
    }
  }
  co_return any;
}

Task<Result<void>> peek_forever(Session& s, Printer& printer, Positions positions) {
  RetryBackoff backoff(s);
  while (!printer.done()) {
    auto any = co_await peek_sweep(s, printer, positions);
    if (!any) {
      Error error = any.error();
      if (!is_retryable(error)) co_return error;
      co_await backoff.after(error);
      continue;
    }
    backoff.reset();
    if (!any.value()) co_await sleep_for(s.env, kPeekPause);
  }
  co_return ok();
}

Task<Result<int>> read_until_interrupted(Session& s, Printer& printer, Leases& leases,
                                         Task<Result<void>> reading) {
  auto interrupted = interruption(s);
  auto ended = co_await result_before(std::move(reading), std::move(interrupted));
  if (!leases.empty()) {
    auto flushing = finish(s, printer, leases);
    (void)co_await finishes_within(s.env, kAckAfterInterruptMax, std::move(flushing));
  }
  if (!leases.unwanted.empty()) {
    complain(s.terminal, cat("release ", leases.unwanted, ": no response; the lease will expire"));
  }
  for (const std::string& handle : leases.unacked) {
    complain(s.terminal, cat("ack ", handle, ": no response; the message may be delivered again"));
  }
  s.terminal.err(cat(printer.count(), " message(s)\n"));
  if (ended && !*ended) co_return ended->error();
  if (!ended && s.args.flag("until-empty"))
    co_return refuse("interrupted before the end of the queue");
  co_return 0;
}

Result<void> check_lease_flags(const Arguments& args) {
  if (args.flag("until-empty") && (args.flag("peek") || args.flag("no-ack"))) {
    return refuse(
        cat("--until-empty cannot be combined with ", args.flag("peek") ? "--peek" : "--no-ack",
            ", which leaves the messages in the queue; to list them use narad topic peek"));
  }
  if (args.given("visibility") && args.flag("peek")) {
    return refuse("--visibility cannot be combined with --peek, which takes no lease");
  }
  if (args.duration("visibility") > kSubVisibilityMax)
    return refuse("--visibility must be at most 12h");
  return ok();
}

Task<Result<int>> run_sub(Session& s) {
  bool peek = s.args.flag("peek");
  bool from = s.args.integer("from") >= 0;
  if (from && !peek) co_return refuse("--from needs --peek; to read a range use narad replay");
  if (from && s.args.integer("partition") < 0) co_return refuse("--from needs --partition");
  NARAD_CO_TRY(check_lease_flags(s.args));
  NARAD_CO_TRY(check_format(s.args));
  Printer printer(s, static_cast<std::uint64_t>(s.args.integer("count")));
  Leases leases;
  if (peek) {
    NARAD_CO_TRY(auto positions, co_await peek_start(s));
    auto reading = peek_forever(s, printer, std::move(positions));
    co_return co_await read_until_interrupted(s, printer, leases, std::move(reading));
  }
  auto reading = consume_forever(s, printer, leases);
  co_return co_await read_until_interrupted(s, printer, leases, std::move(reading));
}

struct Range {
  Offset from{0};
  Offset to{0};
};

Task<Result<Range>> replay_range(Session& s, PartitionId partition) {
  std::int64_t from = s.args.integer("from");
  std::int64_t to = s.args.integer("to");
  NARAD_CO_TRY(auto topic, co_await s.client.topic(s.args.operand(0)));
  for (const client::PartitionStats& p : topic.stats) {
    if (p.index != partition) continue;
    if (!p.available()) co_return owner_down(s, p);
    Range range;
    range.from = from >= 0 ? Offset(static_cast<std::uint64_t>(from)) : p.oldest_offset;
    range.to = to >= 0 ? Offset(static_cast<std::uint64_t>(to)) : p.high_watermark;
    co_return range;
  }
  co_return Error(Errc::not_found,
                  cat("topic ", s.args.operand(0), " has no partition ", partition));
}

// Retries a few times, so that one temporary failure does not end a long replay.
Task<Result<std::optional<client::Received>>> replay_one(Session& s, PartitionId partition,
                                                         Offset offset) {
  for (int attempt = 1;; ++attempt) {
    auto message = co_await s.client.replay(s.args.operand(0), partition, offset);
    if (message || message.error().code() == Errc::gone) co_return message;
    Error error = co_await explain_read_error(s, partition, message.error());
    if (attempt == kReplayTries || !is_retryable(error)) co_return error;
    co_await sleep_for(s.env, milliseconds(200) * attempt);
  }
}

Task<Result<int>> run_replay(Session& s) {
  if (s.args.integer("partition") < 0) co_return refuse("--partition is required");
  PartitionId partition(static_cast<std::uint32_t>(s.args.integer("partition")));
  NARAD_CO_TRY(check_format(s.args));
  if (s.args.integer("to") >= 0 && s.args.integer("to") < s.args.integer("from")) {
    complain(s.terminal, "notice: the range is empty, because --to is less than --from");
  }
  NARAD_CO_TRY(auto range, co_await replay_range(s, partition));
  Printer printer(s, 0);
  std::uint64_t skipped = 0;
  for (Offset at = range.from; at < range.to && !printer.done(); at = at.next()) {
    auto message = co_await replay_one(s, partition, at);
    if (!message && message.error().code() == Errc::gone) {
      ++skipped;
      continue;
    }
    if (!message) co_return message.error();
    if (!message.value()) break;
    printer.print(*message.value());
  }
  if (skipped > 0)
    complain(s.terminal, cat("notice: skipped ", skipped,
                             " offset(s) that have expired, hold no message or cannot be read"));
  s.terminal.err(cat(printer.count(), " message(s) replayed from p", partition, " [", range.from,
                     ", ", range.to, ")\n"));
  co_return 0;
}

int sub(const Arguments& a, Terminal& t) { return run_session(a, t, run_sub, {.signals = true}); }
int replay(const Arguments& a, Terminal& t) { return run_session(a, t, run_replay); }

constexpr FlagSpec kRaw = {
    "raw",   0,  FlagKind::boolean,
    "false", "", "print only the payloads; text that is not JSON is printed as a JSON string"};
constexpr FlagSpec kMessageOutput = {
    "output",
    'o',
    FlagKind::choice,
    "text",
    "text|json|jsonl",
    "output format; json and jsonl print each message as a line of JSON with the fields of the "
    "HTTP API, and compact a JSON payload of several lines"};

}  // namespace

CommandSpec sub_command() {
  using enum FlagKind;
  return {
      .name = "sub",
      .operands = "TOPIC",
      .operands_min = 1,
      .operands_max = 1,
      .summary = "Consume and print messages until interrupted",
      .details =
          "Prints each message and then acks it, so other consumers do not receive it. Each line "
          "shows the partition, offset, key, time and payload. A key that is not UTF-8 is shown in "
          "hex and marked (binary). With -o jsonl, a line also has the id, the headers and the "
          "origin of a dead letter.\n\n"
          "If the command cannot write a message, it gives the message back and exits 1. It does "
          "the same if it writes to a pipe whose reader exits without taking the message. It waits "
          "up to 5 seconds for that reader to take a message. If the reader is slower, the command "
          "acks each message as soon as it is written, and starts waiting again once the reader "
          "has caught up.\n\n"
          "With --until-empty, the command exits 0 once the backlog has had no ready, leased or "
          "delayed message for half a second. It therefore waits for delays to end, and for the "
          "leases of other consumers, whose messages may come back. If a paused topic has "
          "messages, the command waits until the topic is resumed. It exits 1 if it is "
          "interrupted. It also exits 1 if no other work is left, and a partition stays "
          "unavailable or refuses commits for 30 seconds. The backlog does not count messages that "
          "still wait in an ingress WAL or in a fan-out parent.\n\n"
          "With --peek, the command prints new messages as they arrive without leasing or acking "
          "them, so consumers are not affected. It fails if the owner of a partition is down.",
      .flags = {{"peek", 0, boolean, "false", "", "print messages without consuming them"},
                {"partition", 0, integer, "-1", "N", "read only this partition", kNone,
                 kPartitionMax},
                {"from", 0, integer, "-1", "OFFSET",
                 "start at this offset instead of the end (needs --peek and --partition)", kNone},
                {"count", 0, integer, "0", "N",
                 "exit after N messages (the default is to run until interrupted)", 1, kCountMax},
                {"until-empty", 0, boolean, "false", "", "exit at the end of the queue"},
                {"visibility", 0, duration, "0", "DURATION",
                 "length of each lease, up to 12h (0 = the topic's visibility timeout)"},
                kRaw,
                kMessageOutput,
                {"no-ack", 0, boolean, "false", "",
                 "do not ack; each message is delivered again after the visibility timeout, and -o "
                 "jsonl shows its receipt handle"}},
      .connects = true,
      .run = sub};
}

CommandSpec replay_command() {
  using enum FlagKind;
  return {
      .name = "replay",
      .operands = "TOPIC",
      .operands_min = 1,
      .operands_max = 1,
      .summary = "Print a range of messages from a partition",
      .details =
          "Reads stored messages by offset, whether or not they were acked. Consumers are not "
          "affected. Offsets that have expired, were freed or cannot be read are skipped, and "
          "counted. In a topic that frees finished work, an unsettled message can have an offset "
          "before the oldest segment. narad topic peek lists such offsets.\n\n"
          "  narad replay orders --partition 0 --from 100 --to 200",
      .flags = {{"partition", 0, integer, "-1", "N", "partition to read (required)", kNone,
                 kPartitionMax},
                {"from", 0, integer, "-1", "OFFSET",
                 "first offset to read (-1 or omitted = the start of the oldest segment)", kNone},
                {"to", 0, integer, "-1", "OFFSET",
                 "stop before this offset (-1 or omitted = the current end of the partition)",
                 kNone},
                kRaw,
                kMessageOutput},
      .connects = true,
      .run = replay};
}

}  // namespace narad::cli
