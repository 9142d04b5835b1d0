#include "cmd/narad/loadgen/generator.h"

#include <algorithm>
#include <utility>

#include "pkg/async/task_group.h"
#include "pkg/base/text.h"

namespace narad::loadgen {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr Nanos kPoll = seconds(2);
constexpr Nanos kProgressPeriod = milliseconds(500);
// How long --verify waits for a missing message. This exceeds the default visibility timeout.
constexpr Nanos kVerifyTimeout = seconds(45);
constexpr int kEmptyPollsMax = 2;  // consecutive empty polls that end a worker without --verify

}  // namespace

Generator::Generator(Env& env, Client& client, Settings settings, ProgressListener* progress)
    : env_(env),
      client_(client),
      progress_(progress),
      settings_(std::move(settings)),
      ledger_(env_.random.next(), settings_.size),
      done_(env_) {
  payload_ =
      cat("{\"bench\":\"", std::string(std::max<std::size_t>(settings_.size, 13) - 12, 'x'), "\"}");
}

Task<Result<bool>> Generator::topic_has_messages() {
  auto there = co_await client_.consume(settings_.topic, {});
  if (!there) co_return there.error();
  if (there.value().empty()) co_return false;
  (void)co_await client_.release(settings_.topic, there.value()[0].receipt_handle);
  co_return true;
}

Task<void> Generator::run() {
  co_await produce();
  if (settings_.consume) co_await consume();
  co_await release_foreign();
}

Task<void> Generator::produce() {
  started_ = env_.clock.mono();
  co_await run_workers("producing", &Generator::produce_worker, produced_);
}

Task<void> Generator::consume() {
  last_delivery_ = env_.clock.mono();
  co_await run_workers("consuming", &Generator::consume_worker, consumed_);
  // Measure only up to the last message, so that the final empty polls do not lower the rate.
  consumed_.took = std::max(last_delivery_ - phase_start_, Nanos(1));
}

// Releases the messages of other producers. Errors are ignored: an expired lease has ended already.
Task<void> Generator::release_foreign() {
  for (std::string& handle : foreign_)
    (void)co_await client_.release(settings_.topic, std::move(handle));
}

Task<void> Generator::run_workers(const char* name, Task<void> (Generator::*worker)(),
                                  Phase& phase) {
  phase_start_ = env_.clock.mono();
  running_ = settings_.workers;
  TaskGroup group(env_);
  for (std::size_t i = 0; i < settings_.workers; ++i) group.spawn(name, run_worker(worker));
  while (running_ > 0) {
    co_await done_.wait_for(kProgressPeriod);
    if (progress_ != nullptr) progress_->update(name, phase, env_.clock.mono() - phase_start_);
  }
  if (progress_ != nullptr) progress_->end_phase();
  phase.took = env_.clock.mono() - phase_start_;
  co_await group.stop();
}

Task<void> Generator::run_worker(Task<void> (Generator::*worker)()) {
  co_await (this->*worker)();
  if (--running_ == 0) done_.notify_all();
}

// Returns the next batch to send, or nullopt once the run is over. In the open loop, every batch
// scheduled before the end is sent, however late; otherwise the slowest requests would go
// unmeasured.
std::optional<Generator::Share> Generator::next_share() {
  if (next_ >= settings_.count) return std::nullopt;
  Share share;
  share.first = next_;
  share.count = std::min(settings_.batch, settings_.count - next_);
  share.due = env_.clock.mono();
  if (settings_.rate > 0) {
    double offset_ns = 1e9 * static_cast<double>(next_) / settings_.rate;
    share.due = started_ + Nanos(static_cast<std::int64_t>(offset_ns));
  }
  if (settings_.duration > Nanos(0) && share.due - started_ >= settings_.duration) {
    return std::nullopt;
  }
  next_ += share.count;
  return share;
}

std::string Generator::payload(std::uint64_t index) const {
  return settings_.verify ? ledger_.payload(index) : payload_;
}

Task<Result<void>> Generator::send(Share share) {
  const auto key_of = [keys = settings_.keys](std::uint64_t number) {
    return keys == 0 ? std::string() : cat('k', number % keys);
  };
  if (settings_.batch == 1) {
    client::ProduceOptions options{key_of(share.first)};
    co_return co_await client_.produce(settings_.topic, payload(share.first), std::move(options));
  }
  std::vector<client::BatchRecord> records(share.count);
  for (std::uint64_t i = 0; i < share.count; ++i)
    records[i] = {key_of(share.first + i), payload(share.first + i)};
  auto sent = co_await client_.produce_batch(settings_.topic, std::move(records));
  if (!sent) co_return sent.error();
  co_return ok();
}

