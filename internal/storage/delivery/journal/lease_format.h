#pragma once
// The format of `consumer.leases`, the journal of a partition's leases, and of changes to single
// records. It has the header and the entries of consumer_state.h. The header's sequence is the
// owner's epoch, and the entries are numbered consecutively. The first describes the whole state.
// Pure.
//
// Zeros may follow the last entry, and the flags field of an entry is 1 if the entry was written
// together with the one before it.
//
// An entry is a list of operations. Each is a u8 kind and an offset, which is the zigzag varint
// distance from the offset of the operation before it in the entry:
//   1 held:    u64 hash of the key, u32 nonce, varint deliveries, varint length of the lease in ms
//   2 ended:   nothing; the lease is over
//   3 settled: varint number of records, whose leases are over too
//   4 acked:   the same, and a consumer is known to have acked them
//   5 held for an attempt: as 1, and then the u64 attempt
// Those are the operations of version 1, which is only read. Ordered partitions have it that no
// release from 0.14.0 on has written to. Version 2 has these in place of 1 and 5. 7, 8, 10 and 13
// ignore their offset.
//   6 held:    u8 flags, u32 nonce, u64 call, varint deliveries, varint other receives, varint
//              length in ms, and then the u64 key (flag 1) and the u64 attempt (flag 2). Flag 4:
//              doubtful. Flag 8: excused. Flag 16: the varint index of its holder follows. The
//              other flags are free for further fields.
//   7 time:    varint Unix time in ms, from which the following lengths and waits count
//   8 final:   nothing; the owner settles no lease unless it writes another entry
//   9 due:     varint deliveries, varint other receives, varint wait in ms, after a reschedule
//  10 blocked: varint ms for which nothing may be leased, because leases were lost
//  11 forget:  nothing; the records below the offset are not in the deduplication window
//  12 late:    varint number of records, which were committed only at the present time (7)
//  13 holder:  user, client and address, each a varint length and bytes, and u8 1 if it uses SQS.
//              The holders of an entry are indexed from 0.
//  14 reason:  varint index of the text of the record's last nack, and for the entry's next index
//              a varint length and bytes; only in the first entry
#include <map>
#include <string>
#include <vector>

#include "internal/core/model/queues/window_marks.h"
#include "internal/storage/delivery/consumer_state.h"

namespace narad::delivery {

inline constexpr std::uint32_t kLeasesMagic = 0x4c43'524e;  // "NRCL"
inline constexpr const char* kLeasesFileName = "consumer.leases";
// A copy of a damaged journal that no replica could replace.
inline constexpr const char* kUnreadableLeasesFileName = "consumer.leases.unreadable";

// Of two journals of one partition, the one with the higher version is the later.
struct LeaseVersion {
  std::uint64_t epoch = 0;
  std::uint64_t sequence = 0;  // of the last entry; 0: there is no journal
  friend auto operator<=>(const LeaseVersion&, const LeaseVersion&) = default;
};

// A part of an owner's journal, on its way to a file.
struct LeaseUpdate {
  LeaseVersion version;     // of the journal with these bytes
  std::uint64_t after = 0;  // the entry that they follow; 0 if they are a whole file
  std::string bytes = {};
  friend bool operator==(const LeaseUpdate&, const LeaseUpdate&) = default;
};

// Compares the holders, and not the pointers.
struct SharedHolder {
  HolderPtr who;
  friend bool operator==(const SharedHolder& a, const SharedHolder& b) {
    return a.who && b.who ? *a.who == *b.who : a.who == b.who;
  }
};

struct StoredLease {
  Offset offset{0};
  std::uint64_t key = 0;
  std::uint32_t nonce = 0;
  std::uint32_t deliveries = 1;
  std::uint64_t length_ms = 0;
  std::uint64_t attempt = 0;  // see attempts.h
  // Only version 2 has the others.
  std::uint64_t call = kUnnamedCall;
  std::uint32_t uncounted = 0;
  bool doubtful = false;
  UnixMillis since{0};
  bool excused = false;
  SharedHolder holder = {};
  friend bool operator==(const StoredLease&, const StoredLease&) = default;
};

struct StoredDue {
  DeliveryCount count;
  UnixMillis since{0};
  friend bool operator==(const StoredDue&, const StoredDue&) = default;
};

struct LeaseState {
  ConsumerPositions positions;           // all of them only in an ordered partition
  std::vector<OffsetRun> acked = {};     // as in DeliveryHistory
  std::vector<StoredLease> leases = {};  // ascending
  std::vector<StoredDue> dues = {};      // ascending
  bool is_final = false;
  std::uint64_t blocked_ms = 0;
  WindowMarks window = {};
  std::vector<Rejection> reasons = {};  // ascending
  friend bool operator==(const LeaseState&, const LeaseState&) = default;
};
// Returns the offset after the last record that the state refers to. All below it were committed.
Offset reach_of(const LeaseState& state);

// Collects the operations of one entry.
class LeaseEntry {
 public:
  void held(const StoredLease& lease);
  void due(const StoredDue& due);
  void reason(const Rejection& nack);
  void mark_final();
  void blocked(std::uint64_t ms);
  void window(const WindowMarks& marks);
  void ended(Offset offset);
  void settled(OffsetRun records, bool acked);
  // Returns the entry, and begins the next.
  Bytes take(SnapshotId id);

 private:
  void begin(std::uint8_t kind, Offset offset);
  void set_time(UnixMillis time);
  std::size_t index_of(const Holder& holder);

  std::map<Holder, std::size_t> holders_;
  std::map<std::string, std::size_t> reasons_;
  std::optional<UnixMillis> time_;
  Bytes bytes_ = Bytes(kJournalEntryHeaderBytes);
  Offset last_{0};
};

// Returns a whole file with one entry. REQUIRES: the version's sequence is not 0.
Bytes encode_leases(std::uint64_t identity, LeaseVersion version, const LeaseState& state);

// Returns consecutive entries, of which all but the first are marked as written with it.
Bytes as_one_write(ByteView entries, std::uint64_t identity);

struct DecodedLeases {
  // A file is intact if only its last write is incomplete, which is normal after a crash.
  Readability readability = Readability::damaged;
  std::string problem;
  std::uint64_t identity = 0;  // if the header verifies
  // These describe the entries before the first that does not verify.
  LeaseVersion version;
  LeaseState state;

  // Whether it may lack committed entries, given the last version that is known to have been
  // durable.
  bool is_suspect(LeaseVersion confirmed) const {
    return readability != Readability::intact || version < confirmed;
  }
};
// A file of another `identity` counts as damaged and empty. 0 accepts any.
DecodedLeases decode_leases(ByteView file, std::uint64_t identity);
// Returns a whole file with what could be decoded. It is damaged if the original was.
Bytes encode_again(std::uint64_t identity, const DecodedLeases& decoded);
// Removes the offsets at or above `hwm`.
void clamp_leases(LeaseState& state, Offset hwm);

}  // namespace narad::delivery
