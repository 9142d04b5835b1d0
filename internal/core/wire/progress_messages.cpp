#include "internal/core/wire/progress_messages.h"

#include "internal/core/wire/shared_fields.h"

namespace narad::wire {
namespace {

void describe(PartitionProgress& m, json::Table& t) {
  describe_partition(m.partition, t);
  t.hex("incarnation", m.incarnation);
  t("move", m.owned_by_move);
  t.hex("log", m.log);
  t("hwm", m.hwm);
}

void describe(Progress& m, json::Table& t) {
  t("generation", m.generation);
  t("serial", m.serial);
  t("disk", m.node.disk);
  t.hex("replica", m.node.replica);
  t("raft_index", m.node.raft_index);
  t("wal_end", m.node.wal_end);
  t("wal_dispatched", m.node.wal_dispatched);
  t.objects("partitions", m.partitions, describe, kProgressPartitionsMax);
}

}  // namespace

std::string encode(const Progress& m) { return json::encode(m, describe); }

Result<Progress> decode_progress(std::string_view body) {
  return json::decode<Progress>(body_format("the progress report", kProgressBytesMax), body,
                                describe);
}

}  // namespace narad::wire
