#include "internal/storage/partitions/disk_upkeep.h"

namespace narad::storage {
namespace {

constexpr std::uint64_t kChecksPerRefill = 5;

}  // namespace

Task<void> DiskUpkeep::start() {
  co_await check_disks();
  co_await refill_reserve();
}

Task<void> DiskUpkeep::run() {
  for (std::uint64_t round = 1;; ++round) {
    parts_.on_missing(parts_.watch.missing().size());
    co_await sleep_for(env_, StorageWatch::kInterval);
    co_await check_disks();
    co_await parts_.damaged.check_again();
    (void)co_await parts_.partitions.close_idle_to_fit(0);  // connections may have grown
    if (round % kChecksPerRefill == 0) co_await refill_reserve();
  }
}

Task<void> DiskUpkeep::check_disks() {
  co_await parts_.watch.check(parts_.wal_open());
  DiskHealth& health = parts_.partitions.health();
  const auto is_failing = [this] {
    return !parts_.watch.data_dir_lost().empty() || parts_.metastore_failing();
  };
  const bool was_failing = is_failing();
  co_await health.check(was_failing);
  // The probes may have waited for the end of the stall that made the metastore fail.
  if (was_failing && !is_failing()) co_await health.check(false);
  report_faults();
}

void DiskUpkeep::report_faults() {
  const auto before = std::exchange(faults_, parts_.partitions.health().faults());
  if (before != faults_) parts_.on_faults();
}

Task<void> DiskUpkeep::refill_reserve() {
  if (parts_.reserve == nullptr) co_return;
  std::vector<std::string> paths;
  for (const datadir::Disk& disk : parts_.partitions.data().disks()) {
    if (parts_.partitions.why_unusable(disk).empty()) paths.push_back(disk.path);
  }
  auto job = [reserve = parts_.reserve, paths] { return reserve->refill(paths); };
  const datadir::DiskReserve::Level sum = co_await blocking(env_, "disk reserve", std::move(job));
  parts_.on_refilled(sum.held);
  if (!std::exchange(reserve_in_use_, sum.held < sum.wanted) && reserve_in_use_) {
    // Operator: See [A full disk](operate/disks.md#a-full-disk).
    NARAD_LOG_WARN(env_.log, "a disk is full and its reserve is in use: free some space",
                   {"reserve_bytes", sum.held}, {"wanted_bytes", sum.wanted});
  }
}

}  // namespace narad::storage
