#pragma once
// The JSON encoding of the state's rows, used by the store, by snapshots and by digest(). Each row
// is one compact object with its keys in a fixed order. Decoding is strict: an unknown field or a
// value out of range is data_loss, because only a newer release writes such a row.
#include "internal/cluster/metastore/state.h"
#include "pkg/base/result.h"

namespace narad::metastore {

// The summary is the part of the state outside the rows: cluster id, applied index, versions,
// counters.
std::string encode_summary(const State& state);
Result<void> decode_summary(std::string_view text, State& out);

std::string encode_topic(const Topic& topic, RaftIndex changed_at);
std::string encode_assignment(const Assignment& assignment);
std::string encode_schema(const SchemaVersion& schema);
std::string encode_member(const Member& member);
std::string encode_tombstone(const Tombstone& tombstone);
std::string encode_deleted_topic(const DeletedTopic& deleted);
std::string encode_deletion(const Deletion& deletion);
std::string encode_move(const MoveRecord& move);
std::string encode_user(const User& user);
std::string encode_plan(const PlanRow& plan);
std::string encode_plan_part(const PlanPart& part);

struct DecodedTopic {
  Topic topic;
  RaftIndex changed_at{0};
};
Result<DecodedTopic> decode_topic(std::string_view text);
Result<Assignment> decode_assignment(std::string_view text);
Result<SchemaVersion> decode_schema(std::string_view text);
Result<Member> decode_member(std::string_view text);
Result<Tombstone> decode_tombstone(std::string_view text);
Result<DeletedTopic> decode_deleted_topic(std::string_view text);
Result<Deletion> decode_deletion(std::string_view text);
Result<MoveRecord> decode_move(std::string_view text);
Result<User> decode_user(std::string_view text);
Result<PlanRow> decode_plan(std::string_view text);
Result<PlanPart> decode_plan_part(std::string_view text);

}  // namespace narad::metastore
