#include "internal/messages/ingress/claim.h"

#include <utility>

namespace narad::ingress {

void write_backlog(ByteWriter& out, const Backlog& backlog) {
  out.varint(backlog.end.value());
  out.varint(backlog.homes.size());
  for (const auto& [home, waiting] : backlog.homes) {
    const auto& [incarnation, partition, topic] = home;
    out.u64(incarnation.value());
    out.varint(partition.value());
    out.varint(topic.size());
    out.bytes(as_bytes(topic));
    out.varint(waiting.from.value());
    out.u8(waiting.stalled ? 1 : 0);
  }
}

Backlog read_backlog(ByteReader& in) {
  Backlog backlog;
  backlog.end = Sequence(in.varint());
  for (std::uint64_t left = in.varint(); left > 0 && in.ok(); --left) {
    const Incarnation incarnation(in.u64());
    const std::uint64_t partition = in.varint();
    if (partition > UINT32_MAX) in.fail();
    const std::uint64_t topic_bytes = in.varint();
    Backlog::Home home{incarnation, PartitionId(static_cast<std::uint32_t>(partition)),
                       to_text(in.bytes(topic_bytes))};
    Backlog::Waiting& waiting = backlog.homes[std::move(home)];
    waiting.from = Sequence(in.varint());
    waiting.stalled = in.u8() != 0;
  }
  return backlog;
}

}  // namespace narad::ingress
