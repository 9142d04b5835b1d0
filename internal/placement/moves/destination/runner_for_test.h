#pragma once
// Test fixture for whole moves: a destination over plain files, with the interfaces that its runner
// needs.
#include <gtest/gtest.h>

#include <algorithm>

#include "internal/placement/moves/destination/install.h"
#include "internal/placement/moves/destination/runner.h"
#include "internal/placement/moves/destination/world_for_test.h"
#include "internal/storage/delivery/consumer_files.h"

namespace narad::moves::testing {

// A place over plain files; what internal/node makes of it is tested there.
class FilePlace final : public Installer {
 public:
  FilePlace(Env& env, metastore::Proposer& metastore) : env_(env), metastore_(metastore) {}

  MoveDisk disk(const std::string& id) const override {
    return {id, "/data", id == "d1" && is_usable};
  }
  std::vector<MoveDisk> disks() const override { return {disk("d1")}; }
  std::string partition_directory(const std::string&, const TopicPartition& p) const override {
    return join_path(cat("/data/topics/", p.topic), partition_directory_name(p.partition));
  }
  Task<Result<std::string>> prepare(TopicPartition p, Incarnation i, std::string) override;
  Task<Result<std::string>> install(TopicPartition p, Incarnation, std::string disk,
                                    std::string staged) override;
  Task<Result<void>> uninstall(TopicPartition p, Incarnation, std::string disk, std::string staged,
                               RaftIndex move) override;

  std::uint64_t uninstalled = 0;
  bool is_usable = true;

 private:
  Env& env_;
  metastore::Proposer& metastore_;
};

class FileSite final : public Site {
 public:
  explicit FileSite(Env& env) : env_(env) {}
  Task<Result<void>> open() override { co_return ok(); }
  void begin(metastore::Proposer& metastore) override {
    place_ = std::make_unique<FilePlace>(env_, metastore);
  }
  std::string disk_id() const override { return "d1"; }
  Installer& place() override { return *place_; }
  FilePlace& files() { return *place_; }

 private:
  Env& env_;
  std::unique_ptr<FilePlace> place_;
};

inline std::shared_ptr<Site> make_file_site(Env& env) { return std::make_shared<FileSite>(env); }

inline constexpr const char* kPath = "/data/topics/orders/p00003";
inline constexpr const char* kStaged = "/data/.moves/orders-3";

class RunnerTest : public ::testing::Test {
 protected:
  FilePlace& place() { return static_cast<FileSite&>(*world.node().site).files(); }
  RunnerStats stats() { return world.node().runner->stats(); }
  std::size_t reports() { return world.node().runner->reports().size(); }
  wire::MoveReport report() {
    const auto all = world.node().runner->reports();
    return all.empty() ? wire::MoveReport{} : all.front();
  }
  bool becomes(std::string_view phase, Nanos limit = 60s) {
    return world.until([&] { return report().phase == phase; }, limit);
  }
  // A move whose source is away is aborted in mid-copy, and this process ends with it.
  void end_in_mid_copy() {
    world.log.append(300);
    ASSERT_TRUE(world.boot());
    world.source.faults.latency = 20ms;
    world.set_target();
    ASSERT_TRUE(world.until([&] { return report().bytes_done > 6000; }, 60s));
    world.source.faults.unreachable = true;
    world.clear_target();
    world.pass(1s);
    world.machine.kill(sim::Machine::Kill::process_exit);
  }
  bool arrives(Nanos limit = 120s) {
    return world.until([&] { return world.here() && stats().done == 1 && reports() == 0; }, limit);
  }
  // What the copy at the path holds.
  std::vector<std::string> arrived() {
    auto fs = world.machine.disk().clone();
    seglog::SegmentedLog::OpenOptions o;
    o.directory = kPath;
    auto opened = seglog::SegmentedLog::open(*fs, std::move(o));
    EXPECT_TRUE(opened) << opened.error().text();
    if (!opened) return {};
    EXPECT_TRUE(opened.value()->open_report().clean);
    return SourceLog::records(*fs, kPath, *opened.value()->view());
  }
  bool exists(const std::string& path) {
    const auto all = world.machine.disk().all_paths();
    return std::find(all.begin(), all.end(), path + "/") != all.end();
  }
  void expect_whole_move() {
    EXPECT_EQ(arrived(), world.log.records());
    EXPECT_FALSE(exists(kStaged));
    EXPECT_FALSE(world.machine.disk().seen_bytes(join_path(kPath, transfer::kStagingRecordName)));
  }

  World world{make_file_site};
};

}  // namespace narad::moves::testing
