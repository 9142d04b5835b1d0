#include "internal/messages/broker/owner_calls.h"

#include "internal/messages/formats/backup_json.h"
#include "pkg/json/table.h"

namespace narad::broker::rpc {
namespace {

constexpr peer::Codec<BackupCall> kBackupCallBody{
    [](const BackupCall& call) { return json::encode(call, formats::describe_backup_call); },
    [](std::string_view body) {
      return json::decode<BackupCall>({.what = "the call"}, body, formats::describe_backup_call);
    }};

constexpr peer::Codec<PartitionPositions> kPositionsBody{
    [](const PartitionPositions& positions) {
      return json::encode(positions, formats::describe_positions);
    },
    [](std::string_view body) {
      return json::decode<PartitionPositions>({.what = "the positions"}, body,
                                              formats::describe_positions);
    }};

constexpr peer::Codec<std::string> kLinesBody{
    [](const std::string& lines) { return lines; },
    [](std::string_view body) { return Result<std::string>(std::string(body)); }};

}  // namespace

constinit const Rpc<BackupCall, PartitionPositions> kBackupPositions{
    on_data_lane("/peer/v1/backup/positions", kChangeDeadline), kBackupCallBody, kPositionsBody};

// The owner may have to wait for the object store.
constinit const Rpc<BackupCall, std::string> kBackupRecords{
    on_data_lane("/peer/v1/backup/records", kChangeDeadline), kBackupCallBody, kLinesBody};

}  // namespace narad::broker::rpc
