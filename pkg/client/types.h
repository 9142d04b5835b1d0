#pragma once
// The request and response types of the HTTP API, with pure functions that encode and decode them.
// Times and sizes use the same units as the JSON fields.
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/ids.h"
#include "pkg/base/result.h"
#include "pkg/client/attributes.h"

namespace narad::client {

// One copy of a partition of a topic that has replicas.
struct PartitionCopy {
  std::string topic;
  std::string role;  // "parent" or "replica"
  std::string owner_node;
  std::optional<std::uint64_t> lag_messages;  // of a replica; not set if it is unknown
};

struct PartitionStats {
  PartitionId index{0};
  std::int64_t segments = 0;
  Offset oldest_offset{0};
  Offset next_offset{0};
  Offset high_watermark{0};
  std::uint64_t size_bytes = 0;
  std::int64_t oldest_segment_at_s = 0;  // Unix seconds; 0 when unknown
  std::string owner_node;
  std::vector<PartitionCopy> copies;  // empty unless the topic has replicas or is one
  // Empty if the owner reported. Otherwise "dead", "unreachable", "unknown" or "unassigned", and
  // the offsets and sizes are 0.
  std::string owner_liveness{};
  // Every message below this offset is acked. Not set if the server does not report it.
  std::optional<Offset> committed_offset{};
  // These three are empty or 0 for a partition with one copy.
  std::vector<std::string> replica_nodes{};  // in order of preference
  std::vector<std::string> in_sync_nodes{};
  std::uint64_t owner_epoch = 0;
  std::string
      commits_wait{};  // why the owner of a replicated partition refuses commits, if it does
  // While its replicas move: the nodes that gain one, and those that lose theirs.
  std::vector<std::string> adding_nodes{};
  std::vector<std::string> removing_nodes{};
  // These four are 0 unless the topic is or was tiered. `size_bytes` counts only local segments.
  std::uint64_t remote_bytes = 0;
  std::uint64_t remote_segments = 0;
  std::uint64_t upload_lag_bytes = 0;  // of the sealed segments that are not uploaded yet
  std::uint64_t upload_lag_ms = 0;     // since the oldest of them was last written
  // The messages that are not settled. Not set if the server does not report it.
  std::optional<std::uint64_t> backlog{};
  // These three are parts of `backlog`. The rest of it is ready.
  std::uint64_t in_flight = 0;  // leased
  std::uint64_t delayed = 0;    // waiting for the end of a delay or a backoff
  std::uint64_t exhausted = 0;  // waiting for the dead-letter topic
  bool complete = true;         // false: its owner is new, and does not know these four figures yet

