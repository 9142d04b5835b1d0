#pragma once
// Block digests of a segment: one XXH3-64 (seeded with the log id) per 1 MiB block, of which the
// last may be shorter. They are computed from memory as frames are appended, so they describe the
// bytes as written, even if the disk changes them later. No I/O.
//
// The digests of a sealed segment are stored in `<base>.sum`: {u32 magic, u32 version, u64 segment
// bytes, one u64 per block, u64 checksum}. A missing, stale or damaged .sum is recomputed.
#include <memory>
#include <optional>
#include <vector>

#include "pkg/base/bytes.h"
#include "pkg/base/ids.h"
#include "pkg/seglog/format.h"

namespace narad::seglog {

class BlockDigester {
 public:
  explicit BlockDigester(LogId seed);
  ~BlockDigester();
  BlockDigester(const BlockDigester& other);
  BlockDigester& operator=(const BlockDigester& other);
  BlockDigester(BlockDigester&&) noexcept;
  BlockDigester& operator=(BlockDigester&&) noexcept;

  void update(ByteView bytes);
  std::uint64_t bytes() const { return bytes_; }
  // Returns the digest of every block so far, including the unfinished last one.
  std::vector<std::uint64_t> digests() const;

  // A saved position, to rewind to after a failed commit. Cheap (about 600 bytes).
  class Mark;
  Mark mark() const;
  void rewind(const Mark& mark);

 private:
  struct State;
  LogId seed_;
  std::uint64_t bytes_ = 0;
  std::vector<std::uint64_t> done_;
  std::unique_ptr<State> state_;
};

class BlockDigester::Mark {
 public:
  Mark() = default;

 private:
  friend class BlockDigester;
  std::uint64_t bytes_ = 0;
  std::size_t done_ = 0;
  std::shared_ptr<const State> state_;
};

struct Sum {
  std::uint64_t segment_bytes = 0;
  std::vector<std::uint64_t> digests;  // one per block
  friend bool operator==(const Sum&, const Sum&) = default;
};
Bytes encode_sum(const Sum& sum, LogId seed);
// Returns nullopt if the file is damaged, has an unknown version or belongs to another log.
std::optional<Sum> decode_sum(ByteView file, LogId seed);
// Returns the size of the .sum file for a segment of `segment_bytes`.
std::uint64_t sum_file_bytes(std::uint64_t segment_bytes);

}  // namespace narad::seglog
