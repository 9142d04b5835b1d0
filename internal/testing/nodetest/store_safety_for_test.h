#pragma once
// The fixture for tests that back up, restore, copy and adopt a cluster with tiered topics.
#include "internal/operations/interface/store.h"
#include "internal/testing/nodetest/tiering_for_test.h"

namespace narad::node {

class StoreSafety : public Tiering {
 protected:
  using Files = std::map<std::string, Bytes>;
  using Backup = std::vector<Files>;

  void start_all() {
    for (int i = 1; i <= 4; ++i) start(i);
    ASSERT_TRUE(
        sim.run_until([&] { return serves(1) && serves(2) && serves(3) && serves(4); }, 1min));
    sim.run_for(5s);
  }
  void restart_all() {
    for (int i = 1; i <= 4; ++i) kill(i);
    start_all();
  }
  Backup back_up() {
    Backup backup(4);
    for (int i = 1; i <= 4; ++i) kill(i);
    for (int i = 1; i <= 4; ++i) {
      for (const std::string& path : machine(i).disk().all_paths()) {
        if (auto bytes = machine(i).disk().seen_bytes(path))
          backup.at(i - 1)[path] = std::move(*bytes);
      }
    }
    start_all();
    return backup;
  }
  static void put_files(sim::SimFs& disk, const Files& files) {
    disk.wipe();
    for (const auto& [path, bytes] : files) {
      ASSERT_TRUE(make_directories(disk, parent_path(path)));
      ASSERT_TRUE(replace_file(disk, path, bytes));
    }
  }
  // An empty backup gives a new cluster.
  void restore(const Backup& backup) {
    for (int i = 1; i <= 4; ++i) kill(i);
    for (int i = 1; i <= 4; ++i) put_files(machine(i).disk(), backup.at(i - 1));
    start_all();
  }
  // Starts the backup on a network of its own, with the same bucket.
  void start_copy(const Backup& backup) {
    objstore::sim::serve_on(other_s3, bucket);
    for (int i = 1; i <= 4; ++i) {
      copy.push_back(std::make_unique<sim::Machine>(sim, other_net, 10 + i, cat('n', i)));
      put_files(copy.back()->disk(), backup.at(i - 1));
      Config config = cluster_config(cat('n', i), 4);
      configure(i, config);
      copy.back()->boot([config, how = node_options()](Env& env) {
        return std::make_shared<Running>(env, config, how);
      });
    }
    sim.run_for(10s);
  }
  void stop_copy() {
    for (const auto& machine : copy) {
      if (machine->up()) machine->kill(sim::Machine::Kill::process_exit);
    }
    if (other_s3.up()) other_s3.kill(sim::Machine::Kill::process_exit);
  }
  void TearDown() override {
    stop_copy();
    Tiering::TearDown();
  }
  std::vector<std::string> troubles() {
    std::vector<std::string> all;
    for (int i = 1; i <= 4; ++i) {
      for (const std::string& trouble : broker(i).readiness().waiting_for)
        all.push_back(cat('n', i, ' ', trouble));
    }
    return all;
  }
  operations::Store& store() { return running(1).node.store(); }
  Result<operations::AdoptStep> adopt(bool dry_run) {
    return on(1, store().adopt_next({.dry_run = dry_run}));
  }

  sim::SimNet other_net{sim};
  sim::Machine other_s3{sim, other_net, 19, "s3"};
  std::vector<std::unique_ptr<sim::Machine>> copy;
};

}  // namespace narad::node
