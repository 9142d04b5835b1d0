#include "internal/core/wire/progress_messages.h"

#include "internal/core/wire/json_fields.h"
#include "pkg/json/writer.h"

namespace narad::wire {
namespace {

void read(Fields& f, PartitionProgress& p) {
  std::uint64_t partition = 0;
  f.field("topic", p.partition.topic, kNameBytesMax)
      .field("partition", partition, UINT32_MAX)
      .id("incarnation", p.incarnation)
      .field("move", p.owned_by_move)
      .id("log", p.log)
      .field("hwm", p.hwm);
  p.partition.partition = PartitionId(static_cast<std::uint32_t>(partition));
}

}  // namespace

std::string encode(const Progress& m) {
  json::Writer w;
  w.begin_object()
      .member("generation", m.generation)
      .member("serial", m.serial)
      .member("disk", m.node.disk)
      .member("replica", to_hex16(m.node.replica))
      .member("raft_index", m.node.raft_index)
      .member("wal_end", m.node.wal_end)
      .member("wal_dispatched", m.node.wal_dispatched);
  w.key("partitions").begin_array();
  for (const PartitionProgress& p : m.partitions) {
    w.begin_object()
        .member("topic", p.partition.topic)
        .member("partition", p.partition.partition)
        .member("incarnation", to_hex16(p.incarnation.value()))
        .member("move", p.owned_by_move)
        .member("log", to_hex16(p.log.value()))
        .member("hwm", p.hwm)
        .end_object();
  }
  w.end_array().end_object();
  return w.take();
}

Result<Progress> decode_progress(std::string_view body) {
  const auto fields = [](Fields& f, Progress& m) {
    f.field("generation", m.generation)
        .field("serial", m.serial)
        .field("disk", m.node.disk, kNameBytesMax)
        .id("replica", m.node.replica)
        .field("raft_index", m.node.raft_index)
        .field("wal_end", m.node.wal_end)
        .field("wal_dispatched", m.node.wal_dispatched);
    f.objects("partitions", kProgressPartitionsMax,
              [&](Fields& item) { read(item, m.partitions.emplace_back()); });
  };
  return decode_object<Progress>({"the progress report", kProgressBytesMax}, body, fields);
}

}  // namespace narad::wire
