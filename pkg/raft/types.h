#pragma once
// The value types of the Raft core: entries, messages and its output, Ready. Payloads are shared
// and immutable, so copying an entry copies only a pointer.
//
// A replica id is drawn at random when a node's Raft storage is created, and messages and
// configurations refer to replicas, never to nodes. A node whose disk was wiped is therefore a new
// replica, and cannot be confused with the one that cast its earlier votes.
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "pkg/base/bytes.h"
#include "pkg/base/ids.h"
#include "pkg/raft/configuration.h"

namespace narad::raft {

using Index = RaftIndex;  // position in the log, from 1; 0 is before the first entry
using Term = StrongNumber<struct RaftTermTag>;
using Payload = std::shared_ptr<const Bytes>;  // never null in an entry

// REQUIRES: index > 0.
inline Index before(Index index) { return Index(index.value() - 1); }
Payload payload_of(std::string_view text);

enum class EntryKind : std::uint8_t { noop = 0, command = 1, configuration = 2 };

struct Entry {
  Index index;
  Term term;
  EntryKind kind = EntryKind::noop;
  Payload payload;

  std::uint64_t bytes() const { return payload->size() + 32; }  // its weight in flow control
};

// The state that must be durable besides the entries. `commit` is only a hint for the next start,
// and may be stored lazily.
struct HardState {
  Term term;
  ReplicaId vote;  // 0: none in this term
  Index commit;
  friend bool operator==(const HardState&, const HardState&) = default;
};

// Names one immutable snapshot of the applied state. Two snapshots are the same only if all of
// index, term, size and checksum agree; then they have the same bytes.
struct SnapshotMeta {
  Index index;
  Term term;
  Configuration configuration;  // in force at `index`
  std::uint64_t size_bytes = 0;
  std::uint64_t checksum = 0;  // over all its bytes, as the storage computes it

  bool same_as(const SnapshotMeta& other) const {
    return index == other.index && term == other.term && size_bytes == other.size_bytes &&
           checksum == other.checksum;
  }
};

enum class MessageKind : std::uint8_t {
  pre_vote = 1,
  pre_vote_reply,
  vote,
  vote_reply,
  append,
  append_reply,
  heartbeat,
  heartbeat_reply,
  snapshot_chunk,
  snapshot_reply,
  timeout_now,
  read_request,
  read_reply,
};
std::string_view to_string(MessageKind kind);

// One struct for all kinds; which fields a kind uses:
//   pre_vote, vote     index, log_term = last entry of the candidate; force (transfer)
//   *vote_reply        reject
//   append             index, log_term = entry before `entries`; entries; commit
//   append_reply       index = highest entry known to match; or reject with index = the refused
//                      position, hint and hint_term = where to try next
//   heartbeat          commit (at most what the receiver has acknowledged), round
//   heartbeat_reply    round, index = last entry received, stored or not
//   snapshot_chunk     snapshot, offset, length; chunk and chunk_checksum (see fill_chunk)
//   snapshot_reply     snapshot_index, offset = the chunk acknowledged, next_offset;
//                      reject = start again
//   read_request       context
//   read_reply         context, index; reject
struct Message {
  MessageKind kind = MessageKind::heartbeat;
  ReplicaId from;
  ReplicaId to;
  Term term;
  Index index;
  Term log_term;
  Index commit;
  bool reject = false;
  bool force = false;
  Index hint;
  Term hint_term;
  std::uint64_t round = 0;
  std::uint64_t context = 0;
  std::vector<Entry> entries;
  std::shared_ptr<const SnapshotMeta> snapshot;
  Index snapshot_index;
  std::uint64_t offset = 0;
  std::uint64_t next_offset = 0;
  std::uint64_t length = 0;
  Payload chunk;
  std::uint64_t chunk_checksum = 0;
};

// The core only specifies which bytes of a snapshot to send. The sender reads them from the
// snapshot's file and adds them with this function. REQUIRES: m.kind is snapshot_chunk and
// bytes.size() == m.length.
void fill_chunk(Message& m, Payload bytes);
std::uint64_t chunk_checksum(ByteView bytes, std::uint64_t offset);

// Returns a one-line description for transcripts and logs.
std::string describe(const Message& m);
std::string describe(const Entry& e);

enum class Role : std::uint8_t { follower, pre_candidate, candidate, leader };
std::string_view to_string(Role role);

// This replica's status in its current configuration.
enum class Standing : std::uint8_t {
  unknown,   // no configuration yet: waiting to be added
  outside,   // not in it: not yet added, or removed
  replaced,  // the configuration lists its node under another replica id
  learner,
  voter,
};
std::string_view to_string(Standing standing);

struct SoftState {
  Role role = Role::follower;
  Term term;
  ReplicaId leader;  // 0: unknown
  Standing standing = Standing::unknown;
  friend bool operator==(const SoftState&, const SoftState&) = default;
};

struct ProposalId {
  Index index;
  Term term;
  friend auto operator<=>(const ProposalId&, const ProposalId&) = default;
};

// The result of read_index(context). If `index` is not set, the request failed and can be retried.
struct ReadResult {
  std::uint64_t context = 0;
  std::optional<Index> index;
};

// Write `bytes` at `offset` of the staging file of this snapshot (which starts afresh at offset 0).
struct SnapshotWrite {
  std::shared_ptr<const SnapshotMeta> snapshot;
  std::uint64_t offset = 0;
  Payload bytes;
};

// The work that the core has produced since the last Ready. Readies must be stored in order of
// `id`, each in one transaction: hard_state, entries (after deleting stored entries from the first
// one's index on), and snapshot_writes.
struct Ready {
  std::uint64_t id = 0;
  std::optional<HardState> hard_state;
  std::vector<Entry> entries;
  std::vector<SnapshotWrite> snapshot_writes;
  // If false, `messages` may be sent without syncing this Ready.
  bool must_sync = false;
  // May be sent at once.
  std::vector<Message> messages_now;
  // May be sent only after this Ready and all earlier ones are durable.
  std::vector<Message> messages;
  // Set when the staged snapshot is complete. Once this Ready is durable and all delivered entries
  // are applied, verify its checksum. If that fails, change nothing and call snapshot_done(false).
  // Otherwise durably replace the state and the *whole* log with it and call snapshot_done(true).
  // The core adds nothing to the log or the state in the meantime.
  std::shared_ptr<const SnapshotMeta> install;
  // Entries to apply, in order; call applied() afterwards. Each is durable in the log and is
  // delivered exactly once per Core object.
  std::vector<Entry> committed;
  std::vector<ReadResult> reads;
  // This replica's proposals whose outcome it can no longer determine. They may still commit.
  std::vector<ProposalId> unknown;
  std::optional<SoftState> soft_state;  // when changed
};

}  // namespace narad::raft
