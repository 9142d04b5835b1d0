// Tests that the Raft log of each stored release replays to the state that has been recorded for
// it.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <string>
#include <vector>

#include "cmd/narad/e2e/stores_for_test.h"
#include "internal/cluster/metastore/rules/apply.h"
#include "internal/cluster/metastore/storage/storage.h"
#include "pkg/base/text.h"
#include "pkg/env/real/real_fs.h"

namespace narad::e2e {
namespace {

std::vector<std::string> stored_releases() {
  constexpr std::string_view kBefore = "store-", kAfter = ".tar.xz";
  std::vector<std::string> names;
  for (const auto& file : std::filesystem::directory_iterator("testdata/compat")) {
    const std::string name = file.path().filename();
    if (name.starts_with(kBefore))
      names.push_back(name.substr(kBefore.size(), name.size() - kBefore.size() - kAfter.size()));
  }
  return names;
}

void expect_recorded_replay(const std::string& name) {
  const TempDir dir;
  ASSERT_NO_FATAL_FAILURE(unpack_store(name, dir));
  RealFs fs;
  auto opened = metastore::open_storage(fs, dir / "n3/metastore", {"n3", raft::ReplicaId(1)});
  ASSERT_TRUE(opened) << opened.error().text();
  metastore::Storage& stored = opened.value();
  ASSERT_EQ(stored.start.log_base, RaftIndex(0));
  metastore::State state;
  for (const raft::Entry& entry : stored.start.entries) {
    if (entry.index > stored.state.applied) break;
    if (entry.kind == raft::EntryKind::command)
      (void)metastore::apply(state, entry.index,
                             metastore::decode_command(as_chars(*entry.payload)));
    state.applied = entry.index;
  }
  EXPECT_THAT(
      read_text("testdata/compat/replayed-states.txt"),
      ::testing::HasSubstr(cat(name, " ", state.applied, " ", to_hex16(digest(state)), "\n")));
  EXPECT_TRUE(metastore::close_storage(stored));
}

TEST(ReplayedState, LogOfEachStoredRelease_LeadsToTheRecordedState) {
  const std::vector<std::string> names = stored_releases();
  ASSERT_GE(names.size(), 15U);
  for (const std::string& name : names) {
    SCOPED_TRACE(name);
    expect_recorded_replay(name);
  }
}

}  // namespace
}  // namespace narad::e2e
