#pragma once
// The forms that a message takes between being accepted and being stored in a partition log.
#include <memory>
#include <string>
#include <vector>

#include "internal/core/model/messages/message_id.h"
#include "internal/core/model/messages/payload.h"
#include "internal/core/model/names.h"

namespace narad {

// The limits of what a producer may send.
inline constexpr std::uint64_t kMessageBytesMax = std::uint64_t{1} << 20;  // payload, JSON body
inline constexpr std::uint64_t kKeyBytesMax = std::uint64_t{64} << 10;     // in a batch

// A produced message, as the ingress WAL holds it. It is immutable and shared from accept to
// commit, so that the payload is never copied between actors.
struct Message {
  Incarnation incarnation{0};  // of the topic, when the message was accepted
  std::string topic;
  PartitionId partition{0};  // home partition: where the key hashes to
  std::string key;           // any bytes; empty: the message has no key
  UnixMillis accepted_at{0};
  Payload payload;
  // Both are empty in the WALs and logs that were written below feature level 10.
  MessageId id = {};
  std::string attributes = {};  // encoded (attributes.h)

  std::size_t bytes() const { return key.size() + payload.size() + attributes.size(); }
};
using MessagePtr = std::shared_ptr<const Message>;

// (origin, sequence) identifies a message permanently. The partition's owner uses the pair to
// recognise a record that is dispatched twice.
struct CommitRecord {
  Sequence sequence{0};
  MessagePtr message;
};

// A record that the ingress WAL holds durably, on its way to a partition.
struct DurableRecord {
  OriginId origin{0};  // epoch of the WAL it was written under; never changes
  Sequence sequence{0};
  MessagePtr message;
};

// Where the messages of a commit come from. That decides how much of a disk the commit may use
// (disks/room_demand.h). The values are sent between nodes.
enum class CommitStep : std::uint8_t {
  produce,
  dead_letter_of_parent,  // its source or its target has children
  copy_to_child,
  dead_letter,
  redrive
};

// One batch that a dispatcher sends to a partition's owner. All records have the same topic,
// incarnation and origin, and their sequences ascend.
struct CommitBatch {
  Incarnation incarnation{0};
  RaftIndex assignment_index{0};  // version of the assignment that the sender acted on
  OriginId origin{0};             // 0: do not deduplicate (fan-out)
  bool rerouted = false;          // from another home partition; never deduplicated here
  std::vector<CommitRecord> records;
  // The sender cannot vouch for the origin's earlier records. The batch is checked for duplicates,
  // but does not raise the origin's mark.
  bool keeps_mark = false;
  CommitStep step = CommitStep::produce;
};

// Where a topic with a deduplication window has stored a message, or the original of a duplicate.
struct Placement {
  Offset offset{0};
  MessageId id = {};
  bool duplicate = false;
  friend bool operator==(const Placement&, const Placement&) = default;
};

struct CommitOutcome {
  Offset first{0};             // of the first record appended (meaningless if appended == 0)
  std::uint32_t appended = 0;  // records written by this call
  std::uint32_t known = 0;     // duplicates: records that were already committed
  std::vector<Placement> places = {};  // for each record, if the topic has a window
};

struct StoredRecord {
  Offset offset{0};
  UnixMillis commit_time{0};
  std::string key;
  std::string payload;
  MessageId id = {};            // empty if it was stored without one
  std::string attributes = {};  // encoded (attributes.h)

  std::size_t bytes() const { return key.size() + payload.size() + attributes.size(); }
  // Returns the id that clients see, given the record's topic and partition.
  MessageId id_at(Incarnation topic, PartitionId partition) const {
    return id.empty() ? place_id(topic, partition) : id;
  }
  MessageId place_id(Incarnation topic, PartitionId partition) const {
    return derived_id(topic, partition, offset, commit_time);
  }
};

// How far the consumers of a partition have come.
struct ConsumerProgress {
  Offset committed_offset{0};   // every record below it is settled
  std::uint64_t backlog = 0;    // retained records that are not acked, including those in flight
  std::uint64_t in_flight = 0;  // leased records
  std::uint64_t delayed = 0;    // waiting for the end of a delay or a backoff
  std::uint64_t exhausted = 0;  // waiting for the dead-letter topic
  // False while a new owner collects the state of its followers. The figures may then be wrong.
  bool complete = true;
  friend bool operator==(const ConsumerProgress&, const ConsumerProgress&) = default;
};

}  // namespace narad
