#include "internal/messages/formats/backup_json.h"

#include <algorithm>
#include <functional>

#include "internal/core/model/messages/attributes.h"
#include "internal/core/model/queues/key_scan.h"
#include "internal/messages/formats/header_formats.h"
#include "internal/messages/formats/message_json.h"
#include "pkg/base/text.h"

namespace narad::formats {
namespace {

bool ascends_strictly(const std::vector<Offset>& offsets) {
  return std::ranges::adjacent_find(offsets, std::greater_equal()) == offsets.end();
}

void describe_bounds(std::string_view name, OffsetBounds& set, json::Table& t) {
  t.optional(name, set);
  t.check(set.size() % 2 == 0 && ascends_strictly(set), name,
          "must have the ascending bounds of runs");
}

void describe_child(ChildPosition& link, json::Table& t) {
  t("child", link.child);
  t("epoch", link.epoch);
  t.optional("copied_from", link.copied_from);
  t.optional("next", link.next);
}

void describe_partition_state(PartitionBackupState& state, json::Table& t) {
  t.optional("given_up_at", state.given_up_at);
  t.optional("obstacle", state.obstacle);
  describe_positions(state.positions, t);
  t.optional("end", state.end);
}

// Text takes at most twice its size in JSON. Control characters would take six times.
void append_text_or_base64(std::string& out, std::string_view name, std::string_view bytes) {
  const auto is_control = [](char c) {
    return static_cast<unsigned char>(c) < ' ' && c != '\n' && c != '\r' && c != '\t';
  };
  if (!bytes.empty() && std::ranges::none_of(bytes, is_control) && is_utf8(bytes)) {
    out.append(",\"").append(name).append("\":");
    append_json_string(out, bytes);
  } else {
    out.append(",\"").append(name).append("_base64\":\"").append(to_base64(as_bytes(bytes)));
    out += '"';
  }
}

}  // namespace

void describe_positions(PartitionPositions& positions, json::Table& t) {
  describe_bounds("settled", positions.settled, t);
  t.optional("rescheduled", positions.rescheduled);
  t.optional("due_at_ms", positions.due);
  t.check(positions.rescheduled.size() == positions.due.size() &&
              ascends_strictly(positions.rescheduled),
          "rescheduled", "must ascend, and have a time for each offset");
  t.optional_objects("children", positions.children, describe_child);
}

void describe_backup_state(TopicBackupState& state, json::Table& t) {
  t.hex("id", state.id);
  t.optional("paused", state.paused);
  t.optional("lost_dead_letter_topic", state.lost_dead_letter_topic);
  t.optional_objects("links", state.links, describe_child);
  t.optional("obstacles", state.obstacles);
  t.objects("partitions", state.partitions, describe_partition_state);
}

void describe_records_request(BackupRecordsRequest& request, json::Table& t) {
  t.hex("id", request.id);
  t.optional("given_up_at", request.given_up_at);
  describe_bounds("offsets", request.offsets, t);
  t.check(!request.offsets.empty() && request.offsets.size() <= 2 * kBackupRunsMax, "offsets",
          "must have 1 to 1,000 runs");
}

void describe_page_head(BackupPageHead& head, json::Table& t) {
  t("next", head.next);
  t("records", head.records);
  t.optional("freed", head.freed);
  describe_bounds("unreadable", head.unreadable, t);
}

void describe_backup_call(BackupCall& call, json::Table& t) {
  t("topic", call.partition.topic);
  t("partition", call.partition.partition);
  t.hex("id", call.incarnation);
  t("ownership", call.ownership);
  describe_bounds("offsets", call.offsets, t);
}

void append_backup_record(std::string& out, const TopicPartition& from, const BackupRecord& saved,
                          const OriginIsBound& is_bound) {
  const StoredRecord& record = saved.stored;
  const MessageAttributes attributes = decode_attributes(record.attributes);
  out += cat(R"({"topic":")", from.topic, R"(","partition":)", from.partition, R"(,"offset":)",
             record.offset, R"(,"committed_at_ms":)", record.commit_time);
  if (const auto due = due_time(record.attributes, record.commit_time))
    out += cat(R"(,"due_at_ms":)", *due);
  if (is_returned(record.attributes)) out += R"(,"returned":true)";
  if (!saved.place.empty()) out += cat(R"(,"place":")", to_string(saved.place), '"');
  if (is_marked_as_copy(record.attributes))
    append_json_string(out += R"(,"copy_of":)", attributes.deduplication_id);
  out.append(kBackupMessageMember).append(R"({"id":")");
  append_message_id(out, record.id);
  out += '"';
  append_text_or_base64(out, "key", record.key);
  append_text_or_base64(out, "value", record.payload);
  if (looks_generated(record.key) && !attributes.chosen_key) out += R"(,"generated_key":true)";
  if (!attributes.headers.empty()) append_json_headers(out += R"(,"headers":)", attributes.headers);
  for (const DeadLetterOrigin& origin : attributes.origins) {
    out += &origin == attributes.origins.data() ? R"(,"dead_letter":[)" : ",";
    out += dead_letter_json(origin);
    if (!is_bound(origin)) out.insert(out.size() - 1, R"(,"unbound":true)");
  }
  out += attributes.origins.empty() ? "}}\n" : "]}}\n";
}

}  // namespace narad::formats
