// The part of Broker that stores the messages of a topic with a deduplication window. They bypass
// the ingress WAL, because two WALs have no common order, and are never rerouted. Repeating a
// commit is safe, since the owner recognises the ids.
#include <map>

#include "internal/messages/broker/broker.h"
#include "pkg/async/concurrent_tasks.h"
#include "pkg/env/blocking.h"
#include "pkg/reasons/reasons.h"

namespace narad::broker {
namespace {

// Long enough for a failover, or for the freeze of a move.
constexpr Nanos kSendPatience = std::chrono::seconds(5);
constexpr Nanos kMeasurePatience = std::chrono::seconds(1);
constexpr Nanos kMeasureAgainAfter = std::chrono::milliseconds(100);
constexpr std::size_t kPartRecordsMax = 4096;
constexpr std::size_t kPartBytesMax = 4U << 20U;

bool is_final(const Error& error) {
  return error.has(reasons::kDeduplicationFull) || error.code() == Errc::invalid_argument ||
         error.code() == Errc::too_large;
}

struct SpaceMeasurement {
  explicit SpaceMeasurement(Env& env) : ended(env) {}
  std::optional<DiskSpace> space;
  Event ended;
};

Task<void> measure_space(Env& env, std::string directory, std::shared_ptr<SpaceMeasurement> out) {
  auto job = [&fs = env.fs, directory = std::move(directory)] { return fs.space(directory); };
  const Result<DiskSpace> space = co_await blocking(env, "send: disk space", std::move(job));
  if (space) out->space = space.value();
  out->ended.notify_all();
}

}  // namespace

Task<Result<std::vector<Placement>>> Broker::send(std::vector<MessagePtr> messages) {
  NARAD_CO_TRY(const Drain::Admitted admitted, admit());
  std::uint64_t bytes = 0;
  for (const MessagePtr& message : messages) bytes += message->bytes();
  if (!messages.empty() && !space_.admit(bytes, env_.clock.mono())) {
    NARAD_CO_TRY(co_await find_room(messages.front()->topic, bytes));
  }
  std::map<PartitionId, std::vector<std::size_t>> by_partition;
  for (std::size_t i = 0; i < messages.size(); ++i)
    by_partition[messages[i]->partition].push_back(i);
  std::vector<Placement> places(messages.size());
  if (by_partition.size() == 1) {
    NARAD_CO_TRY(co_await send_to_partition(messages, by_partition.begin()->second, places));
    co_return places;
  }
  ConcurrentTasks sends(env_);
  std::vector<ConcurrentTasks::Slot<Result<void>>> results;
  results.reserve(by_partition.size());
  for (const auto& [partition, indices] : by_partition)
    results.push_back(sends.add(send_to_partition(messages, indices, places)));
  co_await sends.run();
  for (const auto& result : results) {
    NARAD_CO_TRY(result->value());
  }
  co_return places;
}

Task<Result<void>> Broker::find_room(std::string topic, std::uint64_t bytes) {
  const std::string directory = partitions_.data().ingress_path();
  for (const Deadline until = Deadline::after(env_, kSendPatience);;) {
    // A job cannot be cancelled, and a stalled disk must not hold the request.
    const auto measured = std::make_shared<SpaceMeasurement>(env_);
    tasks_.spawn("measure disk space", measure_space(env_, directory, measured));
    if (!measured->space) (void)co_await measured->ended.wait_for(kMeasurePatience);
    // The messages may not need this disk, and other checks notice if it fails.
    if (!measured->space) co_return ok();
    const DiskRoom disk{measured->space->total, measured->space->available};
    if (space_.admit(bytes, env_.clock.mono(), disk)) co_return ok();
    const Error refusal = disk.refusal(directory);
    if (!make_room_ || until.passed(env_)) co_return refusal;
    auto making = make_room_(topic, refusal);
    const auto made = co_await with_timeout(env_, until.left(env_), std::move(making));
    if (!made) co_return refusal;
    NARAD_CO_TRY(*made);
    co_await sleep_for(env_, kMeasureAgainAfter);
  }
}

// The parts go one after another, which keeps their order.
Task<Result<void>> Broker::send_to_partition(const std::vector<MessagePtr>& messages,
                                             std::span<const std::size_t> indices,
                                             std::vector<Placement>& places) {
  while (!indices.empty()) {
    const Message& first = *messages[indices.front()];
    CommitBatch part;
    part.incarnation = first.incarnation;
    std::size_t count = 0;
    for (std::size_t bytes = 0;
         count < std::min(indices.size(), kPartRecordsMax) && bytes < kPartBytesMax; ++count) {
      bytes += messages[indices[count]]->bytes();
      part.records.push_back({Sequence(count + 1), messages[indices[count]]});
    }
    TopicPartition to{first.topic, first.partition};
    NARAD_CO_TRY(const CommitOutcome outcome,
                 co_await commit_patiently(std::move(to), std::move(part)));
    if (outcome.places.size() != count)
      co_return Error(Errc::internal, "the owner did not say where it has stored the messages");
    for (std::size_t n = 0; n < count; ++n) places[indices[n]] = outcome.places[n];
    indices = indices.subspan(count);
  }
  co_return ok();
}

Task<Result<CommitOutcome>> Broker::commit_patiently(TopicPartition partition, CommitBatch batch) {
  std::string why = cat("its owner has not confirmed them within ", format_duration(kSendPatience));
  for (const Deadline deadline = Deadline::after(env_, kSendPatience);;) {
    NARAD_CO_TRY(row(partition.topic, batch.incarnation));
    batch.assignment_index = route(partition, batch.incarnation).assignment_index;
    auto attempt = commit(partition, batch);
    auto outcome = co_await with_timeout(env_, deadline.left(env_), std::move(attempt));
    if (outcome && (*outcome || is_final(outcome->error()))) co_return std::move(*outcome);
    if (outcome) why = outcome->error().text();
    if (!co_await wait_to_retry(deadline) || deadline.passed(env_)) break;
  }
  co_return Error(Errc::unknown_outcome, cat("messages for partition ", to_string(partition),
                                             " may or may not be stored (", why,
                                             "): repeat the request with the same ids"));
}

}  // namespace narad::broker
