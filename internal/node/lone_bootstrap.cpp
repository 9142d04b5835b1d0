#include "internal/node/lone_bootstrap.h"

#include "internal/operations/admin/disks.h"
#include "internal/placement/balancer/single_node.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"

namespace narad::node {

Task<Result<void>> bootstrap_alone(Env& env, const Config& config, NodeRelease release,
                                   datadir::DataDir& data, metastore::Metastore& metastore) {
  const std::string stored = metastore.view()->cluster_id;
  if (data.identity().cluster_id == 0) {
    std::uint64_t id = parse_hex16(stored).value_or(0);
    while (id == 0) id = env.random.next();
    auto adopt = [&fs = env.fs, root = data.root(), identity = data.identity(), id] {
      return datadir::DataDir::adopt_cluster(fs, root, identity, datadir::Adoption{id, false, {}});
    };
    NARAD_CO_TRY(auto identity, co_await blocking(env, "adopt cluster", std::move(adopt)));
    data.set_identity(std::move(identity));
  }
  const std::string cluster_id = to_hex16(data.identity().cluster_id);
  if (!stored.empty() && stored != cluster_id) {
    co_return Error(
        Errc::conflict,
        cat("metastore of ", data.root(), " belongs to cluster ", stored, ", node.json to ",
            cluster_id, ": the directory mixes files of two nodes. Run `narad fsck --repair ",
            shell_path(data.root()), "`, or restore both from the same backup."));
  }
  placement::LoneMember self;
  if (stored.empty()) self.new_cluster_id = cluster_id;
  self.id = data.identity().node_id;
  self.release = std::move(release);
  self.http_addr = config.http.addr;
  self.cluster_addr = config.cluster.addr;
  for (const datadir::Disk& disk : data.disks()) {
    if (disk.missing.empty()) self.disks.push_back(disk.id);
  }
  self.disk_paths = admin::disk_paths(data);
  co_return co_await placement::register_alone(env, metastore, std::move(self));
}

}  // namespace narad::node
