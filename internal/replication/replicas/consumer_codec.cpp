#include "internal/replication/replicas/consumer_codec.h"

#include <algorithm>
#include <utility>

#include "internal/core/model/operations/listing.h"
#include "pkg/base/checksum.h"
#include "pkg/base/text.h"

namespace narad::replication {
namespace {

constexpr std::size_t kUnreadablePartBytes = 8;

Error bad_consumer_copy(std::string_view part) {
  return Error(Errc::invalid_argument, cat("the copy of the consumer state has unusable ", part));
}

}  // namespace

std::string encode_consumer_copy(const ConsumerCopy& copy, Incarnation incarnation) {
  Bytes bytes;
  ByteWriter out(bytes);
  const auto add_part = [&out](const Bytes& part) {
    out.varint(part.size());
    out.bytes(part);
  };
  add_part(delivery::encode_snapshot({incarnation.value(), 1}, copy.positions));
  add_part(delivery::encode_history(incarnation.value(), copy.taken_at, copy.history));
  for (const fanout::FanoutCursor& cursor : copy.cursors) {
    Bytes part;
    ByteWriter fields(part);
    fields.u64(cursor.epoch);
    fields.u64(cursor.next.value());
    fields.bytes(as_bytes(cursor.child));
    add_part(part);
  }
  for (const Offset offset : copy.unreadable) {
    out.varint(kUnreadablePartBytes);
    out.u64(offset.value());
  }
  return to_text(bytes);
}

std::uint64_t digest_of_copy(std::string_view bytes) { return xxh3(as_bytes(bytes), 0) | 1; }

Offset reach_of(const ConsumerCopy& copy) {
  const auto& [frontier, runs] = copy.positions;
  Offset reach = runs.empty() ? frontier : runs.back().end;
  if (!copy.history.counts.empty())
    reach = std::max(reach, copy.history.counts.back().offset.next());
  for (const fanout::FanoutCursor& cursor : copy.cursors) reach = std::max(reach, cursor.next);
  return reach;
}

Result<ConsumerCopy> decode_consumer_copy(std::string_view bytes, Incarnation incarnation) {
  ByteReader in(as_bytes(bytes));
  const auto next_part = [&in] { return in.bytes(in.varint()); };
  delivery::DecodedSnapshot snapshot = delivery::decode_snapshot(next_part());
  if (snapshot.readability != delivery::Readability::intact ||
      snapshot.id.identity != incarnation.value()) {
    return bad_consumer_copy("positions");
  }
  delivery::DecodedHistory history = delivery::decode_history(next_part());
  if (history.readability != delivery::Readability::intact ||
      history.identity != incarnation.value()) {
    return bad_consumer_copy("delivery counts");
  }
  ConsumerCopy copy{
      std::move(snapshot.positions), std::move(history.history), history.written_at, {}};
  while (in.remaining() > 0) {
    ByteReader fields(next_part());
    if (fields.remaining() == kUnreadablePartBytes &&
        copy.unreadable.size() < Listing::kUnreadableMarksMax) {
      copy.unreadable.emplace_back(fields.u64());
      continue;
    }
    fanout::FanoutCursor cursor;
    cursor.sequence = 1;
    cursor.epoch = fields.u64();
    cursor.next = Offset(fields.u64());
    cursor.child = to_text(fields.bytes(fields.remaining()));
    // The child's name becomes part of a path.
    if (!fields.ok() || !validate_topic_name(cursor.child) || copy.cursors.size() == kSidecarsMax) {
      return bad_consumer_copy("fan-out cursors");
    }
    copy.cursors.push_back(std::move(cursor));
  }
  return copy;
}

}  // namespace narad::replication
