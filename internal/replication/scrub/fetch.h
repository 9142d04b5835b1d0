#pragma once
// The call by which a replica fetches frames that are damaged in its own log, its binary encoding,
// and the rules for which bytes may be sent and taken. Pure. See docs/internals/replica-repair.md.
#include <optional>
#include <string>
#include <string_view>

#include "internal/core/model/names.h"
#include "pkg/base/bytes.h"
#include "pkg/base/result.h"
#include "pkg/seglog/chunk.h"
#include "pkg/seglog/view.h"

namespace narad::scrub {

// A part of a log, between two frame boundaries. It may span segments.
struct LogRange {
  seglog::Position from;
  seglog::Position to;  // exclusive
  friend bool operator==(const LogRange&, const LogRange&) = default;

  bool contains(const LogRange& other) const;
};

// The body of `POST /peer/v1/replica/frames`. `POST /peer/v1/replica/watermark` uses only `id`,
// `incarnation` and `wanted.from.offset`, and is answered without frames.
struct FetchCall {
  TopicPartition id;
  Incarnation incarnation{0};
  LogRange wanted;
  // The caller's log.
  LogId log{0};
  seglog::Markers markers;
  bool may_lack_markers = false;
  std::uint64_t consumers = 0;  // in the report of a watermark: ConsumerCheck::digest, or 0
};

// Consecutive intact frames within the wanted range, or nullopt if the replica has none.
using Fetched = std::optional<seglog::Chunk>;

// The part of a wanted range that a replica may send.
struct Offer {
  LogRange range;
  // The replica has further bytes in the range, and may send them once it knows that they are
  // committed.
  bool more_later = false;
  // If set, only frames that begin below this offset may be sent.
  std::optional<Offset> committed = std::nullopt;
};
// Decides which bytes of `own` are certainly those that the caller once had. `committed` is this
// replica's known high watermark.
Offer offer(const seglog::LogView& own, Offset committed, const FetchCall& call, bool both_in_sync);

// Each body begins with a version byte. The decoders fail with invalid_argument.
std::string encode(const FetchCall& call);
std::string encode(const Fetched& frames);
Result<FetchCall> decode_fetch_call(std::string_view body);
Result<Fetched> decode_fetched(std::string_view body);

// Parts of the encoding that digests.h shares.
void write_position(ByteWriter& out, const seglog::Position& at);
seglog::Position read_position(ByteReader& in);
Error malformed_message();

}  // namespace narad::scrub
