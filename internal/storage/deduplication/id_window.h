#pragma once
// IdWindow remembers where the recent messages of a partition are, by the digests of their
// deduplication ids. Pure.
#include <array>
#include <boost/unordered/unordered_flat_set.hpp>
#include <deque>
#include <optional>
#include <string_view>

#include "internal/core/model/messages/message.h"
#include "pkg/base/text.h"

namespace narad::deduplication {

// 128 bits, so that no two ids of a window share one by chance.
using Digest = std::array<std::uint64_t, 2>;
// `key` is empty for the scope `topic`. `seeds` are random, and the same for a whole window.
Digest digest_of(const Digest& seeds, std::string_view key, std::string_view deduplication_id);

// Returns how long ago a record was stored, by this node's wall clock.
Nanos age_of(const StoredRecord& record, UnixMillis now, std::int64_t window_ms);

class IdWindow {
 public:
  static constexpr std::uint64_t kBytesPerId = 64;

  std::optional<Placement> find(const Digest& digest) const;
  // A later record with the same digest replaces an earlier one. `at` is a monotonic time.
  // `is_copy` only decides whether copies() counts the record.
  void add(const Digest& digest, Offset offset, const MessageId& id, Nanos at,
           bool is_copy = false);
  // Forgets the ids that were stored at or before `at`.
  void expire(Nanos at);
  // Forgets the ids of the records below `end`. The next expire() frees their memory.
  void forget_below(Offset end) { forgotten_below_ = end; }

  std::size_t size() const { return entries_.size(); }
  std::size_t copies() const { return copies_; }
  std::optional<Nanos> oldest() const;

 private:
  struct Entry {
    Digest digest;
    std::uint64_t offset_value : 63;
    std::uint64_t is_copy : 1;
    MessageId id;
    Nanos at;
    Offset offset() const { return Offset(offset_value); }
  };
  // Hashes and compares entries by their digests.
  struct ByDigest {
    using is_transparent = void;
    static const Digest& of(const Digest& digest) { return digest; }
    static const Digest& of(const Entry* entry) { return entry->digest; }
    std::size_t operator()(const auto& item) const { return of(item)[0]; }
    bool operator()(const auto& a, const auto& b) const { return of(a) == of(b); }
  };

  Offset forgotten_below_{0};
  std::size_t copies_ = 0;
  std::deque<Entry> entries_;  // oldest first
  boost::unordered_flat_set<const Entry*, ByDigest, ByDigest> index_;
};

}  // namespace narad::deduplication