Task<void> Generator::produce_worker() {
  while (auto share = next_share()) {
    Nanos now = env_.clock.mono();
    if (share->due > now) co_await sleep_for(env_, share->due - now);
    // In the open loop a request counts from when it was due, however late it could be sent.
    auto sent = co_await send(*share);
    if (sent) {
      produced_.latency.record(env_.clock.mono() - share->due);
      produced_.ok += share->count;
    } else {
      produced_.failed += share->count;
      produced_.note(sent.error());
    }
    for (std::uint64_t i = 0; settings_.verify && i < share->count; ++i) {
      ledger_.sent(share->first + i, sent ? Sent::accepted : Sent::unknown);
    }
  }
}

// Records deliveries in the ledger, and removes other producers' messages from the list. Those
// are released at the end, because an ack would take them away from their intended consumers.
void Generator::keep_ours(std::vector<client::Received>& messages) {
  std::erase_if(messages, [this](client::Received& m) {
    bool foreign = !ledger_.record_delivery(m.payload);
    if (foreign) foreign_.push_back(std::move(m.receipt_handle));
    return foreign;
  });
}

// Returns whether a consuming worker should stop after `empty` consecutive polls without a
// message from this run.
bool Generator::enough(int empty) const {
  if (!settings_.verify) return empty >= kEmptyPollsMax;
  if (ledger_.complete()) return empty >= 1;
  return env_.clock.mono() - last_delivery_ > kVerifyTimeout;
}

// Acks with a request of its own.
Task<void> Generator::settle(std::vector<std::string> handles) {
  const std::size_t count = handles.size();
  std::uint64_t acked = 0;
  if (count == 1) {
    auto done = co_await client_.ack(settings_.topic, handles[0]);
    if (done) ++acked;
    if (!done) consumed_.note(done.error());
  } else {
    auto results =
        co_await client_.settle(settings_.topic, client::AckMode::ack, std::move(handles));
    if (!results) consumed_.note(results.error());
    for (std::size_t i = 0; results && i < results.value().size(); ++i) {
      if (results.value()[i].status == 204) ++acked;
    }
  }
  consumed_.ok += acked;
  consumed_.failed += count - acked;
  last_delivery_ = env_.clock.mono();
}

Task<void> Generator::consume_worker() {
  client::ConsumeOptions options;
  options.max = static_cast<std::uint32_t>(settings_.batch);
  std::vector<std::string> unacked;
  for (int empty = 0; !enough(empty);) {
    Nanos begin = env_.clock.mono();
    // A request with acks does not wait, so that the measured time ends with the last ack.
    const bool polls = unacked.empty();
    options.wait = polls ? kPoll : Nanos(0);
    client::Consumed got =
        co_await client_.ack_and_consume(settings_.topic, std::exchange(unacked, {}), options);
    const Nanos came = env_.clock.mono();
    std::vector<std::string> failed = got.failed_acks();
    consumed_.ok += got.acks.size() - failed.size();
    if (!polls) last_delivery_ = came;
    if (!failed.empty()) co_await settle(std::move(failed));
    auto& messages = got.messages;
    // The server may limit the consumes that one user has in flight. This worker then waits for
    // the others.
    if (!messages && messages.error().code() == Errc::busy &&
        begin - std::max(last_delivery_, phase_start_) < kVerifyTimeout) {
      co_await sleep_for(env_, std::chrono::milliseconds(10));
      continue;
    }
    if (!messages) {
      consumed_.note(messages.error());
      ++empty;
      co_await sleep_for(env_, seconds(1));
      continue;
    }
    std::vector<client::Received> ours = std::move(messages).value();
    if (settings_.verify) keep_ours(ours);
    // A poll with only other producers' messages counts as empty, so the run ends however many
    // arrive.
    if (ours.empty()) {
      if (polls) ++empty;
      continue;
    }
    empty = 0;
    last_delivery_ = std::max(last_delivery_, came);
    consumed_.latency.record(came - begin);
    for (client::Received& m : ours) unacked.push_back(std::move(m.receipt_handle));
  }
  if (!unacked.empty()) co_await settle(std::move(unacked));
}

}  // namespace narad::loadgen
