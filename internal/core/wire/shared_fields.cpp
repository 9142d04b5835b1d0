#include "internal/core/wire/shared_fields.h"

namespace narad::wire {
namespace {

constexpr std::size_t kCapacityDisksMax = 256;
constexpr std::size_t kCapacityMovesMax = 4096;

void describe(DiskCapacity& m, json::Table& t) {
  t("id", m.disk);
  t("total", m.total);
  t("room", m.capacity);
}

void describe(MemberCapacity& m, json::Table& t) {
  t.objects("disks", m.disks, describe, kCapacityDisksMax);
  t.list("moves", m.moves, kCapacityMovesMax);
}

}  // namespace

void describe_partition(TopicPartition& m, json::Table& t) {
  t("topic", m.topic);
  t("partition", m.partition);
}

void describe_drain(DrainStatus& m, json::Table& t) {
  t("id", m.drain_id);
  t("wal_records", m.wal_records);
  if (t.has("refuses_produce", true)) {
    t("refuses_produce", m.refuses_produce);
    t("unanswered", m.unanswered);
    t("wal_open", m.wal_open);
  }
  t.optional("unjudged_copies", m.unchecked_copies);
  t.optional("disk_missing", m.disk_missing);
  t.optional("hold_id", m.hold_id);
  t.optional("rejoining", m.rejoining);
  if (t.has("damaged_topics", !m.damaged_topics.empty()))
    t.list("damaged_topics", m.damaged_topics, kDamagedTopicsMax, kFreeTextBytesMax);
}

void release_fields(json::Table& t, NodeRelease& release) {
  if (!t.has("feature_level", release != NodeRelease{})) return;
  t("version", release.version, kVersionBytesMax);
  t("feature_level", release.feature_level, UINT32_MAX);
}

void capacity_field(json::Table& t, MemberCapacity& capacity) {
  if (t.has("room", !capacity.disks.empty())) t.object("room", capacity, describe);
}

}  // namespace narad::wire
