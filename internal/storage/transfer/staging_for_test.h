#pragma once
// Test fixture that drives a Staging by hand, with a real log as the source. Synchronous.
#include <gtest/gtest.h>

#include "internal/storage/transfer/source_for_test.h"

namespace narad::transfer::testing {

inline constexpr const char* kMoves = "/d/.moves";

inline StagingOwner owner(RaftIndex move = RaftIndex(40)) {
  return {kPartition, kIncarnation, move, "s"};
}
inline std::string staged_path() { return join_path(kMoves, staging_name(kPartition)); }

// What is missing, as a Copier fetches it.
inline std::vector<SegmentRange> pieces(const Staging& staging, std::uint64_t bytes_max) {
  std::vector<SegmentRange> out;
  for (const SegmentRange& r : staging.missing()) {
    for (std::uint64_t done = 0; done < r.bytes; done += bytes_max) {
      out.push_back({r.base, r.from + done, std::min(bytes_max, r.bytes - done)});
    }
  }
  return out;
}

class StagingTest : public ::testing::Test {
 protected:
  StagingTest() {
    NARAD_ASSERT(make_directories(disk, kMoves).has_value());
    NARAD_ASSERT(disk.sync_dir("/").has_value());
  }
  // What a start finds.
  void reopen() {
    staging.reset();
    auto opened = Staging::open(disk, staged_path(), owner());
    ASSERT_TRUE(opened) << opened.error().text();
    staging = std::move(opened.value());
    while (true) {
      auto more = staging->read_back_one();
      ASSERT_TRUE(more) << more.error().text();
      if (!more.value()) break;
    }
  }
  Result<void> list() { return staging->accept(source.listing(), kNow); }
  // One pass; answers what it copied.
  Result<std::uint64_t> pass(std::uint64_t range = 1000) {
    NARAD_TRY(list());
    std::uint64_t copied = 0;
    for (const SegmentRange& r : pieces(*staging, range)) {
      NARAD_TRY(std::string bytes, source.chunk(r.base, r.from, r.bytes));
      NARAD_TRY(staging->append(r, bytes));
      copied += bytes.size();
      const bool last =
          pieces(*staging, range).empty() || pieces(*staging, range)[0].base != r.base;
      if (last) {
        NARAD_TRY(digest(r.base));
        NARAD_TRY(sync_sealed(disk, *staging, r.base));
      }
    }
    NARAD_TRY(staging->sync());
    return copied;
  }
  // As a Copier does it, beside its jobs.
  static Result<void> sync_sealed(FileSystem& fs, Staging& s, Offset base) {
    if (!s.whole(base)) return ok();
    auto file = fs.open(s.path(base), OpenMode::read_write);
    return s.after_sync(base, true, file ? file.value()->sync() : Result<void>(file.error()));
  }
  Result<void> digest(Offset base) {
    for (const SegmentRange& r : staging->compare(base, source.digests(base))) {
      NARAD_TRY(std::string bytes, source.chunk(r.base, r.from, r.bytes));
      NARAD_TRY(staging->replace(r, bytes));
    }
    return ok();
  }
  Result<void> drain() {
    while (true) {
      NARAD_TRY(std::uint64_t copied, pass());
      if (copied == 0) break;
    }
    for (const Offset base : staging->undigested(true)) {
      NARAD_TRY(digest(base));
    }
    return ok();
  }
  std::string problem(bool digests = true) {
    auto verdict = staging->verify(digests);
    return verdict ? verdict.value().problem : verdict.error().text();
  }
  std::string file(Offset base) const {
    return join_path(staged_path(), seglog::segment_name(base));
  }
  std::string source_file(Offset base) const {
    return join_path(SourceLog::kDir, seglog::segment_name(base));
  }

  SourceLog source;
  sim::SimFs disk{2};
  std::unique_ptr<Staging> staging;
};

}  // namespace narad::transfer::testing
