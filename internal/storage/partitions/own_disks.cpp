#include "internal/storage/partitions/own_disks.h"

#include <utility>

#include "internal/cluster/metastore/rules/disk_owner.h"
#include "pkg/base/text.h"

namespace narad::storage {

Task<std::vector<datadir::Disk>> take_back_disks(Env& env, datadir::DataDir& data,
                                                 metastore::ViewPtr view) {
  std::vector<datadir::Disk> taken;
  if (view->cluster_id != to_hex16(data.identity().cluster_id)) co_return taken;
  const std::vector<datadir::Disk> unlisted = data.unlisted_disks();
  for (const datadir::Disk& disk : unlisted) {
    // The sweeps would treat the partitions on another node's disk as stale copies.
    if (!metastore::is_disk_of(*view, data.identity().node_id, disk.id)) continue;
    auto job = [&fs = env.fs, root = data.root(), identity = data.identity(), disk,
                holder = env.process.describe()] {
      return datadir::DataDir::take_back(fs, root, identity, disk, holder);
    };
    auto outcome = co_await blocking(env, "take back a disk", std::move(job));
    if (!outcome) {
      // Operator: `node.json` [does not list](operate/disks.md) the disk, and
      // it cannot be locked or recorded. Its partitions are intact: do not reset them. Check it and
      // the disk of `storage.data_dir`, and restart.
      NARAD_LOG_ERROR(env.log, "cannot take back a disk of this node; the next start tries again",
                      {"path", disk.path}, {"error", outcome.error()});
    } else if (outcome.value()) {
      data.use(std::move(*outcome.value()));
      taken.push_back(*data.disk(disk.id));
      NARAD_LOG_INFO(env.log, "disk taken back: the metadata shows that it belongs to this node",
                     {"path", disk.path}, {"disk", disk.id});
    }
  }
  co_return taken;
}

}  // namespace narad::storage
