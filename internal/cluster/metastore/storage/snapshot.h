#pragma once
// The format of a Raft snapshot: the whole metastore state as a stream of bytes. Pure.
//
//   "NRMS", version u32 = 1, then rows {table u8, length u32, JSON of codec.h}, then {255, 8, u64
//   number of rows}
//
// Rows come in the order of digest(); assignments and schemas follow their topic.
#include <functional>
#include <string>

#include "internal/cluster/metastore/state.h"
#include "pkg/base/bytes.h"
#include "pkg/base/result.h"

namespace narad::metastore {

inline constexpr std::uint32_t kSnapshotRowMax = 16u << 20;  // bytes

Result<void> write_snapshot(const State& state, const std::function<Result<void>(ByteView)>& sink);

class SnapshotReader {
 public:
  // Accepts the bytes in order, in pieces of any size. Returns data_loss if they are malformed.
  Result<void> feed(ByteView bytes);
  // Returns the state after all bytes were fed, or data_loss if the snapshot is incomplete.
  Result<State> finish();

 private:
  Result<void> row(std::uint8_t table, std::string_view doc);
  Result<void> close_topic();

  Bytes pending_;
  bool begun_ = false;
  bool ended_ = false;
  std::uint64_t rows_ = 0;
  State state_;
  std::shared_ptr<TopicRow> topic_;  // being read
};

}  // namespace narad::metastore
