// Damages the disks of real nodes, checks that each refusal names a step, takes that step, and
// reads the records back.
#include "internal/offline/repair/repair.h"

#include <gmock/gmock.h>

#include "internal/messages/ingress/wal.h"
#include "internal/offline/fsck/check.h"
#include "internal/offline/repair/files_for_test.h"
#include "internal/offline/repair/survey.h"
#include "internal/storage/datadir/data_dir.h"
#include "internal/storage/datadir/identity_file.h"
#include "internal/storage/delivery/consumer_files.h"
#include "internal/testing/nodetest/traffic_for_test.h"

namespace narad::repair {
namespace {

using namespace std::chrono_literals;
using sim::SimFs;
using testing::HasSubstr;
using Payloads = std::multiset<std::string>;

constexpr int kRecordsPerPartition = 60;
constexpr int kAcked = 8;  // the first records of partition 0
constexpr int kPendingPerSegment = 10;

struct Yes final : Operator {
  void show(const std::string& text) override { shown += text; }
  void cannot_repair(const std::string&, const std::string& advice) override {
    next_steps.push_back(advice);
  }
  Result<void> confirm(const std::string&) override {
    if (declines) return Error(Errc::invalid_argument, "declined");
    return ok();
  }
  void record(const std::string& action, const std::string&, const Result<void>&) override {
    audited.push_back(action);
  }
  bool declines = false;
  std::string shown;
  std::vector<std::string> audited;
  std::vector<std::string> next_steps;
};

void stop(node::Cluster& c, int i, bool cleanly = true) {
  const auto stop_node = [](node::Node* stopping) -> Task<bool> {
    co_await stopping->stop();
    co_return true;
  };
  if (cleanly && c.running(i).outcome->has_value()) c.on(i, stop_node(&c.running(i).node));
  c.machine(i).kill(sim::Machine::Kill::process_exit);
}

std::string committed_payload(int partition, int i) {
  return cat(partition, "-", i, "-", std::string(100, 'x'));
}
std::string pending_payload(int i) { return cat("pending-", i, "-", std::string(40, 'y')); }

// A stopped node with two disks and the topic "t", which has a partition on each. Partition 0 has
// acks in both consumer files. The WAL has three segments of records that were not dispatched.
class Store {
 public:
  explicit Store(bool stop_cleanly = true) {
    EXPECT_TRUE(start());
    topic = c.on(1, c.broker(1).create_topic(node::topic_spec("t", 2))).value();
    for (std::uint32_t p = 0; p < 2; ++p) node::produce_some(c, topic, p, kRecordsPerPartition);
    stop(c, 1, stop_cleanly);
    add_acks();
    add_pending_records();
  }

  SimFs& fs() { return c.machine(1).disk(); }
  bool start() {
    Config config = node::lone_config();
    config.storage.data_dirs = {"/disk2"};
    node::NodeOptions options = node::with_small_segments();
    options.raft_snapshot_entries = 4;
    options.ingress.preallocate_bytes = 4096;
    return node::start_alone(c, config, options);
  }

  // Returns the n-th path that contains `part` and ends with `end`.
  std::string path(std::string_view part, std::string_view end = "", std::size_t n = 0) {
    std::vector<std::string> paths = fs().all_paths();
    std::erase_if(paths, [&](const std::string& p) {
      return p.find(part) == p.npos || !p.ends_with(end) || p.find("/.undo/") != p.npos;
    });
    return paths.at(n);
  }
  std::string wal(std::size_t n) { return path("/ingress/", ".wal", n); }
  std::string partition(std::string_view name = "") { return path("/p00000/") + std::string(name); }
  std::string topic_file() { return parent_path(parent_path(partition())) + "/topic.incarnation"; }

  void flip(const std::string& file, std::uint64_t at) {
    ASSERT_TRUE(fs().corrupt(file, at, std::byte{4})) << file;
  }
  void flip_text(const std::string& file, std::string_view text) {
    flip(file, as_chars(fs().seen_bytes(file).value()).find(text));
  }
  void write(const std::string& file, ByteView content) {
    ASSERT_TRUE(replace_file(fs(), file, content)) << file;
  }
  void write(const std::string& file, std::string_view text) { write(file, as_bytes(text)); }
  void copy(const std::string& from, const std::string& to) {
    write(to, fs().seen_bytes(from).value());
  }
  void zero(const std::string& file, std::size_t bytes) {
    Bytes content = fs().seen_bytes(file).value();
    std::fill_n(content.begin(), bytes, std::byte{0});
    write(file, content);
  }
  // Replaces the hex digit that follows `after` with another.
  void change_digit(const std::string& file, std::string_view after = "") {
    std::string text = to_text(fs().seen_bytes(file).value());
    char& digit = text.at(text.find(after) + after.size());
    digit = digit == '1' ? '2' : '1';
    write(file, text);
  }
  void remove(const std::string& file) {
    ASSERT_TRUE(remove_tree(fs(), file)) << file;
    ASSERT_TRUE(fs().sync_dir(parent_path(file)));
  }

