#pragma once
// For the tests of this directory: a data directory as a node leaves it, on a simulated disk.
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "internal/cluster/metastore/rules/apply.h"
#include "internal/cluster/metastore/storage/storage.h"
#include "internal/messages/ingress/wal.h"
#include "internal/offline/fsck/check.h"
#include "internal/storage/datadir/data_dir.h"
#include "internal/storage/datadir/identity_file.h"
#include "internal/storage/delivery/consumer_files.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/seglog/log.h"
#include "pkg/seglog/names.h"
#include "pkg/sim/sim_fs.h"

namespace narad::fsck::testing {

inline const std::string kData = "/data";
inline const std::string kPartition = "/data/topics/orders/p00000";
inline const std::string kIngress = "/data/ingress";
inline const std::string kDisk1 = "00000000000000d1";
inline constexpr Incarnation kIncarnation{0xabc};
inline constexpr LogId kLog{0x5ea1a11c0ffee123};

inline void must(const Result<void>& result) {
  NARAD_ASSERT(result.has_value(), result ? "" : result.error().text());
}
inline void put(FileSystem& fs, const std::string& path, std::string_view text) {
  must(replace_file(fs, path, as_bytes(text)));
}

inline void append_records(seglog::SegmentedLog& log, std::size_t count,
                           std::string_view payload = "a payload of some length") {
  seglog::AppendBatch batch;
  for (std::size_t n = 0; n < count; ++n) {
    batch.records.push_back({Sequence(0), {"key", payload}});
  }
  must(log.stage({batch}, UnixMillis(1'700'000'000'000)).has_value()
           ? Result<void>(ok())
           : Result<void>(Error(Errc::internal, "stage")));
  log.publish();
}

// Three segments: offsets 0 to 24, 25 to 49 and 50 to 59, in frames of five records.
inline std::unique_ptr<seglog::SegmentedLog> open_log(FileSystem& fs) {
  seglog::SegmentedLog::OpenOptions options;
  options.directory = kPartition;
  options.knobs.segment_bytes = 1200;
  options.create_if_missing = true;
  options.fresh_id = kLog;
  auto log = seglog::SegmentedLog::open(fs, options);
  NARAD_ASSERT(log.has_value(), log ? "" : log.error().text());
  return std::move(log).value();
}
inline void fill_partition(FileSystem& fs, bool clean = true) {
  auto log = open_log(fs);
  for (int n = 0; n < 12; ++n) append_records(*log, 5);
  if (clean) {
    must(log->close());
  } else {
    must(log->persist_hwm());
    for (int n = 0; n < 2; ++n) append_records(*log, 5);
  }
}

inline void fill_consumer_state(FileSystem& fs) {
  auto opened =
      delivery::ConsumerFiles::open(fs, kPartition, kIncarnation.value(), Offset(60)).value();
  must(opened.files->snapshot({Offset(10), {{Offset(12), Offset(14)}}}));
  must(opened.files->append({{Offset(10), Offset(11)}}));
  must(opened.files->append({{Offset(20), Offset(30)}}));
}

// Records 1 to 30 in groups of two, in segments of a dozen or so; below 5 all are handed over.
class Wal {
 public:
  explicit Wal(FileSystem& fs) : fs_(fs) {}
  void start(std::uint64_t origin) {
    auto inspection = ingress::inspect_wal(fs_, kIngress);
    NARAD_ASSERT(inspection.has_value(), inspection ? "" : inspection.error().text());
    must(ingress::recover_wal(fs_, options_, inspection.value()));
    writer_ = ingress::WalWriter::create(fs_, options_, OriginId(origin), inspection.value().next)
                  .value();
    slot_ = inspection.value().checkpoint_slot + 1;
  }
  void append(std::size_t count) {
    Bytes frames;
    for (std::size_t n = 0; n < count; ++n) {
      const Message m{kIncarnation, "orders",      PartitionId(0),
                      "key",        UnixMillis(5), std::string(40, 'x')};
      const std::size_t size = ingress::frame_bytes(m).value();
      frames.resize(frames.size() + size);
      ingress::encode_frame(frames.data() + frames.size() - size, size, m);
    }
    NARAD_ASSERT(writer_->append(frames, count).has_value());
  }
  void checkpoint(Sequence lowest, Sequence clean_end = Sequence(0)) {
    ingress::CheckpointFile file(fs_, kIngress, slot_);
    must(file.store({lowest, clean_end}));
    ++slot_;
  }
  void stop() {
    must(writer_->close());
    writer_.reset();
  }
  void crash() { writer_.reset(); }

