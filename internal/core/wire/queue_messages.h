#pragma once
// Binary bodies of the calls with which a node lists, finds or changes the messages of a topic on
// other nodes, in the style of broker_messages.h. Pure.
#include <string>
#include <string_view>

#include "internal/core/model/queues/expiring.h"
#include "internal/core/model/queues/fairness.h"
#include "internal/core/model/queues/queue.h"
#include "pkg/base/result.h"

namespace narad::wire {

inline constexpr std::uint32_t kPeekRecordsMax = 1000;

struct PeekCall {
  TopicPartition partition;
  Incarnation incarnation{0};
  PeekRange range;
};
std::string encode(const PeekCall& call);
Result<PeekCall> decode_peek(std::string_view body);
std::string encode(const PeekPage& page);
Result<PeekPage> decode_peek_page(std::string_view body);

// Waits up to `wait_ms` until the receiver has dispatched the messages of the topic that it had
// accepted before the call. The answer counts those that are left.
struct WalWaitCall {
  std::string topic;
  Incarnation incarnation{0};
  std::uint32_t wait_ms = 0;
  // The answer then has the bit kMirrorMayRepeat if the receiver is about to dispatch
  // another node's messages again, and kWalMayRepeat if its crash could repeat its own.
  bool asks_for_repeats = false;
};
inline constexpr std::uint64_t kMirrorMayRepeat = std::uint64_t{1} << 62U;
inline constexpr std::uint64_t kWalMayRepeat = std::uint64_t{1} << 61U;
std::string encode(const WalWaitCall& call);
Result<WalWaitCall> decode_wal_wait(std::string_view body);

// Settles the records below `end`, so a call that arrives late cannot reach newer ones. The answer
// counts the records that were not settled. A call without `end` changes nothing, and its answer
// is the high watermark, once that covers every committed record.
struct PurgeCall {
  TopicPartition partition;
  Incarnation incarnation{0};
  RaftIndex ownership{0};  // Assignment::owned_by_move when `end` was read
  std::optional<Offset> end = {};
  bool forgets_ids = false;
};
std::string encode(const PurgeCall& call);
Result<PurgeCall> decode_purge(std::string_view body);

// Settles the records of one page of a search. As in a purge, a call without `end`
// changes nothing, and no call reaches the records from `end` on. The filter is never empty.
struct DiscardCall {
  TopicPartition partition;
  Incarnation incarnation{0};
  RaftIndex ownership{0};  // Assignment::owned_by_move when `end` was read
  MessageFilter filter = {};
  std::optional<MessageState> state = {};
  bool dry_run = false;
  Offset from{0};
  std::optional<Offset> end = {};
};
struct DiscardProgress {
  std::uint64_t records = 0;  // that this call has settled, or would have
  Offset next{0};             // the discard is complete once this has reached `end`
  Offset end{0};              // that of the call, or else the high watermark
};
std::string encode(const DiscardCall& call);
Result<DiscardCall> decode_discard(std::string_view body);
std::string encode(const DiscardProgress& progress);
Result<DiscardProgress> decode_discard_progress(std::string_view body);

// The answer is a PeekPage. It covers every record that was committed before the call.
struct SearchCall {
  TopicPartition partition;
  Incarnation incarnation{0};
  IdSearch search;
};
std::string encode(const SearchCall& call);
Result<SearchCall> decode_search(std::string_view body);

// The answer counts the records that were changed.
struct ChangeCall {
  TopicPartition partition;
  Incarnation incarnation{0};
  MessageChange change;
};
std::string encode(const ChangeCall& call);
Result<ChangeCall> decode_change(std::string_view body);

// The answer is the time in milliseconds from the commit of the oldest unsettled record until the
// last one is due.
struct WaitSpanCall {
  TopicPartition partition;
  Incarnation incarnation{0};
};
std::string encode(const WaitSpanCall& call);
Result<WaitSpanCall> decode_wait_span(std::string_view body);

// The answer counts the unsettled records that the retention would delete.
struct ExpiringCall {
  TopicPartition partition;
  Incarnation incarnation{0};
  std::int64_t retention_ms = 1;  // positive
};
std::string encode(const ExpiringCall& call);
Result<ExpiringCall> decode_expiring(std::string_view body);
std::string encode(const ExpiringCount& count);
Result<ExpiringCount> decode_expiring_count(std::string_view body);

// Lists the busiest keys of a fair topic's partition.
struct KeysCall {
  TopicPartition partition;
  Incarnation incarnation{0};
  std::uint32_t most = 1;  // up to kListedKeysMax
  KeyOrder order = KeyOrder::waiting;
};
std::string encode(const KeysCall& call);
Result<KeysCall> decode_keys(std::string_view body);
std::string encode(const KeyList& list);
Result<KeyList> decode_key_list(std::string_view body);

std::string encode_count(std::uint64_t count);
Result<std::uint64_t> decode_count(std::string_view body);

}  // namespace narad::wire
