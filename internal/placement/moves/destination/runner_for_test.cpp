#include "internal/placement/moves/destination/runner_for_test.h"

namespace narad::moves::testing {

Task<Result<std::string>> FilePlace::prepare(TopicPartition p, Incarnation i, std::string) {
  const metastore::ViewPtr view = metastore_.view();
  const metastore::TopicRow* row = view->topics.find(p.topic);
  if (row == nullptr || row->topic.incarnation != i)
    co_return Error(Errc::conflict, "another incarnation");
  auto make = [&fs = env_.fs, path = cat("/data/topics/", p.topic)]() -> Result<std::string> {
    NARAD_TRY(make_directories(fs, path));
    return std::string();
  };
  co_return co_await blocking(env_, "prepare", std::move(make));
}

Task<Result<std::string>> FilePlace::install(TopicPartition p, Incarnation, std::string disk,
                                             std::string staged) {
  auto put = [&fs = env_.fs, path = partition_directory(disk, p), staged]() -> Result<std::string> {
    NARAD_TRY(bool there, exists(fs, path));
    if (there) return Error(Errc::conflict, cat(path, " is taken"));
    NARAD_TRY(fs.rename(staged, path));
    NARAD_TRY(sync_install(fs, path, staged));
    return std::string();
  };
  co_return co_await blocking(env_, "install", std::move(put));
}

Task<Result<void>> FilePlace::uninstall(TopicPartition p, Incarnation, std::string disk,
                                        std::string staged, RaftIndex move) {
  ++uninstalled;
  auto take = [&fs = env_.fs, path = partition_directory(disk, p), staged, move]() -> Result<void> {
    NARAD_TRY(auto marker, read_marker(fs, path));
    if (!marker || marker->move_id != move) return Error(Errc::conflict, "not that install");
    NARAD_TRY(fs.rename(path, staged));
    return sync_install(fs, path, staged);
  };
  co_return co_await blocking(env_, "take off", std::move(take));
}

}  // namespace narad::moves::testing
