#include "internal/storage/partitions/inherited_records.h"

#include "pkg/async/timeout.h"
#include "pkg/seglog/closed_log.h"

namespace narad::storage {
namespace {

constexpr Nanos kInheritedCommitWait = std::chrono::seconds(1);

bool is_all_committed(const OpenPartition& partition) {
  return partition.log->hwm() == partition.log->view()->hwm;
}

}  // namespace

Task<Result<void>> commit_inherited(Env& env, Partitions& partitions, TopicPartition id,
                                    Assignment row) {
  if (const auto open = partitions.find_replica(id)) {
    if (is_all_committed(*open) || open->log->accepts_commits()) co_return ok();
  } else {
    const datadir::Disk* disk = partitions.data().disk(*row.disk_on(row.owner_node));
    if (disk == nullptr || !disk->missing.empty()) co_return Error(Errc::unavailable, "no disk");
    auto job = [&fs = env.fs, directory = datadir::partition_path(*disk, id)] {
      return seglog::view_closed(fs, directory);
    };
    NARAD_CO_TRY(const seglog::ClosedLog log,
                 co_await blocking(env, "view closed log", std::move(job)));
    if (log.clean) co_return ok();
  }
  NARAD_CO_TRY(const Pin pin, co_await partitions.open(id, row.incarnation, OpenFor::read));
  const auto role = pin->role;
  if (!role || is_all_committed(*pin.shared())) co_return ok();
  const auto shared = co_await with_timeout(env, kInheritedCommitWait, role->wait_until_shared());
  co_return shared.value_or(Error(Errc::unavailable, "the partition takes no commits yet"));
}

}  // namespace narad::storage
