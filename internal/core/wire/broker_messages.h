#pragma once
// Binary bodies of the calls between brokers: commits from dispatchers, long-poll notifications,
// and the consume, settle, replay and stats requests that a node forwards to a partition's owner.
// Pure. The calls are listed in internal/core/wire/routes.md.
//
// Every body begins with a version byte. Numbers are LEB128 or little-endian, and strings have a
// length prefix. Bytes after the known fields are ignored, so that a later release can add fields.
// Golden file: testdata/wire/broker.v1.txt.
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "internal/core/model/messages/message.h"
#include "internal/core/model/queues/fairness.h"
#include "internal/core/model/queues/queue.h"
#include "internal/core/model/queues/receipt.h"

namespace narad::wire {

// The most records, handles or names in one body. A larger count is rejected before items are read.
inline constexpr std::uint64_t kItemsMax = 65'536;

struct CommitCall {
  TopicPartition partition;
  CommitBatch batch;
};
std::string encode(const CommitCall& call);
Result<CommitCall> decode_commit(std::string_view body);
std::string encode(const CommitOutcome& outcome);
Result<CommitOutcome> decode_commit_outcome(std::string_view body);

// Leases up to `max` records of the partitions that the receiver owns, without waiting.
struct ConsumeCall {
  std::string topic;
  Incarnation incarnation{0};
  std::optional<PartitionId> partition;  // nullopt: any partition
  std::uint32_t max = 1;
  std::uint64_t bytes_max = 0;  // 0: the owner's own limit
  std::optional<std::chrono::milliseconds> visibility = {};
  ReceiveAttempt attempt = {};
  std::uint64_t id = 0;          // see RevokeCall
  bool takes_exhausted = false;  // only with an id
  FairTerms fair = {};           // likewise
  HolderPtr holder = {};         // likewise
  // Only for the repeat of an attempt: the call fails with not_owner unless the
  // receiver owns these partitions. Otherwise an empty response would hide the attempt's leases.
  std::vector<PartitionId> owned = {};
};
struct LeasedRecord {
  ReceiptHandle handle;
  StoredRecord record;
  std::uint32_t delivery_count = 0;  // for all records of an answer, or 0 for all
  std::uint32_t uncounted_receives = 0;
};
// What the answer to a consume says about the owner.
struct OwnerState {
  bool attended = false;                // clients of its own node are consuming the topic
  std::optional<FairOffer> offer = {};  // after this answer, if the topic is fair
  friend bool operator==(const OwnerState&, const OwnerState&) = default;
};
std::string encode(const ConsumeCall& call);
Result<ConsumeCall> decode_consume(std::string_view body);
// `limits` travel only with an empty list. The decoder adds them to `*limits`, if that is not null.
std::string encode(const std::vector<LeasedRecord>& records, DeliveryLimits limits = 0,
                   const OwnerState& owner = {});
Result<std::vector<LeasedRecord>> decode_leased(std::string_view body,
                                                DeliveryLimits* limits = nullptr,
                                                OwnerState* owner = nullptr);

struct SettleCall {
  std::string topic;
  Incarnation incarnation{0};
  Settlement how;
  std::vector<ReceiptHandle> handles;
};
std::string encode(const SettleCall& call);
Result<SettleCall> decode_settle(std::string_view body);
// One outcome per handle, in their order. already_acked() keeps its identity.
std::string encode(const std::vector<Result<void>>& outcomes);
Result<std::vector<Result<void>>> decode_settled(std::string_view body);

// Takes back leases that no client has seen: those of the consume `calls`, and the
// `handles`. The answer has one outcome for each of the `partitions`, in the form of the answer to
// a settlement.
struct RevokeCall {
  std::string topic;
  Incarnation incarnation{0};
  std::vector<PartitionId> partitions = {};
  std::vector<std::uint64_t> calls = {};
  std::vector<ReceiptHandle> handles = {};
};
std::string encode(const RevokeCall& call);
Result<RevokeCall> decode_revoke(std::string_view body);

struct ReplayCall {
  TopicPartition partition;
  Incarnation incarnation{0};
  Offset offset{0};
};
std::string encode(const ReplayCall& call);
Result<ReplayCall> decode_replay(std::string_view body);
std::string encode(const std::optional<StoredRecord>& record);
Result<std::optional<StoredRecord>> decode_replayed(std::string_view body);

struct StatsCall {
  std::string topic;
  Incarnation incarnation{0};
  std::vector<PartitionId> partitions;
};
struct PartitionStat {
  PartitionId index{0};
  std::uint64_t segments = 0;
  Offset oldest_offset{0};
  Offset next_offset{0};
  Offset high_watermark{0};
  std::uint64_t size_bytes = 0;
  std::int64_t oldest_segment_at_s = 0;            // Unix seconds; 0: unknown
  std::optional<ConsumerProgress> consumers = {};  // for all partitions of an answer, or for none
  std::string commits_wait = {};                   // sent only together with `consumers`
  std::uint64_t upload_lag_bytes = 0;              // likewise
  std::uint64_t upload_lag_ms = 0;
  friend bool operator==(const PartitionStat&, const PartitionStat&) = default;
};
std::string encode(const StatsCall& call);
Result<StatsCall> decode_stats(std::string_view body);
std::string encode(const std::vector<PartitionStat>& stats);
Result<std::vector<PartitionStat>> decode_stats_answer(std::string_view body);

// Subscribes the caller, for `ttl_ms`, to notifications that these topics may have messages.
struct InterestCall {
  std::uint64_t ttl_ms = 0;
  std::vector<std::string> topics;
};
std::string encode(const InterestCall& call);
Result<InterestCall> decode_interest(std::string_view body);

// Notifies a subscriber that each topic may have `records` more messages.
struct WakeCall {
  struct Topic {
    std::string name;
    std::uint64_t records = 0;
    std::optional<PartitionId> partition = {};  // nullopt: unknown; a topic may be listed for each
  };
  std::vector<Topic> topics;
};
std::string encode(const WakeCall& call);
Result<WakeCall> decode_wake(std::string_view body);

// Encodes an error as a response body: {"code":"busy","error":"…","reasons":"…"}. decode_error()
// turns a body of any other shape into `internal`, with the truncated bytes as its text.
std::string encode_error(const Error& error);
// Encodes the error for a consume of any partition that found no message and could not read
// `unavailable_partitions` of the owner's partitions.
std::string encode_error(const Error& error, std::uint32_t unavailable_partitions);
std::optional<std::uint32_t> decode_unavailable_partitions(std::string_view body);
Error decode_error(std::string_view body);

}  // namespace narad::wire