  bool available() const { return owner_liveness.empty(); }
};

// How long a topic keeps its settled messages for replay, counted from their commit.
struct KeepAcked {
  enum class Mode : std::uint8_t {
    off,  // only the retention deletes them
    time,
    retention,  // the time follows the topic's retention
    forever,
  };
  Mode mode = Mode::off;
  std::int64_t ms = 0;  // with `time`; in a TopicInfo, also with `retention`
  friend bool operator==(const KeepAcked&, const KeepAcked&) = default;
};

// The unsettled messages that a shorter retention deletes.
struct Expiring {
  std::uint64_t messages = 0;
  bool complete = true;  // false if some partitions were not counted
};

struct TopicInfo {
  std::string name;
  std::uint32_t partitions = 0;
  std::int64_t retention_ms = 0;  // 0 = for ever
  std::int64_t visibility_timeout_ms = 0;
  std::int64_t max_in_flight_per_partition = 0;
  std::int64_t max_acked_ahead_per_partition = 0;
  std::int64_t created_at_s = 0;
  std::string owner;
  std::string role;  // "standalone", "parent", "child"
  std::vector<std::string> children;
  std::string parent;
  std::int64_t fanout_delay_ms = 0;
  std::vector<PartitionStats> stats;  // only from Client::topic()
  bool replica = false;
  std::string id{};                  // changes when the topic is deleted and created again
  std::uint32_t schema_version = 0;  // 0 without a schema; only from Client::topic()
  std::string schema{};              // a JSON text; only from Client::topic()
  bool partial = false;              // some of `stats` are not available()
  std::int64_t redelivery_backoff_ms = 0;
  std::uint32_t max_deliveries = 0;  // 0 = no limit
  std::string dead_letter_topic{};
  bool dead_letter_topic_deleted = false;
  std::uint32_t replication_factor = 1;
  std::uint32_t min_in_sync = 1;
  std::uint32_t pending_min_in_sync = 0;  // a higher value that waits for replicas, or 0
  std::int64_t local_retention_ms = 0;    // 0 = not tiered
  double redelivery_backoff_multiplier = 1;
  std::int64_t redelivery_backoff_max_ms = 0;  // 0 = 12 hours
  std::vector<std::string> warnings{};         // about settings that work against each other
  bool paused = false;                         // the topic grants no leases
  std::int64_t deduplication_window_ms = 0;    // 0 = none
  std::string deduplication_scope{};           // with a window: "key" or "topic"
  bool ordered = false;
  KeepAcked keep_acked{};  // `off` also if it follows the retention and that has no effect
  std::int64_t max_backlog_messages = 0;  // 0 = no limit
  std::int64_t max_size_bytes = 0;        // 0 = no limit
  bool fanout_only = false;
  std::optional<Expiring> expiring{};  // only from a change that lowers the retention
  bool fair = false;
  std::int64_t max_in_flight_per_key = 0;  // 0 = no limit
  double max_rate_per_key = 0;             // deliveries per second; 0 = no limit
  bool is_protected = false;
};

struct SchemaVersion {
  std::uint32_t version = 0;
  std::string schema;  // a JSON text
  bool strict = false;
};

struct ChildInfo {
  std::string name;
  std::int64_t delay_ms = 0;
  std::uint64_t lag_messages = 0;  // records of the parent that have not been copied yet
  bool lag_complete = false;       // false until every partition of the parent has reported
  bool replica = false;
};

// What the server does with a request that would give up unsettled messages as a side effect. A
// refusal is a conflict with reasons::kLossNotAccepted.
enum class OnLoss : std::uint8_t { refuse, accept };

struct AttachOptions {
  std::int64_t delay_ms = 0;
  bool from_earliest = false;  // also copy the records that the parent still retains
};

struct TopicPage {
  std::vector<TopicInfo> topics;
  std::string next_page_token;  // empty on the last page
};

// 0 and empty mean "the server's default".
struct NewTopic {
  std::string name{};
  std::uint32_t partitions = 0;
  std::int64_t retention_ms = 0;  // -1 = for ever
  std::int64_t visibility_timeout_ms = 0;
  std::int64_t max_in_flight_per_partition = 0;
  std::int64_t max_acked_ahead_per_partition = 0;
  std::string parent{};
  std::int64_t fanout_delay_ms = 0;
  std::string schema{};        // a JSON text
  bool from_earliest = false;  // with a parent: see AttachOptions
  bool replica = false;        // with a parent and no delay
  std::int64_t redelivery_backoff_ms = 0;
  std::uint32_t max_deliveries = 0;  // set this and `dead_letter_topic`, or neither
  std::string dead_letter_topic{};
  std::uint32_t replication_factor = 0;
  std::uint32_t min_in_sync = 0;
  // If it is not set, only a replica of a tiered topic is tiered. 0 = not tiered.
  std::optional<std::int64_t> local_retention_ms{};
  double redelivery_backoff_multiplier = 0;  // 1 to 100, with at most two decimals
  std::int64_t redelivery_backoff_max_ms = 0;
  bool paused = false;
  std::int64_t deduplication_window_ms = 0;
  std::string deduplication_scope{};  // "key" or "topic"
  bool ordered = false;
  std::optional<KeepAcked> keep_acked{};
  std::int64_t max_backlog_messages = 0;
  std::int64_t max_size_bytes = 0;
  bool fanout_only = false;
  bool fair = false;  // either limit implies it
  std::int64_t max_in_flight_per_key = 0;
  double max_rate_per_key = 0;  // deliveries per second
  bool is_protected = false;
};

// 0 and empty mean "unchanged".
struct TopicChange {
  std::uint32_t partitions = 0;
  std::int64_t retention_ms = 0;
  std::int64_t visibility_timeout_ms = 0;
  std::int64_t max_in_flight_per_partition = 0;
  std::int64_t max_acked_ahead_per_partition = 0;
  std::string schema{};
  // With `schema`: the change is a conflict unless this is the topic's current version.
  std::optional<std::uint32_t> schema_base_version{};
  // These three are unchanged if they are not set. 0 or "" turns the setting off.
  std::optional<std::int64_t> redelivery_backoff_ms{};
  std::optional<std::uint32_t> max_deliveries{};
  std::optional<std::string> dead_letter_topic{};
  std::uint32_t min_in_sync = 0;
  std::uint32_t replication_factor = 0;
  std::optional<std::int64_t> local_retention_ms{};  // unchanged if not set; 0 stops the uploads
  // These two are unchanged if they are not set. A multiplier of 1 keeps the backoff constant, and
  // a maximum of 0 stands for 12 hours.
  std::optional<double> redelivery_backoff_multiplier{};
  std::optional<std::int64_t> redelivery_backoff_max_ms{};
  std::optional<bool> paused{};  // unchanged if not set
  // Only for a topic that has a window.
  std::int64_t deduplication_window_ms = 0;
  std::string deduplication_scope{};
  // The rest is unchanged if it is not set. A limit of 0 is none.
  std::optional<KeepAcked> keep_acked{};
  std::optional<std::int64_t> max_backlog_messages{};
  std::optional<std::int64_t> max_size_bytes{};
  std::optional<bool> fanout_only{};
  std::optional<bool> fair{};
  std::optional<std::int64_t> max_in_flight_per_key{};
  std::optional<double> max_rate_per_key{};
  std::optional<bool> is_protected{};  // only an admin may turn it off
};

struct Received {
  std::string topic;
  PartitionId partition{0};
  Offset offset{0};
  std::string key;      // any bytes; empty if the message has no key
  std::string payload;  // byte for byte what was produced
  std::int64_t timestamp_s = 0;
  std::string receipt_handle;  // empty on replay
  // 1 on the first delivery. 0 on replay.
  std::uint32_t delivery_count = 0;
  MessageId id{};
  std::vector<Header> headers{};
  std::optional<DeadLetter> dead_letter{};
  // When the lease ends at the earliest, in Unix time by the server's clock. 0 if it is unknown.
  std::int64_t lease_expires_at_ms = 0;
  std::string deduplication_id{};  // empty unless the topic has a window
};

struct BatchRecord {
  std::string key;  // any bytes; empty: the message has no key
  std::string value{};
  std::vector<Header> headers{};
  std::chrono::nanoseconds delay{0};  // until it may be delivered; at most kDelayMax
  MessageId id{};                     // empty: the server makes one
  // Instead of `delay`: when it may be delivered, by the server's clock. A time in the past means
  // now.
  std::optional<UnixMillis> deliver_at{};
  // Only for a topic with a deduplication window. Empty: the text of the id serves.
  std::string deduplication_id{};
  // For a dead letter that is restored: where it came from, the latest last. A redrive returns it
  // there only if this user may produce to that topic.
  std::vector<DeadLetter> dead_letters{};

