// `narad topic redrive`: moves the messages of a dead-letter topic to another topic.
//
// A message is acked only after a copy of it has been accepted, so a failure at any point can
// duplicate a message but cannot lose it. The command moves only the messages below the high
// watermarks that it read at its start, so it ends even if they all come back.
#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "cmd/narad/common/format.h"
#include "cmd/narad/common/interrupt.h"
#include "cmd/narad/common/operator.h"
#include "cmd/narad/topics/commands.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/http/query.h"

namespace narad::cli {
namespace {

using client::Received;

constexpr std::uint64_t kBatchMessagesMax = 100;
constexpr int kTriesMax = 5;
constexpr Nanos kRetryPauseStep = std::chrono::milliseconds(200);  // times the number of failures
constexpr std::uint64_t kRefusalsShownMax = 10;

// Returns whether `error` is about the messages of a batch, so that others may still be accepted.
bool is_refusal(const Error& error) {
  return client::refused_record(error) || error.code() == Errc::too_large;
}

class Redrive {
 public:
  explicit Redrive(Session& s) : s_(s), from_(s.args.operand(0)), to_(s.args.text("to")) {}

  Task<Result<int>> run() {
    // A user who may produce to the target need not be allowed to read its settings.
    if (auto target = co_await s_.client.topic_json(to_);
        !target && target.error().code() == Errc::not_found) {
      co_return target.error().with_context(to_);
    }
    NARAD_CO_TRY(co_await check_produce_grant());
    auto start = co_await s_.client.topic(from_);
    if (!start) co_return start.error().with_context(from_);
    Result<void> ended = ok();
    for (const client::PartitionStats& p : start.value().stats) {
      if (!p.available()) problem(unavailable_text(from_, p));
      if (!p.available() || !ended || first_unacked(p) >= p.high_watermark) continue;
      ended = co_await move_partition(p);
      if (Result<void> acked = co_await ack(); !acked) ended = std::move(acked);
      co_await release();
    }
    if (!ended) {
      problem(ended.error().text());
    } else if (!incomplete_) {
      co_await check_for_leftovers(start.value());
    }
    print_out(s_.terminal, summary());
    co_return incomplete_ || refused_ > 0 ? 1 : 0;
  }

 private:
  static Offset first_unacked(const client::PartitionStats& p) {
    return std::max(p.oldest_offset, p.committed_offset.value_or(Offset(0)));
  }

  // Sends an empty batch, which the server refuses only after it has checked the grant. Finding out
  // later would cost each leased message a delivery.
  Task<Result<void>> check_produce_grant() {
    std::string target = cat("/v1/topics/", http::encode_component(to_), "/produce:batch");
    const auto answer = co_await s_.client.call(client::kAccepted, http::Method::post,
                                                std::move(target), "", "application/x-ndjson");
    if (answer || !answer.error().text().starts_with("http 403")) co_return ok();
    co_return answer.error().with_context(cat("produce to ", to_));
  }

  void problem(std::string_view text) {
    complain(s_.terminal, text);
    incomplete_ = true;
  }

  // Waits before a call is repeated. Returns false if it should not be repeated.
  Task<bool> try_again(const Error& error, int failures) {
    if (failures == kTriesMax || !is_retryable(error) || interrupt_requested()) co_return false;
    co_await sleep_for(s_.env, kRetryPauseStep * failures);
    co_return true;
  }

  Task<Result<void>> move_partition(const client::PartitionStats& p) {
    const Offset end = p.high_watermark;
    Offset next = first_unacked(p);
    for (bool more = true; more;) {
      if (interrupt_requested()) co_return Error(Errc::unavailable, "interrupted");
      // Lease as few newer messages as possible, because each lease counts as a delivery.
      const std::uint64_t left = next < end ? end.value() - next.value() : 1;
      // The next lease carries the acks, unless its size depends on how many of them fail.
      if (left < kBatchMessagesMax || to_ack_.size() > kBatchMessagesMax) {
        NARAD_CO_TRY(co_await ack());
      }
      const std::uint64_t wanted = left + held_.size() + copied_.size();
      NARAD_CO_TRY(auto leased, co_await lease(p.index, std::min(wanted, kBatchMessagesMax)));
      std::vector<Received> batch, copied;
      bool newer = false;
      for (Received& m : leased) {
        newer = newer || m.offset >= end;
        next = std::max(next, m.offset.next());
        if (copied_.contains(m.offset)) {
          copied.push_back(std::move(m));
          continue;
        }
        const bool seen = held_.contains(m.offset);
        held_[m.offset] = m.receipt_handle;
        if (!seen && m.offset < end) batch.push_back(std::move(m));
      }
      more = !newer && !batch.empty();
      const Result<void> sent = co_await copy(std::move(batch), copied);
      queue_acks(std::move(copied));
      if (!sent) co_return sent;
      show_progress();
    }
    co_return ok();
  }

