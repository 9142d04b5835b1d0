#include "internal/offline/fsck/tiered_for_test.h"

#include "internal/core/model/feature_level.h"
#include "internal/storage/tiering/format/chain.h"
#include "internal/storage/tiering/format/list_file.h"
#include "internal/storage/tiering/format/object_index.h"
#include "pkg/seglog/retention.h"

namespace narad::fsck::testing {

TieredNode::TieredNode() {
  upload(Offset(0), Offset(25));
  upload(Offset(25), Offset(50));
  record(2);
  write_list(2);
}

void TieredNode::upload(Offset base, Offset end) {
  std::string bytes = to_text(fs->seen_bytes(segment_path(base.value())).value());
  tiering::RemoteSegment segment{
      base, end, UnixMillis(kCommittedAt), UnixMillis(kCommittedAt), kLog, bytes.size()};
  bytes +=
      tiering::encode_index(tiering::index_segment(as_bytes(bytes), segment, 400).value().index);
  segment.index_bytes = bytes.size() - segment.segment_bytes;
  segment.previous = segments.empty() ? 0 : tiering::id_of(segments.back());
  segment.sha256 = objstore::sha256(as_bytes(bytes));
  segments.push_back(segment);
  objects.push_back(std::move(bytes));
}

void TieredNode::record(std::size_t count, const History& more) {
  History history = sound_history();
  std::get<metastore::CreateTopic>(history[2]).retention_ms = kRetentionMs;
  history.insert(history.end(), more.begin(), more.end());
  // The state is set directly, because the commands need a feature level that members agree on.
  metastore::State state = state_after(history, history.size());
  state.feature_level = kSupportedFeatureLevel;
  state.store_id = kStoreId;
  remote = {.version = RaftIndex(history.size())};
  for (std::size_t n = 0; n < count; ++n) remote = tiering::with_segment(remote, segments[n]);
  if (const metastore::TopicRow* found = state.topics.find("orders")) {
    metastore::TopicRow row = *found;
    row.assignments[0].remote = remote;
    state.topics.put(std::make_shared<const metastore::TopicRow>(std::move(row)));
  }
  write_metastore(*fs, "n1", history, state, history.size());
}

void TieredNode::write_list(std::size_t count) {
  std::vector<tiering::RemoteSegment> listed = segments;
  listed.resize(count);
  put(*fs, join_path(kPartition, tiering::kListName), tiering::encode_list(listed));
}

void TieredNode::remove_below(Offset end) {
  const seglog::RetentionRule rule{.records_start = true, .obsolete_below = end};
  ASSERT_EQ(seglog::retain_cold(*fs, kPartition, rule).value().oldest, end);
}

std::string TieredNode::segment_path(std::uint64_t base, const std::string& directory) {
  return join_path(directory, seglog::segment_name(Offset(base)));
}

void TieredNode::copy_partition_to(const std::string& directory) {
  must(make_directories(*fs, directory));
  const std::vector<std::string> names = fs->list(kPartition).value();
  for (const std::string& name : names) {
    const Bytes bytes = fs->seen_bytes(join_path(kPartition, name)).value();
    must(replace_file(*fs, join_path(directory, name), bytes));
  }
}

Report TieredNode::check(const std::string& path) {
  Report report;
  check_path(*fs, path, report, {.payloads = true, .now = UnixMillis(kCommittedAt)});
  return report;
}

}  // namespace narad::fsck::testing