  bool has_attributes() const {
    return !headers.empty() || delay != delay.zero() || !id.empty() || deliver_at;
  }
};

inline constexpr std::size_t kBatchRecordsMax = 10'000;
inline constexpr std::size_t kBatchBytesMax = std::size_t{16} << 20;
inline constexpr std::size_t kMessageBytesMax = std::size_t{1} << 20;
inline constexpr std::size_t kAckHandlesMax = 1'000;
inline constexpr std::size_t kConsumeMax = 1'000;
inline constexpr std::size_t kReasonBytesMax = 256;

// A nack counts as a failed delivery, and a release does not. A reject sends the message to the
// dead-letter topic at once.
enum class AckMode : std::uint8_t { ack, extend, nack, release, reject };
std::string_view to_string(AckMode mode);

struct AckResult {
  std::string handle;
  int status = 0;       // the status that a single call would return: 204, 400, 410, 503
  std::string code{};   // with 410: kAlreadyAcked or kLeaseLost; empty if the server does not say
  std::string error{};  // with 409: the reason
};
// The message is acked, for example by an earlier call whose response was lost.
inline constexpr std::string_view kAlreadyAcked = "already_acked";
// The lease ended without an ack, so the message may be delivered again.
inline constexpr std::string_view kLeaseLost = "lease_lost";

struct MemberInfo {
  std::string id;
  std::string addr;
  std::string status;  // "alive" or "dead"
  bool draining = false;
  std::int64_t owned_partitions = 0;
  std::int64_t outbound_moves = 0;
  std::int64_t followed_partitions = 0;     // replicas of partitions that other members own
  std::int64_t out_of_sync_partitions = 0;  // those of them that are not in sync
  std::string zone{};
};

// ---- bodies (pure; used by Client and by tests) -----------------------------------------------

// `NRB1`, u32 count, then per record u32 key length, u32 value length, key, value. If a record
// has_attributes(), the batch has the format `NRB2`, which docs/http-api.md describes.
// REQUIRES: every record fits_binary_batch().
// REQUIRES, for all batch encoders: the headers and delays are within their limits.
std::string encode_batch(const std::vector<BatchRecord>& records);
// NDJSON with keys and values in base64.
std::string encode_text_batch(const std::vector<BatchRecord>& records);
// The binary formats have no `deliver_at` or `deduplication_id`, and their delay is a u32 of
// milliseconds (49 days).
bool fits_binary_batch(const BatchRecord& record);
std::string encode_new_topic(const NewTopic& topic);
std::string encode_topic_change(const TopicChange& change);
std::string encode_attach(std::string_view child, const AttachOptions& options);

// The decoders ignore unknown members, which a newer server may add. They return data_loss if the
// text is not JSON or lacks a required member.
Result<TopicInfo> decode_topic(std::string text);
Result<TopicPage> decode_topic_page(std::string text);
Result<std::vector<ChildInfo>> decode_children(std::string text);
Result<std::vector<SchemaVersion>> decode_schema_history(std::string text);
// Returns the count in the response to a batch. If `ids` is not null, it receives the messages'
// ids. If `duplicates` is not null either, it receives the
// indices of those that were stored before.
Result<std::uint64_t> decode_accepted(std::string text, std::vector<MessageId>* ids,
                                      std::vector<std::size_t>* duplicates = nullptr);
Result<Received> decode_received(std::string text);
// Decodes an object that has the array `messages`.
Result<std::vector<Received>> decode_received_list(std::string text);
Result<std::vector<AckResult>> decode_ack_results(std::string text);
Result<std::vector<MemberInfo>> decode_members(std::string text);
// Returns the message of an error response: its `error` member, or the body as one short line, or
// "<empty body>". A `hint`, and the `code` of a 410, are appended as ": HINT (CODE)".
std::string error_text(std::string_view body);
// Returns the error for a response with a status of 400 or above. `reason_list` is its
// X-Narad-Reason header; pkg/reasons/reasons.h has the reasons that the error may have.
Error error_of_response(int status, std::string_view reason_list, std::string_view body);
// The same for the result of one handle in a batch.
Error error_of_result(const AckResult& result, AckMode mode);
// The reason of an error that came without a complete response.
inline constexpr ErrorReason kNoResponse{"no_response"};
// Returns whether a write that failed with `error` may have been carried out all the same. Sending
// a produce again can then store its messages twice.
bool may_have_taken_effect(const Error& error);

// Returns the error of a batch with one record, without the number of that record.
Error about_single_record(const Error& error);

// Returns kAlreadyAcked or kLeaseLost for the error of an ack, extend or nack that got a 410.
// Returns "" for any other error, and if the server does not say which.
std::string_view gone_code(const Error& error);
// Returns the record for which Client::produce_batch() was refused, counted from 1. Returns nullopt
// if the error is not about one record.
std::optional<std::size_t> refused_record(const Error& error);

}  // namespace narad::client