  Task<Result<std::vector<Received>>> lease(PartitionId partition, std::uint64_t max) {
    client::ConsumeOptions options;
    options.max = static_cast<std::uint32_t>(max);
    options.partition = partition;
    for (int failures = 1;; ++failures) {
      client::Consumed got = co_await s_.client.ack_and_consume(from_, handles_to_ack(), options);
      note_acks(got.acks);
      Result<std::vector<Received>>& leased = got.messages;
      if (leased) co_return std::move(leased);
      if (co_await try_again(leased.error(), failures)) continue;
      co_return leased.error().with_context(cat("consume from ", from_));
    }
  }

  Task<Result<void>> produce(std::string topic, std::span<const Received> messages,
                             std::optional<PartitionId> partition) {
    for (int failures = 1;; ++failures) {
      std::vector<client::BatchRecord> records;
      for (const Received& m : messages) records.push_back({m.key, m.payload});
      const auto sent = co_await s_.client.produce_batch(topic, std::move(records), partition,
                                                         client::Keys::exact);
      if (sent) co_return ok();
      if (client::may_have_taken_effect(sent.error())) duplicates_possible_ = true;
      if (!co_await try_again(sent.error(), failures)) co_return sent.error();
    }
  }

  // Produces `batch` to the target in order, and appends the messages that may now be acked to
  // `copied`. After a refusal, the messages are sent one by one.
  Task<Result<void>> copy(std::vector<Received> batch, std::vector<Received>& copied) {
    std::span<const Received> rest = batch;
    for (std::size_t step = rest.size(); !rest.empty();) {
      const std::span<const Received> part = rest.first(step);
      const Result<void> sent = co_await produce(to_, part, std::nullopt);
      if (!sent && !is_refusal(sent.error())) {
        co_return sent.error().with_context(cat("produce to ", to_));
      }
      if (!sent && step > 1) {
        step = 1;
        continue;
      }
      rest = rest.subspan(step);
      if (sent) {
        moved_ += step;
      } else {
        note_refusal(part.front(), sent.error());
        // An unacked message would stop its partition at the acked-ahead cap, so it is appended to
        // the dead-letter topic again. If that fails too, it stays where it is.
        if (!co_await produce(from_, part, part.front().partition)) continue;
      }
      copied.insert(copied.end(), part.begin(), part.end());
    }
    co_return ok();
  }

  void note_refusal(const Received& m, const Error& error) {
    if (++refused_ > kRefusalsShownMax) return;
    // The message was sent alone, so its number in the batch says nothing.
    const std::string_view why = error.text();
    const std::size_t prefix =
        client::refused_record(error) ? why.find(": ", why.find("record ")) + 2 : 0;
    complain(s_.terminal, cat(to_, " refused the message at partition ", m.partition, ", offset ",
                              m.offset, ": ", why.substr(prefix)));
  }

  // Queues the acks of messages that have been copied. The proof is the broker's acceptance of each
  // copy.
  void queue_acks(std::vector<Received> messages) {
    for (Received& m : messages) {
      held_.erase(m.offset);
      copied_.insert(m.offset);
      to_ack_.emplace_back(m.offset, std::move(m.receipt_handle));
    }
  }

  std::vector<std::string> handles_to_ack() const {
    std::vector<std::string> handles;
    for (const auto& [offset, handle] : to_ack_) handles.push_back(handle);
    return handles;
  }

  // Takes the results of the queued acks. An ack without a result stays queued.
  void note_acks(const std::vector<client::AckResult>& results) {
    auto sent = std::exchange(to_ack_, {});
    for (std::size_t i = 0; i < std::min(sent.size(), results.size()); ++i) {
      const client::AckResult& result = results[i];
      if (result.status == 204 || result.code == client::kAlreadyAcked)
        copied_.erase(sent[i].first);
      if (result.status == 0) to_ack_.push_back(std::move(sent[i]));
    }
  }

  // Sends the queued acks in a request of their own, and empties the queue.
  Task<Result<void>> ack() {
    if (to_ack_.empty()) co_return ok();
    for (int failures = 1;; ++failures) {
      const auto results = co_await s_.client.settle(from_, client::AckMode::ack, handles_to_ack());
      if (!results && co_await try_again(results.error(), failures)) continue;
      if (results) note_acks(results.value());
      to_ack_.clear();
      if (!results) co_return results.error().with_context(cat("ack in ", from_));
      co_return ok();
    }
  }

