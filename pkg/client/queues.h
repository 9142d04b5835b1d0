#pragma once
// The types of the routes that act on a whole topic as a work queue: backlog, peek, purge and
// redrive. All but the backlog need feature level 10. Pure.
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
  // These four are the parts of `messages`. An older server counts the last two as ready.
  std::uint64_t ready = 0;
  std::uint64_t in_flight = 0;
  std::uint64_t delayed = 0;                 // waiting for the end of a delay or a backoff
  std::uint64_t exhausted = 0;               // waiting for the dead-letter topic
  std::uint32_t partitions_unavailable = 0;  // they are not counted

  bool complete() const { return partitions_unavailable == 0; }
};

struct BacklogPage {
  std::vector<Backlog> topics;
  std::string next_page_token;  // empty on the last page
};

// Adds up the partitions of a topic from Client::topic(), or takes only one of them.
Backlog backlog_of(const TopicInfo& topic, std::optional<PartitionId> only = {});

inline constexpr std::uint32_t kPeekMax = 1'000;

struct PeekOptions {
  std::optional<PartitionId> partition{};
  std::string state{};        // as in Peeked; empty: any
  std::uint32_t limit = 100;  // up to kPeekMax
  std::string page_token{};
};

struct Peeked {
  Received message;  // has no receipt handle; its delivery count is that of the deliveries so far
  std::string state{};           // "ready", "leased", "delayed" or "exhausted"
  std::int64_t ready_at_ms = 0;  // Unix time at which a delayed message becomes ready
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
};

struct PurgeOptions {
  bool dry_run = false;  // only count the messages
  bool partial = false;  // purge what can be reached instead of failing
};

struct Purged {
  std::uint64_t messages = 0;
  std::vector<std::string> obstacles{};  // the nodes and partitions that may still hold messages

  bool complete() const { return obstacles.empty(); }
};

struct RedriveOptions {
  std::string to{};         // empty: each message returns to its source
  std::uint64_t count = 0;  // the most messages to move; 0: all
  std::uint64_t rate = 0;   // messages per second; 0: no limit
};

struct Redrive {
  std::uint64_t id = 0;
  std::string topic{};  // the dead-letter topic
  std::string state{};  // "running", "done", "cancelled" or "failed"
  RedriveOptions options{};
  std::string user{};
  std::int64_t started_at_ms = 0;
  std::uint64_t total = 0;  // the backlog at the start
  std::uint64_t moved = 0;
  std::uint64_t refused = 0;            // by their target; they stay
  std::uint64_t skipped = 0;            // they were leased, delayed or exhausted; they stay
  std::vector<std::string> refusals{};  // the reasons for the first refused messages
  std::vector<PartitionId> unavailable_partitions{};  // left out; their owners were down
  std::string problem{};                              // why it waits, or why it has failed

  bool running() const { return state == "running"; }
  // Returns whether it has ended and left no message behind that it was asked to move.
  bool succeeded() const {
    const bool left_none = refused == 0 && skipped == 0 && unavailable_partitions.empty();
    return state == "done" && (left_none || (options.count != 0 && moved >= options.count));
  }
};

std::string encode_redrive(const RedriveOptions& options);

// The decoders behave like those of types.h.
Result<BacklogPage> decode_backlog_page(std::string text);
Result<PeekPage> decode_peek_page(std::string text);
Result<Purged> decode_purged(std::string text);
Result<Redrive> decode_redrive(std::string text);
Result<std::vector<Redrive>> decode_redrives(std::string text);

}  // namespace narad::client
