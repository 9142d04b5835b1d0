#include "internal/cluster/metastore/codec.h"

#include "internal/cluster/metastore/fields.h"
#include "internal/cluster/metastore/plan_fields.h"
#include "internal/cluster/metastore/rules/features.h"
#include "pkg/base/text.h"

namespace narad::metastore {
namespace {

using metastore::describe;

inline constexpr std::array kRoles{TopicRole::standalone, TopicRole::parent, TopicRole::child};
inline constexpr std::array kOutcomes{
    MoveOutcome::running, MoveOutcome::moved,    MoveOutcome::promoted,      MoveOutcome::given,
    MoveOutcome::cleared, MoveOutcome::replaced, MoveOutcome::topic_deleted, MoveOutcome::reset};
inline constexpr std::array kStatuses{MemberStatus::alive, MemberStatus::dead};

// The flat form of State's summary.
struct Summary {
  std::string cluster_id;
  RaftIndex applied{0};
  Versions versions;
  std::uint64_t placed = 0;
  std::optional<std::uint64_t> move_rate;
  bool moves_gentle = false;
  bool moves_paused = false;
  std::uint64_t feature_level = 0;  // 0: the base level, which is not written
  std::uint64_t store_id = 0;
  UnixMillis expiry_since{0};
  StoreWriter store_writer;
};

void describe(StorePulse& p, json::Table& f) {
  f("serial", p.serial);
  f.hex("token", p.token);
  f("index", p.index);
}

void describe(Summary& s, json::Table& f) {
  f("cluster_id", s.cluster_id);
  f("applied", s.applied);
  f("topics_version", s.versions.topics);
  f("schemas_version", s.versions.schemas);
  f("assignments_version", s.versions.assignments);
  f("members_version", s.versions.members);
  f("users_version", s.versions.users);
  f.optional("plans_version", s.versions.plans);
  f("placed", s.placed);
  f("move_rate", s.move_rate);
  f.optional("moves_gentle", s.moves_gentle);
  f.optional("moves_paused", s.moves_paused);
  f.optional("feature_level", s.feature_level);
  f.optional_hex("store_id", s.store_id);
  f.optional("expiry_since_ms", s.expiry_since);
  f.optional_objects("store_pulses", s.store_writer.pulses, describe);
  f.optional("store_quiet_pulses", s.store_writer.quiet);
  f.optional("store_sole_after", s.store_writer.sole_after);
  f.optional("store_doubt", s.store_writer.doubt);
  f.optional_hex("store_excused", s.store_writer.excused);
}

void describe(DecodedTopic& row, json::Table& f) {
  auto& t = row.topic;
  f("name", t.name);
  f.hex("incarnation", t.incarnation);
  f("partitions", t.partitions);
  f("retention_ms", t.retention_ms);
  f("visibility_timeout_ms", t.visibility_timeout_ms);
  f("max_in_flight_per_partition", t.max_in_flight_per_partition);
  f("max_acked_ahead_per_partition", t.max_acked_ahead_per_partition);
  f("created_at", t.created_at_s);
  f("owner", t.owner);
  f.choice("role", t.role, kRoles);
  f("children", t.children);
  f("parent", t.parent);
  f("attach_epoch", t.attach_epoch);
  f("fanout_delay_ms", t.fanout_delay_ms);
  f.optional("attach_offsets", t.attach_offsets);
  f.optional("replica", t.replica);
  f.optional("redelivery_backoff_ms", t.redelivery_backoff_ms);
  f.optional("max_deliveries", t.max_deliveries);
  f.optional("dead_letter_topic", t.dead_letter_topic);
  f.optional_hex("dead_letter_incarnation", t.dead_letter_incarnation);
  f.unless("replication_factor", t.replication_factor, 1);
  f.unless("min_in_sync", t.min_in_sync, 1);
  f.optional("pending_min_in_sync", t.pending_min_in_sync);
  f.optional("mirrored_since", t.mirrored_since);
  f.optional("was_replicated", t.was_replicated);
  f.optional("local_retention_ms", t.local_retention_ms);
  f.optional("redelivery_backoff_percent", t.redelivery_backoff_percent);
  f.optional("redelivery_backoff_max_ms", t.redelivery_backoff_max_ms);
  f.optional_objects("redrives", t.redrives, describe);
  f.optional_objects("annotations", t.annotations, describe);
  f.optional("dead_letter_user", t.dead_letter_user);
  f.optional("paused", t.paused);
  f.optional("deduplication_window_ms", t.ordering.window_ms);
  f.optional("topic_scope", t.ordering.topic_scope);
  describe_appended_settings(t, f);
  f.optional("former_attach_offsets", t.former_attach_offsets);
  f("changed_at", row.changed_at);
}

void describe(Assignment& a, json::Table& f) {
  f.hex("incarnation", a.incarnation);
  f("owner_node", a.owner_node);
  f("owner_disk", a.owner_disk);
  f("used", a.used);
  f("target_node", a.target_node);
  f("target_disk", a.target_disk);
  f("move_id", a.move_id);
  f.hex("freeze_epoch", a.freeze_epoch);
  f("freeze_armed", a.freeze_armed);
  f.optional("owned_by_move", a.owned_by_move);
  f.optional("paused", a.paused);
  f.optional("move_rate", a.move_rate);
  f.optional("reset_id", a.reset_id);
  f.optional_hex("log", a.log);
  f.optional("pinned", a.pinned);
  f.optional("pin_on_arrival", a.pin_on_arrival);
  f.optional("plan", a.plan);
  f.optional_objects("replicas", a.replicas, describe);
  f.optional_objects("in_sync", a.in_sync, describe);
  f.optional("owner_epoch", a.owner_epoch);
  f.optional("promoted_epoch", a.promoted_epoch);
  f.optional_objects("goal", a.goal, describe);
  f.optional("adding", a.adding);
  describe(a.remote, f);
  f("changed_at", a.changed_at);
}

void describe(SchemaVersion& s, json::Table& f) {
  f("version", s.version);
  f("index", s.index);
  f("text", s.text);
  f.optional("strict", s.strict);
}

void describe(Member& m, json::Table& f) {
  f("id", m.id);
  f("http_addr", m.http_addr);
  f("cluster_addr", m.cluster_addr);
  f("boot_id", m.boot_id);
  f("disks", m.disks);
  f.choice("status", m.status, kStatuses);
  f("last_seen_ms", m.last_seen);
  f("stamp", m.stamp);
  f("dead_mark", m.dead_mark);
  f("draining", m.draining);
  f("drain_id", m.drain_id);
  f("leaving", m.leaving);
  f.optional("wal_lost", m.wal_lost);
  f.optional("moves_paused", m.moves_paused);
  f.optional("hold_id", m.hold_id);
  f.optional("hold_ms", m.hold_ms);
  f.optional("held_at_ms", m.held_at);
  f.optional("version", m.version);
  f.optional("feature_level", m.feature_level);
  f.optional("draining_disks", m.draining_disks);
  f.optional("disk_paths", m.disk_paths);
  f.optional("disk_faults", m.disk_faults);
  f.optional("zone", m.zone);
  f.optional("outlived", m.outlived);
  f.optional("store_fault", m.store_fault);
  f.optional("first_disk_since", m.first_disk_since);
  f("changed_at", m.changed_at);
}

void describe(DeletedTopic& d, json::Table& f) {
  f("id", d.id);
  f("deleted_at", d.deleted_at);
  f.optional("has_objects", d.has_objects);
}

void describe(Deletion& d, json::Table& f) {
  f("id", d.id);
  f("before_ms", d.before);
}

void describe(MoveRecord& m, json::Table& f) {
  f("move_id", m.move_id);
  f("topic", m.topic);
  f.hex("incarnation", m.incarnation);
  f("partition", m.partition);
  f("from_node", m.from_node);
  f("from_disk", m.from_disk);
  f("to_node", m.to_node);
  f("to_disk", m.to_disk);
  f("reason", m.reason);
  f.choice("outcome", m.outcome, kOutcomes);
  f("why", m.why);
  f("ended_at", m.ended_at);
  f("started_ms", m.started);
  f("ended_ms", m.ended);
  f("receipt", m.receipt);
  f.optional("from_replicas", m.from_replicas);
  f.optional("to_replicas", m.to_replicas);
}

void describe(Tombstone& t, json::Table& f) {
  f("id", t.id);
  f("removed_at", t.removed_at);
  f("removed_at_ms", t.removed_ms);
  f.optional("was_empty", t.was_empty);
}

void describe(User& u, json::Table& f) {
  f("username", u.username);
  f("password_hash", u.password_hash);
  f.objects("grants", u.grants, describe);
  f("root", u.root);
  f("created_at_ms", u.created_at);
  f("updated_at_ms", u.updated_at);
  f.optional_objects("access_keys", u.access_keys, describe);
  f("changed_at", u.changed_at);
}

template <class T>
std::string encode(const T& value) {
  return json::encode(value, describe);
}

template <class T>
Result<T> decode(std::string_view what, std::string_view text) {
  return json::decode<T>(stored_format(what), text, describe);
}

}  // namespace

std::string encode_summary(const State& s) {
  return encode(Summary{s.cluster_id, s.applied, s.versions, s.placed, s.move_rate, s.moves_gentle,
                        s.moves_paused, s.feature_level == kBaseFeatureLevel ? 0 : s.feature_level,
                        s.store_id, s.expiry_since, s.store_writer});
}
std::string encode_topic(const Topic& topic, RaftIndex changed_at) {
  return encode(DecodedTopic{topic, changed_at});
}
std::string encode_assignment(const Assignment& assignment) { return encode(assignment); }
std::string encode_schema(const SchemaVersion& schema) { return encode(schema); }
std::string encode_member(const Member& member) { return encode(member); }
std::string encode_tombstone(const Tombstone& tombstone) { return encode(tombstone); }
std::string encode_deleted_topic(const DeletedTopic& deleted) { return encode(deleted); }
std::string encode_deletion(const Deletion& deletion) { return encode(deletion); }
std::string encode_move(const MoveRecord& move) { return encode(move); }
std::string encode_user(const User& user) { return encode(user); }
std::string encode_plan(const PlanRow& plan) { return encode(plan); }
std::string encode_plan_part(const PlanPart& part) { return encode(part); }

Result<void> decode_summary(std::string_view text, State& out) {
  NARAD_TRY(auto s, decode<Summary>("stored summary", text));
  out.cluster_id = std::move(s.cluster_id);
  out.applied = s.applied;
  out.versions = s.versions;
  out.placed = s.placed;
  out.move_rate = s.move_rate;
  out.moves_gentle = s.moves_gentle;
  out.moves_paused = s.moves_paused;
  out.store_id = s.store_id;
  out.store_writer = std::move(s.store_writer);
  out.expiry_since = s.expiry_since;
  out.feature_level = s.feature_level == 0 ? kBaseFeatureLevel : s.feature_level;
  return check_supported(out.feature_level);
}
Result<DecodedTopic> decode_topic(std::string_view text) {
  return decode<DecodedTopic>("stored topic", text);
}
Result<Assignment> decode_assignment(std::string_view text) {
  return decode<Assignment>("stored assignment", text);
}
Result<SchemaVersion> decode_schema(std::string_view text) {
  return decode<SchemaVersion>("stored schema", text);
}
Result<Member> decode_member(std::string_view text) {
  return decode<Member>("stored member", text);
}
Result<Tombstone> decode_tombstone(std::string_view text) {
  return decode<Tombstone>("stored tombstone", text);
}
Result<MoveRecord> decode_move(std::string_view text) {
  NARAD_TRY(auto move, decode<MoveRecord>("stored move", text));
  move.id = move_key(move.move_id);
  return move;
}

Result<DeletedTopic> decode_deleted_topic(std::string_view text) {
  NARAD_TRY(auto deleted, decode<DeletedTopic>("stored deleted topic", text));
  if (!parse_deleted_id(deleted.id)) {
    return Error(Errc::data_loss, cat("stored deleted topic has the bad id ", deleted.id));
  }
  return deleted;
}
Result<Deletion> decode_deletion(std::string_view text) {
  return decode<Deletion>("stored deletion", text);
}
Result<PlanRow> decode_plan(std::string_view text) {
  NARAD_TRY(auto plan, decode<PlanRow>("stored plan", text));
  plan.row_key = plan_key(plan.id);
  return plan;
}
Result<PlanPart> decode_plan_part(std::string_view text) {
  NARAD_TRY(auto part, decode<PlanPart>("stored part of a plan", text));
  part.row_key = plan_part_key(part.plan, part.part);
  return part;
}
Result<User> decode_user(std::string_view text) { return decode<User>("stored user", text); }

}  // namespace narad::metastore
