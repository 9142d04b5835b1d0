#pragma once
// The types of the routes that act on a topic as a work queue: backlog, peek, purge, redrive, one
// message, consumers and keys. Pure.
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "pkg/client/types.h"

namespace narad::client {

// The messages of a topic that are not settled. Those in an ingress WAL are not counted.
struct Backlog {
  std::string topic;
  std::uint64_t messages = 0;
  // These four are the parts of `messages`.
  std::uint64_t ready = 0;
  std::uint64_t in_flight = 0;
  std::uint64_t delayed = 0;                 // waiting for the end of a delay or a backoff
  std::uint64_t exhausted = 0;               // waiting for the dead-letter topic
  std::uint32_t partitions_unavailable = 0;  // they are not counted
  // These three are not set by backlog_of(), or if the server does not report them. The rates cover
  // the last 5 to 10 seconds.
  std::optional<double> produced_per_second{};
  std::optional<double> settled_per_second{};
  std::optional<std::uint64_t> consumers{};  // that have polled in the last five minutes
  bool paused = false;
  // The part of `ready` that waits for its key. Only for an ordered topic, and not from
  // backlog_of().
  std::optional<std::uint64_t> behind_key{};
  // These three are not set by backlog_of(). The sizes are those of one copy.
  std::uint64_t size_bytes = 0;
  std::optional<std::uint64_t> finished_bytes{};  // the part that settled messages take, if known
  std::string full{};  // the setting whose limit the topic has reached, or empty
  // Like the other rates. Failures are nacks, rejects and expiries.
  std::optional<double> failed_per_second{};
  std::optional<double> dead_lettered_per_second{};
  // The messages that a child has yet to get from its parent, such as those of a delay child that
  // are not due. They are no part of `messages`. Not from backlog_of().
  std::optional<std::uint64_t> in_parent{};
  bool in_parent_complete = true;  // every partition of the parent is counted

  bool complete() const { return partitions_unavailable == 0; }
};

struct BacklogPage {
  std::vector<Backlog> topics;
  std::string next_page_token;  // empty on the last page
};

// Adds up the partitions of a topic from Client::topic(), or takes only one of them.
Backlog backlog_of(const TopicInfo& topic, std::optional<PartitionId> only = {});

inline constexpr std::uint32_t kPeekMax = 1'000;

// A message must meet every condition that is not empty. Letter case matters.
struct MessageFilter {
  std::string key{};       // in a redrive, it must be UTF-8, like the others
  std::string source{};    // the topic that a dead letter comes from
  std::string reason{};    // within its reason, its detail, or the reason of the last nack
  std::string contains{};  // within the payload
  std::string cause{};     // Cause::id

  bool empty() const { return *this == MessageFilter(); }
  friend bool operator==(const MessageFilter&, const MessageFilter&) = default;
};
// Returns the parameters, each with a leading '&'.
std::string filter_query(const MessageFilter& filter);
// Writes a JSON object.
void write_filter(json::Writer& w, const MessageFilter& filter);

struct PeekOptions {
  std::optional<PartitionId> partition{};
  std::string state{};        // as in Peeked; empty: any
  std::uint32_t limit = 100;  // up to kPeekMax
  std::string page_token{};
  MessageFilter filter{};  // Client::peek() returns conflict if the server would ignore it
};

// The consumer that has a lease. The fields are those of a Consumer.
struct Holder {
  std::string user{}, client{}, address{}, api{};
};

struct Peeked {
  Received message;  // has no receipt handle; its delivery count is that of the deliveries so far
  std::string state{};           // "ready", "leased", "delayed" or "exhausted"
  std::int64_t ready_at_ms = 0;  // Unix time at which a delayed message becomes ready
  bool behind_key = false;       // it is ready, but waits for another message of its key
  std::string reason{};          // of its last nack or reject, if that is known
  std::optional<Holder> holder{};
};

struct UnreadPartition {
  PartitionId partition{0};
  std::string error{};
};

// A page may be short or empty and still have a successor.
struct PeekPage {
  std::vector<Peeked> messages;
  std::string next_page_token;  // empty on the last page
  std::vector<UnreadPartition> unavailable_partitions;
  std::optional<std::uint64_t> examined{};  // with a filter: the messages that this page has tried
};

// The dead letters that have one source, one reason and a similar detail. The messages that are no
// dead letters have a cause with an empty source and reason.
struct Cause {
  std::string id{};
  std::string source{}, reason{};
  std::string detail{};  // with "*" for the words in which they differ
  std::uint64_t messages = 0;
  std::uint64_t returnable = 0;  // ready, and with a source that still exists
  std::int64_t first_at_ms = 0, last_at_ms = 0;
};

struct CauseSummary {
  std::vector<Cause> causes{};       // the most messages first
  std::uint64_t other_messages = 0;  // whose causes did not fit
  std::vector<UnreadPartition> unavailable_partitions{};
};

// Where to look first for the message with a given id. If it is there, other copies with that id
// are not searched for.
struct MessageLocation {
  std::optional<PartitionId> partition{};
  std::optional<Offset> offset{};  // needs `partition`
};

// The polls of one user, client name and address.
struct Consumer {
  std::string user{};    // empty without security
  std::string client{};  // see ClientOptions::name
  std::string address{};
  std::string api{};  // "native" or "sqs"
  std::int64_t last_poll_at_ms = 0;
  std::uint64_t waiting_polls = 0;
  std::uint64_t deliveries = 0;  // since the nodes began to remember it
  // The rates cover up to a minute, and the nacks include rejects.
  std::optional<std::uint64_t> in_flight{};
  double acks_per_second = 0, nacks_per_second = 0, expiries_per_second = 0;
};

struct UnavailableNode {
  std::string node{};
  std::string error{};
};

struct ConsumerList {
  std::vector<Consumer> consumers{};
  bool truncated = false;  // there are more than the nodes remember or list
  std::vector<UnavailableNode> unavailable_nodes{};  // their consumers are missing
  std::uint32_t partitions_unavailable = 0;          // their leases are missing

