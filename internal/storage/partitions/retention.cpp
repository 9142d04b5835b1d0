#include "internal/storage/partitions/retention.h"

#include <algorithm>
#include <utility>

#include "internal/storage/datadir/disk_space.h"
#include "pkg/async/timeout.h"

namespace narad::storage {
namespace {

// Returns the longest retention of any topic.
Nanos longest_retention(const metastore::State& view) {
  constexpr auto kMax =
      std::chrono::duration_cast<std::chrono::milliseconds>(TrustedClock::kKeptMax);
  std::int64_t longest = 0;
  view.topics.for_each([&](const metastore::TopicRowPtr& row) {
    const std::int64_t kept = row->topic.retention_ms;
    longest = std::max(longest, kept > 0 ? std::min(kept, kMax.count()) : kMax.count());
  });
  return std::chrono::milliseconds(longest);
}

// Returns true if more than a tenth of every disk is free.
Task<bool> disks_have_space(Env& env, const datadir::DataDir& data) {
  auto check = [&fs = env.fs, disks = data.disks()]() -> Result<bool> {
    return std::ranges::all_of(datadir::free_space(fs, disks), [](const datadir::FreeDisk& disk) {
      return disk.space.available > disk.space.total / 10;
    });
  };
  const auto enough = co_await blocking(env, "disk space", std::move(check));
  co_return enough.has_value() && enough.value();
}

}  // namespace

Task<void> retention_loop(Env& env, const datadir::DataDir& data, Partitions& partitions,
                          metastore::Proposer& metastore, ClockWatch& clock,
                          RetentionOptions options) {
  Nanos closed_due{0};
  for (;;) {
    co_await sleep_for(env, options.interval);
    if (options.metadata_is_stale() && co_await disks_have_space(env, data)) {
      NARAD_LOG_INFO(env.log, "retention waits until this node has caught up with the metadata");
      continue;
    }
    if (clock.misdated().by != Nanos(0)) clock.forget(longest_retention(*metastore.view()));
    const UnixMillis now = env.clock.wall_millis();
    const bool trusted = clock.trusted();
    const bool closed_too = options.closed_interval > Nanos(0) && env.clock.mono() >= closed_due;
    // A pass with an untrusted clock deletes nothing, so it does not count.
    if (closed_too && trusted) closed_due = env.clock.mono() + options.closed_interval;
    auto removed = co_await partitions.apply_retention(now, trusted, clock.misdated(), closed_too);
    if (!removed) {
      // Operator: Nothing expired there in this pass. Fix `error`.
      NARAD_LOG_WARN(env.log, "retention failed for at least one partition",
                     {"error", removed.error()});
      continue;
    }
    for (const auto& item : removed.value()) {
      NARAD_LOG_INFO(env.log, "retention deleted segments", {"partition", to_string(item.id)},
                     {"segments", item.outcome.segments}, {"bytes", item.outcome.bytes},
                     {"oldest", item.outcome.oldest}, {"closed", item.closed});
    }
  }
}

Task<void> idle_close_loop(Env& env, Partitions& partitions, Nanos interval,
                           std::function<void(std::size_t closed)> on_pass) {
  for (;;) {
    co_await sleep_for(env, interval);
    on_pass(co_await partitions.close_idle());
  }
}

}  // namespace narad::storage