  // Starts the node, and returns everything that it says about why it cannot serve.
  std::string refusal() {
    std::string text;
    if (!start()) {
      text = c.running(1).outcome->error().text();
    } else {
      for (const std::string& trouble : c.broker(1).readiness().waiting_for) text += trouble + "\n";
      for (std::uint32_t p = 0; p < 2; ++p) {
        api::ConsumeRequest request;
        request.topic = topic.name;
        request.incarnation = topic.incarnation;
        request.partition = PartitionId(p);
        const auto leased = c.on(1, c.broker(1).consume(std::move(request)));
        if (!leased) text += leased.error().text() + "\n";
        if (leased) {
          (void)c.on(1, c.broker(1).settle_batch(topic.name, topic.incarnation,
                                                 handles_of(leased.value()), SettleMode::release));
        }
      }
    }
    stop(c, 1);
    return text;
  }

  Result<bool> run_repair() { return repair(fs(), random, request, user); }
  Result<void> run_undo() { return undo(fs(), request, user); }

  // Starts the node and consumes everything, keeping duplicates.
  Payloads read_back() {
    Payloads payloads;
    if (!start()) {
      ADD_FAILURE() << c.running(1).outcome->error().text();
      return payloads;
    }
    c.sim.run_for(10s);
    EXPECT_THAT(c.broker(1).readiness().waiting_for, testing::IsEmpty());
    for (;;) {
      const auto leased = node::consume_once(c, 1, topic);
      if (!leased || leased.value().empty()) return payloads;
      for (const api::LeasedMessage& m : leased.value()) {
        payloads.emplace(m.record.payload);
        EXPECT_TRUE(c.on(1, c.broker(1).settle("t", topic.incarnation, m.handle, SettleMode::ack)));
      }
    }
  }

  static Payloads unacked() {
    Payloads payloads;
    for (int i = 0; i < kRecordsPerPartition; ++i) {
      if (i >= kAcked) payloads.insert(committed_payload(0, i));
      payloads.insert(committed_payload(1, i));
    }
    for (int i = 0; i < 3 * kPendingPerSegment; ++i) payloads.insert(pending_payload(i));
    return payloads;
  }

  node::Cluster c{1};
  Topic topic;
  sim::Rng random{7};
  Yes user;
  Request request{{"/data", "/disk2"}, "a repair", UnixMillis(1'798'290'000'000)};

 private:
  void add_acks() {
    auto opened = delivery::ConsumerFiles::open(fs(), parent_path(partition()),
                                                topic.incarnation.value(), Offset(kAcked));
    ASSERT_TRUE(opened.value().files->snapshot({Offset(2), {}}));
    for (std::uint64_t at = 2; at < kAcked; at += 2) {
      ASSERT_TRUE(opened.value().files->append({{Offset(at), Offset(at + 2)}}));
    }
  }