  bool complete() const {
    return !truncated && unavailable_nodes.empty() && partitions_unavailable == 0;
  }
};

struct KeysOptions {
  std::uint32_t limit = 20;   // 1 to 100
  bool by_in_flight = false;  // otherwise the keys with the most waiting messages come first
};

// The unsettled messages of one key in one partition of a fair topic.
struct KeyLoad {
  std::string key{};  // any bytes; empty: the messages without a key
  PartitionId partition{0};
  std::uint64_t waiting = 0;  // ready, including those that a limit holds back
  std::uint64_t in_flight = 0;
  std::uint64_t delayed = 0;                  // for a delay, a backoff or the dead-letter topic
  std::vector<std::string> limits_reached{};  // the names of those settings
};

struct KeyList {
  std::vector<KeyLoad> keys{};
  std::uint64_t total_keys = 0;          // that have unsettled messages
  std::uint64_t unscanned_messages = 0;  // no key counts them yet
  std::vector<UnreadPartition> unavailable_partitions{};
};

struct PurgeOptions {
  bool dry_run = false;     // only count the messages
  bool partial = false;     // purge what can be reached instead of failing
  bool forget_ids = false;  // empty the deduplication window too
};

struct DiscardOptions {
  MessageFilter filter{};  // must not be empty
  std::string state{};     // as in Peeked; empty: any
  std::optional<PartitionId> partition{};
  bool dry_run = false;  // only count
};

// The result of a purge or a discard.
struct Purged {
  std::uint64_t messages = 0;
  std::vector<std::string> obstacles{};  // the nodes and partitions that may still hold messages

  bool complete() const { return obstacles.empty(); }
};

struct RedriveOptions {
  std::string to{};         // empty: each message returns to its source
  std::uint64_t count = 0;  // the most messages to move; 0: all
  std::uint64_t rate = 0;   // messages per second; 0: no limit
  // If set, only the messages with these ids are moved. The server refuses an empty list, and more
  // than kRedriveIdsMax.
  std::optional<std::vector<MessageId>> ids{};
  MessageFilter filter{};  // in place of `ids`
};
inline constexpr std::size_t kRedriveIdsMax = 1'000;

struct RedrivePreview {
  std::uint64_t total = 0;    // the messages that are selected
  std::uint64_t movable = 0;  // those that are ready and have a target, up to the count
  bool complete = true;       // every partition is counted to its end
  std::vector<MessageId> missing_ids{};
};

struct Redrive {
  std::uint64_t id = 0;
  std::string topic{};  // the dead-letter topic
  std::string state{};  // "running", "done", "cancelled" or "failed"
  RedriveOptions options{};
  std::string user{};
  std::int64_t started_at_ms = 0;
  std::uint64_t total = 0;  // the backlog at the start, or the messages that were selected
  std::uint64_t moved = 0;
  std::uint64_t refused = 0;            // by their target; they stay
  std::uint64_t skipped = 0;            // they were leased, delayed or exhausted; they stay
  std::vector<std::string> refusals{};  // the reasons for the first refused messages
  std::vector<PartitionId> unavailable_partitions{};  // left out; their owners were down
  std::string problem{};                              // why it waits, or why it has failed
  // Those of `options.ids` that no message had at the start. The server keeps both lists only for
  // the topic's latest redrive.
  std::vector<MessageId> missing_ids{};

  bool running() const { return state == "running"; }
  // Returns whether it has ended, found every id, and left no message behind that it was asked to
  // move.
  bool succeeded() const {
    if (!missing_ids.empty()) return false;
    const bool left_none = refused == 0 && skipped == 0 && unavailable_partitions.empty();
    return state == "done" && (left_none || (options.count != 0 && moved >= options.count));
  }
};

std::string encode_redrive(const RedriveOptions& options);
// The body of a reschedule. A delay is rounded up to a millisecond.
std::string encode_reschedule(std::chrono::nanoseconds delay, bool force = false);
std::string encode_reschedule(UnixMillis deliver_at, bool force = false);

// The decoders behave like those of types.h.
Result<BacklogPage> decode_backlog_page(std::string text);
Result<PeekPage> decode_peek_page(std::string text);
Result<Peeked> decode_peeked(std::string text);
Result<ConsumerList> decode_consumers(std::string text);
Result<KeyList> decode_keys(std::string text);
// Adds a page to the summary, and returns the token of the next.
Result<std::string> add_causes(CauseSummary& summary, std::string text);
Result<RedrivePreview> decode_redrive_preview(std::string text);
Result<Purged> decode_purged(std::string text);
Result<Redrive> decode_redrive(std::string text);
Result<std::vector<Redrive>> decode_redrives(std::string text);

}  // namespace narad::client
