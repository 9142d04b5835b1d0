#pragma once
// The facts about a stopped node's disks from which a repair is planned. read_disks.h collects
// them. Pure.
#include <optional>
#include <string>
#include <vector>

#include "internal/cluster/metastore/state.h"
#include "internal/messages/ingress/wal_format.h"
#include "internal/offline/repair/plan.h"
#include "internal/storage/datadir/identity.h"

namespace narad::repair {

enum class Health : std::uint8_t {
  intact,
  missing,
  damaged,
  newer,  // written by a newer release, and therefore never changed
};

// A small file. `value` is set if it is intact. It is also set if only the file's version field is
// damaged, which the checksum proves; `corrected` is then the file with the right version.
template <class T>
struct Stored {
  Health health = Health::missing;
  std::optional<T> value = std::nullopt;
  std::optional<Bytes> corrected = std::nullopt;
};

// ---- partitions -------------------------------------------------------------------------------

struct SegmentFacts {
  Offset base{0};
  std::optional<LogId> log;  // nothing if its control frame does not verify
  bool has_digests = false;
};

struct ConsumerFacts {
  std::vector<std::string> files;        // those that exist
  std::vector<Incarnation> written_for;  // from each file header that verifies
  std::string problem;                   // empty if the files are intact and fit together
  // If there is a problem and consumer.offset is intact: a snapshot with every ack that can still
  // be read, and its first offset that is not acked.
  std::optional<Bytes> merged;
  Offset frontier{0};
  // Of consumer.deliveries, which is independent of the other files.
  std::string counts_problem;
  std::optional<Incarnation> counts_written_for;
  // Of consumer.leases, likewise.
  std::string leases_problem;
  std::optional<Incarnation> leases_written_for;
  std::optional<Bytes> readable_leases;  // a file with the entries before the damage
};

struct PartitionFacts {
  PartitionId id{0};
  Stored<LogId> hwm;
  std::vector<SegmentFacts> segments;  // ascending
  ConsumerFacts consumer;
  bool newer = false;       // a newer release wrote one of its files
  bool replicated = false;  // its log has epoch markers
};

struct TopicFacts {
  std::string name;
  Stored<Incarnation> incarnation;
  std::vector<PartitionFacts> partitions;
};

struct DiskFacts {
  std::string path;
  Stored<std::string> id;
  std::vector<TopicFacts> topics;
};

// ---- the ingress WAL --------------------------------------------------------------------------

// Intact frames that lie back to back. No record is missing between them.
struct WalPiece {
  Sequence first{0};
  Sequence end{0};
  std::uint64_t records = 0;
  ByteRange bytes;
};

struct WalSegmentFacts {
  Sequence name{0};
  Health health = Health::intact;  // of the header
  // If the header is damaged, `first` is the name, and `origin` is 0 unless a frame verifies.
  ingress::SegmentHeader header;
  std::vector<WalPiece> pieces;
  Sequence readable_end{0};      // where a node stops reading
  bool durable_damage = false;   // a later frame proves that record `readable_end` was durable
  bool blank = false;            // only zeros follow the header
  bool trailing_damage = false;  // bytes other than zeros follow the last piece
};

struct WalFacts {
  Stored<ingress::Checkpoint> checkpoint;
  std::vector<WalSegmentFacts> segments;  // by name
};

// ---- the metastore ----------------------------------------------------------------------------

struct MetastoreFacts {
  Health health = Health::missing;  // missing: the directory holds no database
  std::string problem;
  std::vector<std::string> files;
  // The state database is known to have every applied entry. A start that fails clears this too.
  bool stopped_cleanly = false;
  // The newest metadata that can be read, and the id of the node in the Raft log, if it can be.
  std::optional<metastore::State> state;
  std::string log_node;
  bool log_has_peers = false;
  // A repair of a damaged metastore that keeps its Raft log, and with it the replica's votes.
  std::optional<Step> keeping_log;
  // If sole_voter() names a node: changes that start a new Raft log, under a new replica id.
  std::vector<Change> new_log;
};

struct Survey {
  Stored<datadir::Identity> identity;
  std::vector<DiskFacts> disks;  // the data directory comes first
  MetastoreFacts metastore;
  WalFacts wal;
};

// Returns the node's id if its Raft log must be replaced, and the node may do that alone because no
// other node votes in its cluster.
std::optional<std::string> sole_voter(const Survey& survey);

// Returns the first state of the new Raft log. REQUIRES: sole_voter() returned `node`.
metastore::State state_for_new_log(const Survey& survey, const std::string& node);

}  // namespace narad::repair
