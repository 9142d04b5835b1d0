#pragma once
// The JSON forms in which a backup reads a topic: between nodes, in the HTTP API, and in the backup
// file. The decoders accept any bytes. Pure.
#include <functional>
#include <string>
#include <string_view>

#include "internal/core/model/messages/attributes.h"
#include "internal/core/model/messages/message.h"
#include "internal/core/model/queues/backup_state.h"
#include "pkg/json/table.h"

namespace narad::formats {

void describe_positions(PartitionPositions& positions, json::Table& t);
void describe_backup_state(TopicBackupState& state, json::Table& t);
void describe_records_request(BackupRecordsRequest& request, json::Table& t);
void describe_page_head(BackupPageHead& head, json::Table& t);
void describe_backup_call(BackupCall& call, json::Table& t);

// Separates the place of a record from its message, which is the last member of its line.
inline constexpr std::string_view kBackupMessageMember = R"(,"message":)";
struct BackupRecord {
  StoredRecord stored;   // with the id that clients see, and its corrected commit time
  MessageId place = {};  // empty unless a child with a window gets copies of it
};
// Whether a dead letter's origin is the present topic of its name.
using OriginIsBound = std::function<bool(const DeadLetterOrigin&)>;
// Appends the record's line, whose message is a line of `produce:batch`.
void append_backup_record(std::string& out, const TopicPartition& from, const BackupRecord& saved,
                          const OriginIsBound& is_bound);

}  // namespace narad::formats