  void add_pending_records() {
    const ingress::WalOptions options{"/data/ingress", 1u << 20, 1024, 0};
    const ingress::Inspection found = ingress::inspect_wal(fs(), options.directory).value();
    ASSERT_TRUE(ingress::recover_wal(fs(), options, found));
    auto writer =
        ingress::WalWriter::create(fs(), options, found.origins.back(), found.next).value();
    for (int i = 0; i < 3 * kPendingPerSegment; ++i) {
      if (i % kPendingPerSegment == 0) ASSERT_TRUE(writer->roll());
      const MessagePtr message = node::message_for(topic, PartitionId(1), pending_payload(i));
      Bytes frame(ingress::frame_bytes(*message).value());
      ingress::encode_frame(frame.data(), frame.size(), *message);
      ASSERT_TRUE(writer->append(frame, 1));
    }
    ASSERT_TRUE(writer->close());
    ingress::CheckpointFile checkpoint(fs(), options.directory, found.checkpoint_slot + 1);
    ASSERT_TRUE(
        checkpoint.store({found.checkpoint.lowest, found.next.plus(3 * kPendingPerSegment)}));
  }
};

struct Range {
  int from = 0;
  int to = 0;
};

struct Accident {
  const char* name;
  void (*damage)(Store&);
  const char* plan;        // a part of the plan
  Range lost = {};         // pending records
  Range redelivered = {};  // acked records
  bool refused = true;     // false: the node would have coped
};

std::ostream& operator<<(std::ostream& out, const Accident& accident) {
  return out << accident.name;
}

void damage_raft_log(Store& s) { s.flip(s.path("/metastore/raft.", ".db"), 4200); }
void damage_state(Store& s) { s.flip(s.path("/metastore/state.", ".db"), 4200); }

const Accident kAccidents[] = {
    // The ingress WAL. Its first pending record has sequence 121.
    {"WalRecordInFirstSegment",
     [](Store& s) { s.flip_text(s.wal(0), "pending-3-"); },
     "lost unless already dispatched: record 124",
     {3, 4}},
    {"WalRecordAtEndOfSegment",
     [](Store& s) { s.flip_text(s.wal(1), "pending-19-"); },
     "record 140",
     {19, 20}},
    {"WalRecordInLastSegment",
     [](Store& s) { s.flip_text(s.wal(2), "pending-22-"); },
     "9 intact records",
     {22, 23}},
    {"WalLastRecord",
     [](Store& s) { s.flip_text(s.wal(2), "pending-29-"); },
     "record 150",
     {29, 30}},
    {"WalHeaderMagic", [](Store& s) { s.flip(s.wal(1), 0); }, "10 intact records"},
    {"WalHeaderVersion", [](Store& s) { s.flip(s.wal(1), 4); }, "has a damaged header"},
    {"WalHeaderOrigin", [](Store& s) { s.flip(s.wal(0), 9); }, "10 intact records"},
    {"WalAllHeadersZeroed",
     [](Store& s) {
       for (std::size_t n = 0; n < 3; ++n) s.zero(s.wal(n), n == 0 ? 80 : 64);
     },
     "at most record 121",
     {0, 1}},
    {"WalFirstSegmentMissing", [](Store& s) { s.remove(s.wal(0)); }, "records 121 to 130", {0, 10}},
    {"WalMiddleSegmentMissing",
     [](Store& s) { s.remove(s.wal(1)); },
     "records 131 to 140",
     {10, 20}},
    {"WalLastSegmentMissing", [](Store& s) { s.remove(s.wal(2)); }, "records 141 to 150", {20, 30}},
    {"WalAllSegmentsMissing",
     [](Store& s) {
       for (int n = 0; n < 3; ++n) s.remove(s.wal(0));
     },
     "records 121 to 150",
     {0, 30}},
    {"WalMiddleSegmentEmptied",
     [](Store& s) { s.write(s.wal(1), ""); },
     "0 intact records",
     {10, 20}},
    {"WalLastSegmentEmptied",
     [](Store& s) { s.write(s.wal(2), ""); },
     "0 intact records",
     {20, 30}},
    {"WalSegmentRenamed",
     [](Store& s) {
       s.copy(s.wal(1), ingress::segment_path("/data/ingress", Sequence(135)));
       s.remove(s.wal(1));
     },
     "has the wrong name"},
    {"WalSegmentCopied",
     [](Store& s) { s.copy(s.wal(0), ingress::segment_path("/data/ingress", Sequence(900))); },
     "is set aside with 10 intact records"},
    {"CheckpointVersion", [](Store& s) { s.flip("/data/ingress/checkpoint", 4); }, "version field"},
    {"CheckpointDamaged",
     [](Store& s) { s.write("/data/ingress/checkpoint", "x"); },
     "dispatches 30 records again",
     {},
     {},
     false},
    // Identity.
    {"NodeJsonDamaged", [](Store& s) { s.write("/data/node.json", "{"); }, "with 2 disks"},
    {"NodeJsonMissing", [](Store& s) { s.remove("/data/node.json"); }, "as node narad"},
    {"NodeJsonNodeId", [](Store& s) { s.change_digit("/data/node.json", "\"node_id\":\""); },
     "as node narad"},
    {"NodeJsonClusterId", [](Store& s) { s.change_digit("/data/node.json", "\"cluster_id\":\""); },
     "contradicts"},
    {"NodeJsonDiskId", [](Store& s) { s.change_digit("/data/node.json", "\"disks\":[\""); },
     "contradicts"},
    {"DiskIdMissing", [](Store& s) { s.remove("/data/disk.id"); }, "/data/disk.id is missing"},
    {"DiskIdDamaged", [](Store& s) { s.write("/data/disk.id", "x"); }, "/data/disk.id is damaged"},
    {"DiskIdDigit", [](Store& s) { s.change_digit("/data/disk.id"); }, "does not list"},
    {"SecondDiskIdMissing", [](Store& s) { s.remove("/disk2/disk.id"); },
     "/disk2/disk.id is missing"},
    {"SecondDiskIdDigit", [](Store& s) { s.change_digit("/disk2/disk.id"); }, "does not list"},
    {"AllIdentityFilesMissing",
     [](Store& s) {
       for (const char* f : {"/data/node.json", "/data/disk.id", "/disk2/disk.id"}) s.remove(f);
     },
     "Repaired 3 problems"},
    // The metastore.
    {"CurrentDamaged", [](Store& s) { s.flip("/data/metastore/CURRENT", 22); }, "write it again"},
    {"CurrentMissing", [](Store& s) { s.remove("/data/metastore/CURRENT"); }, "write it again"},
    {"RaftLogDamaged", damage_raft_log, "start a new Raft log"},
    {"RaftLogMissing", [](Store& s) { s.remove(s.path("/metastore/raft.", ".db")); },
     "start a new Raft log"},
    {"RaftLogAndNodeJson",
     [](Store& s) {
       damage_raft_log(s);
       s.remove("/data/node.json");
     },
     "Repaired 2 problems"},
    {"StateDamaged", damage_state, "rebuild the state database", {}, {}, false},
    // Partitions.
    {"IncarnationMissing", [](Store& s) { s.remove(s.topic_file()); }, "from the metastore"},
    {"IncarnationDamaged", [](Store& s) { s.write(s.topic_file(), "x"); }, "from the metastore"},
    {"IncarnationDigit",
     [](Store& s) { s.change_digit(s.topic_file()); },
     "another incarnation",
     {},
     {},
     false},
    {"HwmOfAnotherLog", [](Store& s) { s.copy(s.path("/p00001/hwm"), s.partition("hwm")); },
     "belongs to another log"},
    {"HwmVersion", [](Store& s) { s.flip(s.partition("hwm"), 4); }, "version field"},
    {"HwmDamaged",
     [](Store& s) { s.write(s.partition("hwm"), "x"); },
     "hwm is damaged",
     {},
     {},
     false},
    {"SegmentOfAnotherLog",
     [](Store& s) {
       s.copy(s.path("/p00001/", ".log"), s.partition(seglog::segment_name(Offset(999))));
     },
     "set it aside"},
    {"ConsumerSnapshot",
     [](Store& s) { s.flip(s.partition("consumer.offset"), 33); },
     "All records from offset 0 on are delivered again",
     {},
     {0, kAcked},
     false},
    {"DeliveryCounts",
     [](Store& s) { s.write(s.partition("consumer.deliveries"), "x"); },
     "Delivery counts start again",
     {},
     {},
     false},
    {"Leases",
     [](Store& s) { s.write(s.partition("consumer.leases"), "x"); },
     "Unless another replica has the leases",
     {},
     {},
     false},
    {"ConsumerJournalEntry",
     [](Store& s) { s.flip(s.partition("consumer.acks"), 70); },
     "Records from offset 4 on",
     {},
     {4, 6},
     false},
};

class RepairedAccident : public testing::TestWithParam<Accident> {};

TEST_P(RepairedAccident, RefusalNamesTheRepairAndEveryIntactRecordIsDelivered) {
  const Accident& accident = GetParam();
  Store s;
  accident.damage(s);
  if (accident.refused) EXPECT_THAT(s.refusal(), HasSubstr("narad fsck --repair"));

  const auto damaged = live_files(s.fs());
  const auto repaired = s.run_repair();
  ASSERT_TRUE(repaired && repaired.value()) << (repaired ? s.user.shown : repaired.error().text());
  EXPECT_THAT(s.user.shown, HasSubstr(accident.plan));
  EXPECT_THAT(s.user.shown, testing::Not(HasSubstr("Cannot be repaired")));
  ASSERT_TRUE(s.run_undo());
  EXPECT_EQ(differences(live_files(s.fs()), damaged), "");
  ASSERT_TRUE(s.run_repair().value());
  EXPECT_FALSE(s.run_repair().value()) << s.user.shown;
  EXPECT_THAT(s.user.audited, testing::ElementsAre("repair", "undo_repair", "repair"));
  fsck::Report report;
  fsck::check_targets({{&s.fs(), "/data"}, {&s.fs(), "/disk2"}}, report, {.payloads = true});
  EXPECT_EQ(report.result(), fsck::kClean) << report.text();

  Payloads expected = Store::unacked();
  for (int i = accident.lost.from; i < accident.lost.to; ++i) expected.erase(pending_payload(i));
  for (int i = accident.redelivered.from; i < accident.redelivered.to; ++i) {
    expected.insert(committed_payload(0, i));
  }
  EXPECT_THAT(s.read_back(), testing::ContainerEq(expected));
  // The node has a working WAL and metastore, and no longer allows an undo.
  EXPECT_TRUE(s.c.on(1, s.c.broker(1).create_topic(node::topic_spec("new", 1))));
  const auto fresh = node::produce_some(s.c, s.topic, 0, 1);
  EXPECT_EQ(node::consume_all(s.c, 1, s.topic), fresh);
  stop(s.c, 1);
  EXPECT_EQ(s.run_undo().error().code(), Errc::conflict);
  EXPECT_TRUE(s.start());
}

INSTANTIATE_TEST_SUITE_P(Repair, RepairedAccident, testing::ValuesIn(kAccidents),
                         [](const auto& info) { return info.param.name; });

TEST(Repair, PartitionWithoutUsableSegments_NamesTheResetWhichWorks) {
  void (*const accidents[])(Store&) = {
      [](Store& s) { s.remove(parent_path(s.partition())); },
      [](Store& s) {
        for (const std::string& file : node::segments_in(s.c.machine(1), "/p00000/"))
          s.remove(file);
      },
      [](Store& s) {
        for (const std::string& file : node::segments_in(s.c.machine(1), "/p00000/"))
          s.zero(file, 64);
        s.write(s.partition("hwm"), "x");
      }};
  for (const auto damage : accidents) {
    Store s;
    damage(s);
    EXPECT_THAT(s.refusal(), HasSubstr("narad cluster reset-partition t 0"));
    EXPECT_FALSE(s.run_repair().value());
    ASSERT_TRUE(s.start());
    s.c.sim.run_for(10s);
    const ResetRequest reset{.partition = TopicPartition{"t", PartitionId(0)}};
    const auto done = s.c.on(1, s.c.admin(1).reset_partitions(reset));
    ASSERT_TRUE(done.value().at(0).done()) << done.value().at(0).refusal_text;
    stop(s.c, 1);
    Payloads expected = Store::unacked();
    std::erase_if(expected, [](const std::string& payload) { return payload.starts_with("0-"); });
    EXPECT_THAT(s.read_back(), testing::ContainerEq(expected));
  }
}

TEST(Repair, SingleNodeWithoutUsableMetadata_NamesTheRestoreWhichWorks) {
  void (*const accidents[])(Store&) = {[](Store& s) { s.remove("/data/metastore"); },
                                       [](Store& s) {
                                         damage_raft_log(s);
                                         damage_state(s);
                                       },
                                       [](Store& s) {
                                         s.flip(s.path("/metastore/snapshot."), 20);
                                         damage_state(s);
                                       }};
  for (const auto damage : accidents) {
    Store s;
    const auto backup = live_files(s.fs());
    damage(s);
    EXPECT_THAT(s.refusal(), HasSubstr("restore the metastore directory from a backup"));
    EXPECT_FALSE(s.run_repair().value());
    EXPECT_THAT(s.user.shown, HasSubstr("restore /data/metastore from a backup"));
    s.remove("/data/metastore");
    ASSERT_TRUE(make_directories(s.fs(), "/data/metastore"));
    for (const auto& [path, content] : backup) {
      if (path.starts_with("/data/metastore/")) s.write(path, content);
    }
    EXPECT_THAT(s.read_back(), testing::ContainerEq(Store::unacked()));
  }
}

TEST(Repair, RaftLogLostAfterAKill_WarnsAndKeepsEveryRecord) {
  Store s(false);
  s.remove(s.path("/metastore/raft.", ".db"));
  ASSERT_TRUE(s.run_repair().value());
  EXPECT_THAT(s.user.shown, HasSubstr("If the machine lost power"));
  EXPECT_THAT(s.read_back(), testing::ContainerEq(Store::unacked()));
}

TEST(Repair, WhatACrashLeaves_NeedsNoRepair) {
  for (std::uint64_t call = 1; call < 120; call += 7) {
    Store s;
    s.c.machine(1).kill_at_disk_call(call, sim::Machine::Kill::power_cut, SimFs::Cut::during_call);
    if (s.start() && s.c.machine(1).up()) s.c.sim.run_for(5s);
    s.c.machine(1).kill(sim::Machine::Kill::power_cut);
    const auto before = live_files(s.fs());
    EXPECT_FALSE(s.run_repair().value()) << "call " << call << "\n" << s.user.shown;
    EXPECT_EQ(differences(live_files(s.fs()), before), "");
  }
}

TEST(Repair, PowerCutAtAnyOperation_NoNodeStartsHalfRepairedAndTheNextRepairFinishes) {
  Store s;
  s.flip_text(s.wal(1), "pending-13-");
  s.remove("/disk2/disk.id");
  s.write("/data/node.json", "{");
  s.fs().freeze();
  s.fs().power_cycle();  // the node leaves its digest files unsynced
  const auto without_locks = [](const SimFs& fs) {
    auto files = live_files(fs);
    std::erase_if(files, [](const auto& file) { return file.first.ends_with("/LOCK"); });
    return files;
  };
  const auto whole = s.fs().clone();
  ASSERT_TRUE(repair(*whole, s.random, s.request, s.user).value());
  std::uint64_t half_applied = 0;
  for (std::uint64_t n = 1; !HasFailure(); ++n) {
    const auto fs = s.fs().clone();
    fs->reseed(n);
    fs->cut_power_at(fs->ops() + n, {}, SimFs::Cut::during_call);
    (void)repair(*fs, s.random, s.request, s.user);
    if (!fs->frozen()) break;
    fs->power_cycle();
    if (without_locks(*fs) != without_locks(s.fs()) &&
        without_locks(*fs) != without_locks(*whole)) {
      ++half_applied;
      datadir::DataDirOptions options;
      options.data_dir = "/data";
      EXPECT_THAT(datadir::DataDir::open(*fs, s.random, UnixMillis(1), options).error().text(),
                  HasSubstr("was interrupted and is only partly applied"))
          << n;
    }
    const auto again = repair(*fs, s.random, s.request, s.user);
    ASSERT_TRUE(again) << n << ": " << again.error().text();
    EXPECT_EQ(differences(without_locks(*fs), without_locks(*whole)), "") << n;
  }
  EXPECT_GT(half_applied, 10u);
}

TEST(Repair, AnyBitOfAnyFileIsFlipped_TheNodeStartsAfterARepair) {
  for (std::uint64_t seed = 0; seed < 30; ++seed) {
    Store s;
    auto files = live_files(s.fs());
    std::erase_if(files, [](const auto& file) {
      return file.second.empty() || file.first.ends_with(".log") || file.first.ends_with(".sum");
    });
    const auto& [path, content] = *std::next(files.begin(), static_cast<int>(seed % files.size()));
    sim::Rng random(seed);
    const std::uint64_t at = random.next() % content.size();
    const auto mask = static_cast<std::byte>(1u << (random.next() % 8));
    SCOPED_TRACE(cat("seed ", seed, ": ", path, " at ", at));
    Bytes flipped = content;
    flipped[at] ^= mask;
    s.write(path, flipped);
    const auto repaired = s.run_repair();
    ASSERT_TRUE(repaired) << repaired.error().text();
    const Payloads delivered = s.read_back();
    const auto missing = std::ranges::count_if(
        Store::unacked(), [&](const std::string& payload) { return !delivered.contains(payload); });
    EXPECT_LE(missing, path.ends_with(".wal") ? 1 : 0) << s.user.shown;
  }
}

TEST(Repair, DeclinedOrShortOfSpace_ChangesNothing) {
  Store s;
  s.flip_text(s.wal(1), "pending-13-");
  const auto paths = s.fs().all_paths();
  const auto before = live_files(s.fs());
  s.user.declines = true;
  EXPECT_EQ(s.run_repair().error().text(), "declined");
  s.user.declines = false;
  s.fs().faults.capacity_bytes = s.fs().used_bytes() + 100'000;
  EXPECT_THAT(s.run_repair().error().text(), HasSubstr("Free some space"));
  EXPECT_EQ(s.fs().all_paths(), paths);
  EXPECT_EQ(differences(live_files(s.fs()), before), "");
  EXPECT_THAT(s.user.audited, testing::IsEmpty());
}

TEST(Repair, FilesOfANewerRelease_AreLeftAlone) {
  Store s;
  s.write("/data/node.json", R"({"format":2})");
  s.flip(s.wal(1), 4);
  s.flip(s.wal(1), 56);  // a later format has its checksum elsewhere
  EXPECT_FALSE(s.run_repair().value());
  EXPECT_THAT(s.user.shown, HasSubstr("node.json was written by a newer release"));
  EXPECT_THAT(s.user.shown, HasSubstr(".wal was written by a newer release"));
}

TEST(Repair, ConsumerStateContradictsTheMetastore_NoIncarnationIsGuessed) {
  Store s;
  s.remove(s.topic_file());
  s.write(s.partition("consumer.offset"), delivery::encode_snapshot({99, 1}, {}));
  EXPECT_FALSE(s.run_repair().value());
  EXPECT_THAT(s.user.shown, HasSubstr("may belong to an earlier topic"));
}

TEST(Repair, SegmentsOfAnotherPartition_AreNotAdopted) {
  Store s;
  for (const std::string& file : node::segments_in(s.c.machine(1), "/p00000/")) s.remove(file);
  s.copy(s.path("/p00001/", ".log"), s.partition(seglog::segment_name(Offset(0))));
  EXPECT_FALSE(s.run_repair().value());
  EXPECT_THAT(s.user.shown, HasSubstr("holds the segments of another partition"));
}

TEST(Repair, DiskWithOnlyTheStaleCopyOfAMoveBetweenDisks_GetsItsOwnIdBack) {
  Store s;
  ASSERT_TRUE(s.start());
  const auto moved = [&] {
    return s.c.broker(1).view()->assignment("t", PartitionId(1))->owned_by_move != RaftIndex(0);
  };
  s.fs().fail_call(sim::FsCall::rename, 1, true, EIO, "/disk2/");  // keeps the stale copy
  ASSERT_TRUE(s.c.on(1, s.c.admin(1).start_move({{"t", PartitionId(1)}, "", "/data"})));
  ASSERT_TRUE(s.c.sim.run_until(moved, 1min));
  stop(s.c, 1);
  s.fs().clear_failures();
  const auto id = s.fs().seen_bytes("/disk2/disk.id");
  s.remove("/disk2/disk.id");
  ASSERT_TRUE(s.run_repair()) << s.user.shown;
  EXPECT_EQ(s.fs().seen_bytes("/disk2/disk.id"), id) << s.user.shown;
}

TEST(Repair, NodeJsonHasForgottenADiskThatHoldsPartitions_ItIsListedAgain) {
  Store s;
  const Bytes identity = s.fs().seen_bytes("/data/node.json").value();
  datadir::Identity older = datadir::decode_identity(identity).value();
  older.disk_ids.pop_back();
  older.expected_disk_ids.clear();
  s.write("/data/node.json", datadir::encode_identity(older));
  ASSERT_TRUE(s.fs().rename("/disk2", "/away"));
  ASSERT_TRUE(node::start_alone(s.c));  // the member's record forgets the disk too
  stop(s.c, 1);
  ASSERT_TRUE(s.fs().rename("/away", "/disk2"));
  ASSERT_TRUE(s.run_repair().value()) << s.user.shown;
  EXPECT_EQ(s.fs().seen_bytes("/data/node.json"), identity);
}

TEST(Repair, SingleNodeHasLostItsFirstDisk_NamesTheSalvageOfTheSecond) {
  Store s;
  s.remove("/data");
  EXPECT_THAT(s.refusal(), HasSubstr("narad fsck --repair /data /disk2"));
  const auto before = live_files(s.fs());
  EXPECT_FALSE(s.run_repair().value());
  EXPECT_EQ(differences(live_files(s.fs()), before), "");
  EXPECT_THAT(s.user.next_steps,
              testing::ElementsAre(HasSubstr("`narad fsck salvage /disk2/topics/t/p00001 ")));
}

TEST(Repair, UnknownDiskWithoutTopics_BecomesANewDisk) {
  Store s;
  s.remove("/data");
  s.remove("/disk2/topics/t");
  EXPECT_THAT(s.refusal(), HasSubstr("narad fsck --repair /data /disk2"));
  ASSERT_TRUE(s.run_repair().value()) << s.user.shown;
  ASSERT_TRUE(s.start());
  EXPECT_THAT(s.c.broker(1).readiness().waiting_for, testing::IsEmpty());
}

TEST(Repair, AnyDiskInUse_StopsBothTheRepairAndTheNode) {
  Store s;
  for (const std::string& disk : s.request.disks) {
    const auto lock = datadir::lock_disk(s.fs(), disk, "somebody");
    EXPECT_THAT(s.run_repair().error().text(), HasSubstr(disk + " is in use by somebody"));
    EXPECT_THAT(s.run_undo().error().text(), HasSubstr(disk + " is in use by somebody"));
    EXPECT_THAT(s.refusal(), HasSubstr(disk + " is in use by somebody"));
  }
  s.remove("/disk2/LOCK");  // as an earlier release left the disk
  ASSERT_TRUE(s.start());
  EXPECT_FALSE(datadir::lock_disk(s.fs(), "/disk2", "somebody"));
}

TEST(Repair, Paths_MustBeTheDisksOfOneNode) {
  Store s;
  EXPECT_EQ(order_disks(s.fs(), {"/disk2/", "/data", "/data/"}).value(), s.request.disks);
  EXPECT_THAT(order_disks(s.fs(), {"/disk2"}).error().text(), HasSubstr("none of the paths"));
  EXPECT_THAT(order_disks(s.fs(), {"/data/ingress"}).error().text(),
              HasSubstr("not a data directory"));
  ASSERT_TRUE(make_directories(s.fs(), "/other/metastore"));
  EXPECT_THAT(order_disks(s.fs(), {"/data", "/other"}).error().text(),
              HasSubstr("one node at a time"));
}

TEST(Repair, NewRaftLog_IsOnlyForANodeWithoutOtherVoters) {
  Survey survey;
  survey.disks.emplace_back();
  datadir::Identity& identity = survey.identity.value.emplace();
  identity.node_id = "n1";
  survey.metastore.health = Health::damaged;
  metastore::State& state = survey.metastore.state.emplace();
  const auto put_member = [&state](const char* id, metastore::MemberStatus status) {
    metastore::Member member;
    member.id = id;
    member.status = status;
    state.members.put(std::make_shared<const metastore::Member>(member));
  };
  put_member("n1", metastore::MemberStatus::alive);
  EXPECT_EQ(sole_voter(survey), "n1");
  survey.metastore.log_has_peers = true;
  EXPECT_FALSE(sole_voter(survey)) << "the log knows better than the state";
  survey.metastore.log_has_peers = false;
  identity.joined = true;
  EXPECT_FALSE(sole_voter(survey)) << "the state may be from before the others registered";
  state.tombstones.put(std::make_shared<const metastore::Tombstone>(metastore::Tombstone{"n0"}));
  EXPECT_EQ(sole_voter(survey), "n1") << "the others have left";
  put_member("n2", metastore::MemberStatus::dead);
  EXPECT_FALSE(sole_voter(survey)) << "a dead member still votes";
  identity.former_clusters = {5};
  EXPECT_EQ(sole_voter(survey), "n1") << "unless a quorum recovery left it behind";
  put_member("n2", metastore::MemberStatus::alive);
  EXPECT_FALSE(sole_voter(survey)) << "it has rejoined";
}

TEST(Repair, MemberWithADamagedRaftLog_RejoinsAsANewReplicaWithItsRecords) {
  node::Cluster c(1);
  ASSERT_TRUE(node::start_three(c));
  const Topic topic = c.on(1, c.broker(1).create_topic(node::topic_spec("t", 1))).value();
  const auto payloads = node::produce_some(c, topic, 0, 20);
  const int owner = node::owner_of(c, topic);
  const auto replica = [&] {
    const std::string& line = c.machine(owner).log().last("metastore opened")->text;
    return line.substr(line.find("replica"));
  };
  const std::string old_replica = replica();
  stop(c, owner);
  SimFs& fs = c.machine(owner).disk();
  ASSERT_TRUE(fs.corrupt("/data/metastore/raft.1.db", 4200, std::byte{4}));
  c.boot(owner);
  ASSERT_TRUE(c.sim.run_until([&] { return c.running(owner).outcome.has_value(); }, 1min));
  EXPECT_THAT(c.running(owner).outcome->error().text(), HasSubstr("narad fsck --repair /data"));
  stop(c, owner);

  Yes user;
  sim::Rng random(1);
  ASSERT_TRUE(repair(fs, random, {{"/data"}, "a repair", UnixMillis(1)}, user).value());
  EXPECT_THAT(user.shown, HasSubstr("rejoins its cluster as a new replica"));
  EXPECT_THAT(fs.list("/data/metastore").value(), testing::IsEmpty());
  fsck::Report report;
  fsck::check_path(fs, "/data", report);
  EXPECT_EQ(report.result(), fsck::kClean) << report.text();
  c.boot(owner);
  ASSERT_TRUE(c.sim.run_until([&] { return c.all_ready(); }, 2min));
  EXPECT_NE(replica(), old_replica);
  EXPECT_EQ(node::consume_all(c, owner, topic), payloads);
}

}  // namespace
}  // namespace narad::repair
