#include "internal/replication/scrub/consumer_check.h"

#include <algorithm>

#include "internal/replication/replicas/consumer_copy.h"
#include "internal/storage/delivery/journal/lease_file.h"
#include "internal/storage/fanout_cursors/cursor_rules.h"
#include "pkg/base/text.h"
#include "pkg/env/blocking.h"

namespace narad::scrub {
namespace {

// Files that are replaced while they are read can look damaged, but not every time.
constexpr int kConsumerReads = 3;

ConsumerCheck check_consumer_files(FileSystem& fs, const std::string& directory,
                                   Incarnation incarnation, const std::vector<ChildLink>& links,
                                   delivery::LeaseVersion confirmed) {
  for (int read = 0; read < kConsumerReads; ++read) {
    auto stored = replication::read_consumers(fs, directory, incarnation, UnixMillis(0));
    if (!stored && stored.error().code() == Errc::not_found) return {};
    if (!stored || stored.value().damaged) continue;
    const auto leases = delivery::read_leases(fs, directory, incarnation.value());
    if (!leases || leases.value().is_suspect(confirmed)) continue;
    replication::ConsumerCopy& copy = stored.value().copy;
    copy.history = {};
    // A follower keeps the cursors of children that were detached.
    std::erase_if(copy.cursors, [&](const fanout::FanoutCursor& cursor) {
      return std::ranges::count(links, ChildLink{cursor.child, to_hex16(cursor.epoch)}) == 0;
    });
    return {false, replication::digest_of_copy(encode_consumer_copy(copy, incarnation))};
  }
  return {.damaged = true};
}

}  // namespace

Task<ConsumerCheck> check_consumers(Env& env, metastore::ViewPtr state, TopicPartition id,
                                    Incarnation incarnation, std::string directory,
                                    delivery::LeaseVersion confirmed) {
  auto job = [&fs = env.fs, directory = std::move(directory), incarnation, confirmed,
              links = fanout::links_of(*state, id.topic)] {
    return check_consumer_files(fs, directory, incarnation, links, confirmed);
  };
  state.reset();
  co_return co_await blocking(env, "check consumer state", std::move(job));
}

}  // namespace narad::scrub
