#include "internal/operations/rollback_watch/missing_wal.h"

#include <utility>

#include "internal/messages/ingress/ingress.h"

namespace narad::rollback_watch {

Task<bool> report_missing_wal(Env& env, const metastore::Proposer& metastore, std::string node_id,
                              std::string directory) {
  bool used = false;
  metastore.view()->topics.for_each([&](const auto& row) {
    for (const Assignment& a : row->assignments) {
      used = used || (a.used && a.owner_node == node_id);
    }
  });
  if (!used) co_return false;
  auto job = [&fs = env.fs, directory]() { return ingress::has_wal(fs, directory); };
  auto there = co_await blocking(env, "look for the ingress WAL", std::move(job));
  // A read error is reported when the WAL is opened.
  const bool lost = there && !there.value();
  if (lost) {
    // Operator: If the wrong disk is mounted, stop the node and mount the right one.
    NARAD_LOG_ERROR(
        env.log,
        "the ingress WAL is missing although partitions hold data: messages that were accepted but "
        "not yet dispatched are lost; check that the right disk is mounted",
        {"directory", directory});
  }
  co_return lost;
}

}  // namespace narad::rollback_watch