 private:
  FileSystem& fs_;
  ingress::WalOptions options_{kIngress, 1500, 1024, 0};
  std::unique_ptr<ingress::WalWriter> writer_;
  std::uint64_t slot_ = 0;
};
inline void fill_wal(FileSystem& fs, bool clean = true) {
  Wal wal(fs);
  wal.start(77);
  for (int n = 0; n < 15; ++n) wal.append(2);
  wal.checkpoint(Sequence(5));
  if (clean) {
    wal.stop();
  } else {
    wal.crash();
  }
}

// The commands of a Raft log; the first has index 1.
using History = std::vector<metastore::Command>;

inline metastore::Command member(const std::string& node, const std::string& disk) {
  return metastore::RegisterMember{node, node + ":1", node + ":2", "boot", {disk}};
}

// Node n1 owns orders/0, on `disk`, and has used it.
inline History sound_history(const std::string& disk = kDisk1) {
  return {metastore::BootstrapCluster{"00000000000000c1"}, member("n1", disk),
          metastore::CreateTopic{{.visibility_timeout_ms = 30'000,
                                  .max_in_flight_per_partition = 100,
                                  .max_acked_ahead_per_partition = 100},
                                 "orders",
                                 kIncarnation,
                                 1,
                                 1},
          metastore::MarkUsed{"orders", kIncarnation, PartitionId(0), "n1", disk}};
}

inline metastore::State state_after(const History& history, std::size_t entries) {
  metastore::State state;
  for (std::size_t n = 0; n < entries; ++n) {
    const auto result = metastore::apply(state, RaftIndex(n + 1), history[n]);
    NARAD_ASSERT(result.code == metastore::ResultCode::done, result.text);
  }
  return state;
}

// Replaces the metastore with one whose log holds `history`, of which `committed` entries are known
// to be committed, and whose state database holds `state`.
inline void write_metastore(FileSystem& fs, const std::string& node, const History& history,
                            const metastore::State& state, std::size_t committed) {
  must(make_directories(fs, "/data/metastore"));
  must(remove_tree(fs, "/data/metastore"));
  auto storage =
      metastore::open_storage(fs, "/data/metastore", {node, raft::ReplicaId(1), true}).value();
  raft::Ready ready;
  ready.hard_state = {raft::Term(1), raft::ReplicaId(), RaftIndex(committed)};
  for (const metastore::Command& command : history) {
    ready.entries.push_back({RaftIndex(ready.entries.size() + 1), raft::Term(1),
                             raft::EntryKind::command,
                             raft::payload_of(metastore::encode(command))});
  }
  must(storage.log->write({&ready}));
  must(storage.store->commit(storage.state, state));
  must(metastore::close_storage(storage));
}
// The same, with the state after the first `applied` entries.
inline void write_metastore(FileSystem& fs, const std::string& node, const History& history,
                            std::size_t committed = SIZE_MAX, std::size_t applied = SIZE_MAX) {
  committed = std::min(committed, history.size());
  write_metastore(fs, node, history, state_after(history, std::min(applied, committed)), committed);
}

// The first of `disks` is the data directory.
inline void write_identity(FileSystem& fs, const std::string& node,
                           const std::vector<std::string>& disks) {
  datadir::Identity identity;
  identity.node_id = node;
  identity.cluster_id = 0xc1;
  identity.disk_ids = disks;
  identity.expected_disk_ids.assign(disks.begin() + 1, disks.end());
  put(fs, "/data/node.json", datadir::encode_identity(identity));
  put(fs, "/data/disk.id", disks.front() + "\n");
}

// A node with one topic of one partition, stopped cleanly.
inline std::unique_ptr<sim::SimFs> sound_store() {
  auto fs = std::make_unique<sim::SimFs>(1);
  for (const std::string& path :
       {kPartition, kIngress, std::string("/data/metastore"), std::string("/data/.quarantine"),
        std::string("/data/.deleted")}) {
    must(make_directories(*fs, path));
  }
  put(*fs, "/data/LOCK", "pid 42 on host a\n");
  write_identity(*fs, "n1", {kDisk1});
  put(*fs, "/data/topics/orders/topic.incarnation", "0000000000000abc\n");
  fill_partition(*fs);
  fill_consumer_state(*fs);
  fill_wal(*fs);
  write_metastore(*fs, "n1", sound_history());
  return fs;
}

// The findings of a kind, "where: what".
inline std::vector<std::string> texts(const Report& report, Kind kind) {
  std::vector<std::string> out;
  for (const Finding& finding : report.findings()) {
    if (finding.kind == kind) out.push_back(cat(finding.where, ": ", finding.what));
  }
  return out;
}

inline std::vector<std::string> codes(const Report& report, Kind kind) {
  std::vector<std::string> out;
  for (const Finding& finding : report.findings()) {
    if (finding.kind == kind) out.emplace_back(to_string(finding.code));
  }
  return out;
}

}  // namespace narad::fsck::testing
