#include "internal/storage/tiering/format/object_index.h"

#include <gmock/gmock.h>

#include "pkg/seglog/test_log.h"

namespace narad::tiering {
namespace {

namespace logs = seglog::testing;

class ObjectIndexes : public ::testing::Test {
 protected:
  void SetUp() override {
    const auto fs = logs::new_disk();
    const auto log = logs::open_log(*fs, logs::small());
    records = logs::fill(*log, 2);
    segment = {.end = log->view()->sealed->front().end, .log = logs::kLog};
    bytes = fs->seen_bytes(logs::file_path(Offset(0))).value();
  }

  // Reads the chunks one by one, and returns the payloads, or "lost".
  std::vector<std::string> read(const ObjectIndex& index) const {
    std::vector<std::string> payloads(segment.end.value(), "lost");
    for (const Chunk& chunk : index.chunks) {
      const ByteView frames = ByteView(bytes).subspan(chunk.at, chunk.bytes);
      EXPECT_TRUE(verifies(index.log, chunk, frames));
      seglog::ReadRequest request;
      request.from = chunk.base;
      request.records_soft_max = request.bytes_soft_max = SIZE_MAX;
      const auto sink = [&](Offset offset, UnixMillis, const seglog::RecordView& record) {
        payloads.at(offset.value()) = record.payload;
      };
      EXPECT_EQ(seglog::read_frames(frames, index.log, {chunk.base, chunk.end}, request, sink)
                    .value()
                    .next,
                chunk.end);
    }
    return payloads;
  }

  std::vector<logs::Rec> records;
  RemoteSegment segment;
  Bytes bytes;
};

TEST_F(ObjectIndexes, EachChunk_CanBeReadAlone) {
  const IndexedSegment indexed = index_segment(bytes, segment, 500).value();
  EXPECT_FALSE(indexed.damaged);
  EXPECT_GT(indexed.index.chunks.size(), 2u);
  const std::vector<std::string> payloads = read(indexed.index);
  for (std::size_t i = 0; i < payloads.size(); ++i) {
    EXPECT_EQ(payloads[i], records[i].payload);
    const Chunk& chunk = indexed.index.chunks.at(indexed.index.chunk_of(Offset(i)));
    EXPECT_TRUE(chunk.base <= Offset(i) && Offset(i) < chunk.end);
  }
}

TEST_F(ObjectIndexes, DamageAtAnyByte_LosesTheSameRecordsAsInTheSegment) {
  for (std::size_t at = 0; at < bytes.size(); at += 7) {
    bytes[at] ^= std::byte{1};
    const IndexedSegment indexed = index_segment(bytes, segment, 500).value();
    EXPECT_TRUE(indexed.damaged) << at;
    EXPECT_EQ(std::ranges::count(read(indexed.index), "lost"), indexed.lost_records) << at;
    bytes[at] ^= std::byte{1};
  }
}

TEST_F(ObjectIndexes, SegmentWithoutBytes_IsOneChunkOfLostRecords) {
  bytes.clear();
  const IndexedSegment indexed = index_segment(bytes, segment, 500).value();
  EXPECT_EQ(indexed.lost_records, segment.end.value());
  EXPECT_THAT(read(indexed.index), ::testing::Each("lost"));
}

TEST_F(ObjectIndexes, IndexChangedCutOrOfAnotherSegment_IsRefused) {
  const ObjectIndex index = index_segment(bytes, segment, 500).value().index;
  const std::string encoded = encode_index(index);
  segment.segment_bytes = bytes.size();
  EXPECT_EQ(decode_index_of(segment, as_bytes(encoded)).value(), index);
  EXPECT_EQ(peek_footer(as_bytes(encoded))->index_bytes, encoded.size());
  for (std::size_t at = 0; at < encoded.size(); ++at) {
    std::string changed = encoded;
    changed[at] ^= 2;
    EXPECT_EQ(decode_index(as_bytes(changed)).error().code(), Errc::data_loss) << at;
    EXPECT_FALSE(decode_index(as_bytes(encoded).subspan(at + 1))) << at;
  }
  segment.log = LogId(1);
  EXPECT_EQ(decode_index_of(segment, as_bytes(encoded)).error().code(), Errc::data_loss);
}

TEST(ObjectIndexFormat, Version1_IsFixed) {
  const ObjectIndex index{LogId(7), {{0, 300, Offset(5), Offset(9), 0x1122}}};
  const std::string hex = to_hex(as_bytes(encode_index(index)));
  EXPECT_EQ(hex,
            "2c010000"
            "0900000000000000"
            "2211000000000000"
            "2c01000000000000"
            "0700000000000000"
            "0500000000000000"
            "01000000"
            "01000000"
            "6e162924a0fe4c4b"
            "4e41524144494458");
}

}  // namespace
}  // namespace narad::tiering
