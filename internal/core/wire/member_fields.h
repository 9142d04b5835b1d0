#pragma once
// JSON encoding and decoding of NodeRelease, MemberCapacity and DrainStatus, which several messages
// carry. Internal to this directory.
#include "internal/core/wire/json_fields.h"
#include "internal/core/wire/member_messages.h"
#include "pkg/json/writer.h"

namespace narad::wire {

inline constexpr std::size_t kCapacityDisksMax = 256;
inline constexpr std::size_t kCapacityMovesMax = 4096;

// Left out for the base level, as release 0.1.0 does.
inline void write_release(json::Writer& w, const NodeRelease& r) {
  if (r == NodeRelease{}) return;
  w.member("version", r.version).member("feature_level", r.feature_level);
}

inline void read_release(Fields& f, NodeRelease& r) {
  if (!f.has("feature_level")) return;
  f.field("version", r.version, kVersionBytesMax)
      .field("feature_level", r.feature_level, UINT32_MAX);
}

// Omitted if no disk is reported.
inline void write_capacity(json::Writer& w, const MemberCapacity& m) {
  if (m.disks.empty()) return;
  w.key("room").begin_object().key("disks").begin_array();
  for (const DiskCapacity& d : m.disks) {
    w.begin_object().member("id", d.disk).member("total", d.total).member("room", d.capacity);
    w.end_object();
  }
  w.end_array().key("moves").begin_array();
  for (const RaftIndex move : m.moves) w.value(move.value());
  w.end_array().end_object();
}

inline void read_capacity(Fields& outer, MemberCapacity& m) {
  if (!outer.has("room")) return;  // an older release, or not measured yet
  Fields f(outer.object("room"));
  f.each("disks", kCapacityDisksMax, [&](json::Value v) {
    DiskCapacity& d = m.disks.emplace_back();
    Fields disk(v);
    disk.field("id", d.disk, 255).field("total", d.total).field("room", d.capacity);
    if (!disk.ok()) f.fail(disk.problem());
  });
  f.each("moves", kCapacityMovesMax, [&](json::Value v) {
    const auto id = json::as<std::uint64_t>(v);
    if (!id) f.fail("moves", "contains an invalid id");
    m.moves.emplace_back(id.value_or(0));
  });
  if (!f.ok()) outer.fail(cat("room: ", f.problem()));
}

inline void write_drain(json::Writer& w, const DrainStatus& d) {
  w.key("drain")
      .begin_object()
      .member("id", d.drain_id)
      .member("wal_records", d.wal_records)
      .member("refuses_produce", d.refuses_produce)
      .member("unanswered", d.unanswered)
      .member("wal_open", d.wal_open);
  if (d.unchecked_copies) w.member("unjudged_copies", true);
  if (d.disk_missing) w.member("disk_missing", true);
  if (d.hold_id.value() != 0) w.member("hold_id", d.hold_id);
  w.end_object();
}

inline void read_drain(Fields& outer, DrainStatus& d) {
  const auto object = outer.object("drain");
  if (!object) return;
  Fields f(*object);
  f.field("id", d.drain_id).field("wal_records", d.wal_records);
  if (f.has("refuses_produce")) {  // else an older release
    f.field("refuses_produce", d.refuses_produce)
        .field("unanswered", d.unanswered)
        .field("wal_open", d.wal_open);
  }
  if (f.has("unjudged_copies")) f.field("unjudged_copies", d.unchecked_copies);
  if (f.has("disk_missing")) f.field("disk_missing", d.disk_missing);
  if (f.has("hold_id")) f.field("hold_id", d.hold_id);
  if (!f.ok()) outer.fail(cat("drain: ", f.problem()));
}

}  // namespace narad::wire