  // Nacks the messages of the current partition that stay in it. A lease that cannot be nacked
  // expires.
  Task<void> release() {
    if (!copied_.empty()) {
      problem(cat(counted(copied_.size(), "message"), " could not be acked after being copied; ",
                  "another redrive of ", from_, " would send duplicates"));
    }
    copied_.clear();
    while (!held_.empty()) {
      std::vector<std::string> handles;
      while (!held_.empty() && handles.size() < client::kAckHandlesMax) {
        handles.push_back(std::move(held_.extract(held_.begin()).mapped()));
      }
      (void)co_await s_.client.settle(from_, client::AckMode::nack, std::move(handles));
    }
  }

  // Reports the partitions that still hold a message from before the start. An older server does
  // not report its committed offsets.
  Task<void> check_for_leftovers(const client::TopicInfo& start) {
    const auto now = co_await s_.client.topic(from_);
    if (!now) co_return problem(cat("cannot check what is left: ", now.error().text()));
    for (const client::PartitionStats& p : now.value().stats) {
      const auto before = std::ranges::find(start.stats, p.index, &client::PartitionStats::index);
      if (before == start.stats.end()) continue;
      if (!p.available()) problem(unavailable_text(from_, p));
      if (!p.available() || !p.committed_offset || first_unacked(p) >= before->high_watermark) {
        continue;
      }
      problem(cat("partition ", p.index, " of ", from_, " still has messages from offset ",
                  first_unacked(p),
                  " on, which are leased, delayed or refused; run the command "
                  "again later"));
    }
  }

  void show_progress() {
    const Nanos now = s_.env.clock.mono();
    if (now - progress_at_ < kProgressEvery) return;
    progress_at_ = now;
    s_.terminal.err(cat(counted(moved_, "message"), " so far\n"));
  }

  std::string summary() const {
    std::string text = cat("moved ", counted(moved_, "message"), " from ", from_, " to ", to_);
    if (refused_ > 0) {
      text += cat("; ", counted(refused_, "was refused and stays", "were refused and stay"), " in ",
                  from_);
    }
    if (duplicates_possible_) text += "; a response was lost, so there may be duplicates";
    return text + "\n";
  }

  Session& s_;
  const std::string from_, to_;
  std::map<Offset, std::string> held_;  // handles of the partition's leased, uncopied messages
  std::set<Offset> copied_;             // the partition's messages that are copied but not acked
  std::vector<std::pair<Offset, std::string>> to_ack_;  // those of them with an ack to send
  std::uint64_t moved_ = 0;
  std::uint64_t refused_ = 0;
  bool incomplete_ = false;
  bool duplicates_possible_ = false;
  Nanos progress_at_ = s_.env.clock.mono();
};

Task<Result<int>> redrive(Session& s) {
  const std::string to = s.args.text("to");
  if (to.empty()) co_return Error(Errc::invalid_argument, "--to is required");
  if (to == s.args.operand(0)) {
    co_return Error(Errc::invalid_argument, "--to must name another topic");
  }
  // The current batch is completed, so that an interruption causes no duplicates.
  defer_interrupts(1);
  Redrive command(s);
  co_return co_await command.run();
}

int topic_redrive(const Arguments& a, Terminal& t) { return run_session(a, t, redrive); }

}  // namespace

CommandSpec topic_redrive_command() {
  using enum FlagKind;
  return {.name = "redrive",
          .operands = "DLQ",
          .operands_min = 1,
          .operands_max = 1,
          .summary = "Move the messages of a dead-letter topic to another topic",
          .details =
              "Moves the unacked messages that the topic DLQ holds when the command starts, with "
              "their keys and bytes. Each message is acked only after the target has accepted it, "
              "so a failure can duplicate a message but cannot lose it.\n\n"
              "  narad topic redrive orders-dlq --to orders\n\n"
              "A message that the target refuses, for example because of its schema, is appended "
              "to DLQ again so that it does not hold up the others. If you may not produce to DLQ, "
              "it stays at its offset.\n\n"
              "The exit status is 0 if all messages were moved, and 1 otherwise.",
          .flags = {{"to", 0, text, "", "TOPIC", "topic that receives the messages (required)"}},
          .connects = true,
          .run = topic_redrive};
}

}  // namespace narad::cli
