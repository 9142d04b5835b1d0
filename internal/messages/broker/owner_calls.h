#pragma once
// The calls that a node makes to the owner of a partition. RemoteOwners sends them, and
// peer_routes.cpp serves them.
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "internal/cluster/peer/rpc.h"
#include "internal/core/model/queues/backup_state.h"
#include "internal/core/wire/broker_messages.h"
#include "internal/core/wire/queue_messages.h"

namespace narad::broker::rpc {

using peer::Lane;
using peer::Rpc;

inline constexpr Nanos kBriefDeadline = std::chrono::seconds(2);
inline constexpr Nanos kReadDeadline = std::chrono::seconds(5);
inline constexpr Nanos kChangeDeadline = std::chrono::seconds(10);

// Describes a frequent call. RemoteOwners sends a large body on the other lane.
constexpr peer::Procedure on_quick_lane(std::string_view path, Nanos deadline,
                                        peer::RouteOptions options = {}) {
  return {.path = path,
          .lane = Lane::quick,
          .other_lane = Lane::data,
          .deadline = deadline,
          .options = options};
}
constexpr peer::Procedure on_data_lane(std::string_view path, Nanos deadline,
                                       peer::RouteOptions options = {}) {
  return {.path = path,
          .lane = Lane::data,
          .other_lane = Lane::quick,
          .deadline = deadline,
          .options = options};
}

inline constexpr peer::Codec<std::uint64_t> kCountBody{
    [](const std::uint64_t& count) { return wire::encode_count(count); }, wire::decode_count};

// ---- produce and consume

// The body holds 4 MiB of records, one larger record, and their frame. A commit runs to its end
// even if the sender gives up, because stopping half-way would gain nothing.
inline constexpr Rpc<wire::CommitCall, CommitOutcome> kCommit{
    on_quick_lane("/peer/v1/commit", Nanos(0),
                  {.body_bytes_max = 32U << 20U, .runs_to_its_end = true}),
    {wire::encode, wire::decode_commit},
    {wire::encode, wire::decode_commit_outcome}};

// The request is a wire::ConsumeCall. Both ends handle the response themselves, because an error
// also carries a count of partitions.
inline constexpr peer::Procedure kConsume = on_quick_lane("/peer/v1/consume", Nanos(0));

// Settling and revoking wait at most for a partition to open, so the owner watches no deadline.
inline constexpr Rpc<wire::SettleCall, std::vector<Result<void>>> kSettle{
    on_quick_lane("/peer/v1/settle", kReadDeadline, {.runs_to_its_end = true}),
    {wire::encode, wire::decode_settle},
    {wire::encode, wire::decode_settled}};

inline constexpr Rpc<wire::RevokeCall, std::vector<Result<void>>> kRevoke{
    on_quick_lane("/peer/v1/revoke", std::chrono::milliseconds(1500), {.runs_to_its_end = true}),
    {wire::encode, wire::decode_revoke},
    {wire::encode, wire::decode_settled}};

// The handlers of the two calls for long polls never wait, so the server watches no deadline.
inline constexpr Rpc<wire::InterestCall, peer::Empty> kInterest{
    {.path = "/peer/v1/interest",
     .lane = Lane::control,
     .deadline = kBriefDeadline,
     .options = {.runs_to_its_end = true}},
    {wire::encode, wire::decode_interest},
    peer::kEmptyBody};

inline constexpr Rpc<wire::WakeCall, peer::Empty> kWake{{.path = "/peer/v1/wake",
                                                         .lane = Lane::quick,
                                                         .other_lane = Lane::data,
                                                         .otherwise = Lane::control,
                                                         .deadline = kBriefDeadline,
                                                         .options = {.runs_to_its_end = true}},
                                                        {wire::encode, wire::decode_wake},
                                                        peer::kEmptyBody};

// ---- reading a partition

inline constexpr Rpc<wire::ReplayCall, std::optional<StoredRecord>> kReplay{
    on_data_lane("/peer/v1/replay", kReadDeadline),
    {wire::encode, wire::decode_replay},
    {wire::encode, wire::decode_replayed}};

inline constexpr Rpc<wire::StatsCall, std::vector<wire::PartitionStat>> kStats{
    on_data_lane("/peer/v1/stats", kReadDeadline),
    {wire::encode, wire::decode_stats},
    {wire::encode, wire::decode_stats_answer}};

inline constexpr Rpc<wire::PeekCall, PeekPage> kPeek{on_data_lane("/peer/v1/peek", kReadDeadline),
                                                     {wire::encode, wire::decode_peek},
                                                     {wire::encode, wire::decode_peek_page}};

inline constexpr Rpc<wire::SearchCall, PeekPage> kSearch{
    on_data_lane("/peer/v1/search", kReadDeadline),
    {wire::encode, wire::decode_search},
    {wire::encode, wire::decode_peek_page}};

inline constexpr Rpc<wire::WaitSpanCall, std::uint64_t> kWaitSpan{
    on_data_lane("/peer/v1/wait-span", kBriefDeadline),
    {wire::encode, wire::decode_wait_span},
    kCountBody};

inline constexpr Rpc<wire::ExpiringCall, ExpiringCount> kExpiring{
    on_data_lane("/peer/v1/expiring", kReadDeadline),
    {wire::encode, wire::decode_expiring},
    {wire::encode, wire::decode_expiring_count}};

inline constexpr Rpc<wire::KeysCall, KeyList> kKeys{on_data_lane("/peer/v1/keys", kReadDeadline),
                                                    {wire::encode, wire::decode_keys},
                                                    {wire::encode, wire::decode_key_list}};

// These two are defined in a source file, which keeps the JSON tables out of this header.
extern const Rpc<BackupCall, PartitionPositions> kBackupPositions;
extern const Rpc<BackupCall, std::string> kBackupRecords;

// ---- changing a partition

inline constexpr Rpc<wire::PurgeCall, std::uint64_t> kPurge{
    on_data_lane("/peer/v1/purge", kChangeDeadline),
    {wire::encode, wire::decode_purge},
    kCountBody};

inline constexpr Rpc<wire::DiscardCall, wire::DiscardProgress> kDiscard{
    on_data_lane("/peer/v1/discard", kChangeDeadline),
    {wire::encode, wire::decode_discard},
    {wire::encode, wire::decode_discard_progress}};

inline constexpr Rpc<wire::ChangeCall, std::uint64_t> kChange{
    on_data_lane("/peer/v1/change", kChangeDeadline, {.runs_to_its_end = true}),
    {wire::encode, wire::decode_change},
    kCountBody};

// A purge sends this to every node, and queue_admin::WalWait serves it. The deadline depends on
// the wait.
inline constexpr Rpc<wire::WalWaitCall, std::uint64_t> kWalWait{
    {.path = "/peer/v1/wal-wait", .lane = Lane::data},
    {wire::encode, wire::decode_wal_wait},
    kCountBody};

}  // namespace narad::broker::rpc
