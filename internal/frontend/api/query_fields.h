#pragma once
// Parsers for the query parameters of each route. They are pure functions that return the parsed
// values, or an invalid_argument error whose text becomes the 400 response.
#include <optional>
#include <string>

#include "internal/core/model/queues/queue.h"
#include "internal/frontend/api/broker.h"
#include "internal/frontend/api/options.h"
#include "internal/operations/interface/admin.h"
#include "pkg/http/query.h"

namespace narad::api {

struct ListQuery {
  std::size_t limit = 100;  // 1 to 1000
  std::string page_token;
};
Result<ListQuery> parse_list_query(http::Query query);

// Parses `partition` for GET /v1/topics/{topic}. An empty value counts as absent.
Result<std::optional<std::uint64_t>> parse_stats_query(http::Query query);

// Parses a parameter that is true, 1, false or 0. Returns false if it is absent.
Result<bool> parse_switch(const http::Query& query, std::string_view name);

struct Schedule {
  std::chrono::milliseconds delay{0};
  std::optional<UnixMillis> deliver_at = {};
};
struct ProduceQuery {
  std::string key;                         // any bytes; empty if none is given
  std::optional<std::uint64_t> partition;  // not yet checked against the topic
  Schedule schedule = {};
  std::string deduplication_id = {};
};
// Parses `delay` or `deliver_at` for any produce route, rounded up to a millisecond.
Result<Schedule> parse_schedule(const http::Query& query);
// Returns 0 for a time in the past, and fails for one beyond kMessageDelayMax.
Result<std::chrono::milliseconds> delay_until(UnixMillis due, UnixMillis now);
Result<ProduceQuery> parse_produce_query(http::Query query);
// Parses `partition` for a batch.
Result<std::optional<std::uint64_t>> parse_batch_query(http::Query query);

struct ConsumeQuery {
  std::optional<std::uint64_t> partition;
  std::optional<Offset> offset;      // replay
  std::optional<std::uint32_t> max;  // if set, the response is a list
  Nanos wait{0};                     // clamped
  bool wait_clamped = false;         // the request asked for a longer wait
  bool local_only = false;
  bool base64 = false;
  std::optional<std::chrono::milliseconds> visibility = {};
};
Result<ConsumeQuery> parse_consume_query(http::Query query, const Options& options);

struct SettleQuery {
  ReceiptHandle handle;
  Settlement how = {};
};
// What a settle request says besides its handles, in the query or in the body.
struct SettleFields {
  SettleMode mode = SettleMode::ack;
  std::optional<std::string> delay = {}, visibility = {}, reason = {};
  bool late = false;
};
Result<SettleMode> parse_settle_mode(std::string_view text);
// Fails for a field that the mode does not take. Durations are rounded up to a millisecond, and a
// long or invalid reason is mended.
Result<Settlement> resolve_settlement(const SettleFields& fields);
// Parses `mode` or `extend`, and the other SettleFields.
Result<Settlement> parse_settlement(const http::Query& query);
Result<SettleQuery> parse_settle_query(http::Query query);
// Refuses a query that reports no failure although its sender may have meant one.
Result<void> check_clear_outcome(const http::Query& query);

// The conditions of a search or a redrive, in the query or in the body.
struct FilterFields {
  std::optional<std::string> key = {}, source = {}, reason = {}, contains = {}, cause = {};
};
Result<MessageFilter> resolve_filter(const FilterFields& fields);

struct PeekQuery {
  std::uint64_t partition = 0;  // where to begin; not yet checked against the topic
  Offset offset{0};
  bool one_partition = false;
  std::uint32_t limit = 100;  // 1 to kConsumeMax
  std::optional<MessageState> state = {};
  bool base64 = false;
  MessageFilter filter = {};
};
Result<PeekQuery> parse_peek_query(http::Query query);

struct KeysQuery {
  std::uint32_t limit = 20;  // 1 to kListedKeysMax
  KeyOrder order = KeyOrder::waiting;
};
Result<KeysQuery> parse_keys_query(http::Query query);

struct MessageQuery {
  std::optional<std::uint64_t> partition;  // not yet checked against the topic
  std::optional<Offset> offset;
  bool base64 = false;
};
Result<MessageQuery> parse_message_query(http::Query query);

struct PurgeQuery {
  bool dry_run = false;
  bool partial = false;
  bool forget_ids = false;
};
Result<PurgeQuery> parse_purge_query(http::Query query);

struct DiscardQuery {
  MessageFilter filter = {};  // never empty
  std::optional<MessageState> state = {};
  std::optional<std::uint64_t> partition = {};  // not yet checked against the topic
  bool dry_run = false;
};
// An empty value is an error, because the discard would lose a condition.
Result<DiscardQuery> parse_discard_query(http::Query query);

struct MovesQuery {
  bool detail = false;                 // query the destinations for progress
  bool history = false;                // include ended moves
  std::size_t limit = kMovesShownMax;  // number of ended moves, 1 to kMovesShownMax
  std::string topic, node;             // filter by topic, source or destination; empty: all
};
Result<MovesQuery> parse_moves_query(http::Query query);

struct DrainQuery {
  bool dry_run = false;
  bool wal_lost = false;  // abandon the messages in the member's ingress WAL
};
Result<DrainQuery> parse_drain_query(http::Query query);

struct ResetQuery {
  bool dry_run = false;
  bool accept_loss = false;
  std::string to;  // the new owner; empty: any member
  bool from_store = false;
  bool give_up_store = false;
};
Result<ResetQuery> parse_reset_query(http::Query query);

struct PromoteReplicaQuery {
  bool dry_run = false;
  bool accept_loss = false;
  std::string to;                    // empty: the replica that is furthest ahead
  std::optional<RaftIndex> version;  // of the assignment, from an earlier dry run
};
Result<PromoteReplicaQuery> parse_promote_replica_query(http::Query query);
// Parses `page_token` for a comparison of replicas. Returns "" for the first page.
Result<std::string> parse_verify_replicas_query(http::Query query);

// Parses `detail`: whether to query the members for their disk usage.
Result<bool> parse_members_query(http::Query query);
// Parses `hold_ms`: how long to hold a member for a stop.
Result<std::uint64_t> parse_hold_query(http::Query query);
// Parses `skip_dead` for a request to raise the feature level.
Result<bool> parse_raise_query(http::Query query);
// Parses `dry_run` for a rebalance.
Result<bool> parse_rebalance_query(http::Query query);
struct LayoutQuery {
  bool sizes = false;
  bool stale = false;
};
Result<LayoutQuery> parse_layout_query(http::Query query);
// Parses `target`: abort the move only if it has this destination. nullopt means any destination.
Result<std::optional<std::string>> parse_abort_query(http::Query query);

struct PromoteQuery {
  bool dry_run = false;
  wire::PromoteRequest request;  // without the partition and the operator
};
Result<PromoteQuery> parse_promote_query(http::Query query);

// Parses `node`: the node whose moves to pause or resume. Returns "" for all moves.
Result<std::string> parse_pause_query(http::Query query);

// Parses `node`: the node whose quarantined copies or disks to list. nullopt means every member.
Result<std::optional<std::string>> parse_quarantine_query(http::Query query);

struct DiskQuery {
  std::string disk;  // its path or id; never empty
  bool dry_run = false;
};
Result<DiskQuery> parse_disk_query(http::Query query);

struct CopyQuery {
  std::string path;  // of the quarantined copy; never empty
  bool dry_run = false;
  bool accept_loss = false;
};
Result<CopyQuery> parse_copy_query(http::Query query);

// Returns `partition` as an id, or invalid_argument ("invalid partition") if the topic has no such
// partition.
Result<PartitionId> partition_in(const Topic& topic, std::uint64_t partition);

}  // namespace narad::api
