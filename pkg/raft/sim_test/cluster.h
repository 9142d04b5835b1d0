#pragma once
// Cluster: a simulated Raft group whose network and disks fail as the seed dictates. It runs one
// event at a time on one thread. Time is virtual: 1,000 units are one tick of the fastest clock,
// and clock rates differ by a factor of up to 1.9.
#include <map>
#include <memory>
#include <optional>
#include <queue>
#include <set>
#include <string>
#include <vector>

#include "pkg/raft/sim_test/oracle.h"
#include "pkg/raft/sim_test/replica.h"
#include "pkg/raft/sim_test/rng.h"

namespace narad::raft::simtest {

inline constexpr std::uint64_t kTick = 1'000;

struct RunResult {
  std::optional<std::string> finding;  // what went wrong, with the seed
  std::uint64_t steps = 0;
  std::uint64_t trace = 0;  // a hash of all events; equal seeds give equal hashes
};

class Cluster {
 public:
  // `voters` is the initial number of voters. If it is 0, the seed chooses from one to five.
  Cluster(std::uint64_t seed, Counters& counters, std::uint64_t voters = 0);

  // Runs `steps` events under faults, then stops the faults. Within a bounded time there must be a
  // leader, a commit, and equal state on all members, and the group must then stay stable.
  RunResult run(std::uint64_t steps);

 private:
  using Finding = std::optional<std::string>;
  enum class What : std::uint8_t { tick, deliver, disk, act };
  struct Event {
    std::uint64_t time;
    std::uint64_t order;
    What what;
    ReplicaId who;
    std::uint64_t life;
    std::shared_ptr<Message> message;
    bool operator>(const Event& o) const {
      return time != o.time ? time > o.time : order > o.order;
    }
  };
  struct Machine {
    std::unique_ptr<Replica> replica;
    std::uint64_t life = 0;
    std::uint64_t tick_every = kTick;
    std::uint64_t disk_slow = 1;
    bool disk_busy = false;
  };

  // cluster.cpp
  Finding one_event();
  Finding handle(const Event& e);
  Finding boot(ReplicaId id);
  void crash(ReplicaId id);
  void put(std::uint64_t delay, What what, ReplicaId who, std::shared_ptr<Message> m = nullptr);
  void send(Message m);
  Finding worked(ReplicaId id);
  ReplicaId add_machine(const std::string& node, StartState first);
  Replica* leader();
  ReplicaId pick();

  // cluster_faults.cpp
  Finding act();
  Finding act_fault();
  Finding act_members();
  Finding act_client();
  void partition();
  Finding jump_clocks();
  void draw_weather();
  void join();
  void wipe();
  void tidy_up();
  bool survives(const Configuration& c, ReplicaId without) const;

  // cluster_peace.cpp
  Finding make_peace();
  Finding settle(std::uint64_t deadline);
  bool settled(Index index);

  std::uint64_t seed_;
  Counters& counters_;
  Rng rng_;
  Oracle oracle_;
  std::uint64_t now_ = 0;
  std::uint64_t order_ = 0;
  std::uint64_t trace_ = 0;
  std::priority_queue<Event, std::vector<Event>, std::greater<>> events_;
  std::map<ReplicaId, Machine> machines_;
  std::set<ReplicaId> gone_;  // replicas whose disks are gone
  std::set<std::pair<ReplicaId, ReplicaId>> blocked_;
  std::uint64_t next_replica_ = 1;
  std::uint64_t next_value_ = 1;
  bool peace_ = false;

  // Random network and disk faults, as "one in N"; 0 disables one.
  std::uint64_t lose_one_in_ = 0;
  std::uint64_t double_one_in_ = 0;
  std::uint64_t slow_one_in_ = 0;
  std::uint64_t latency_max_ = 200;
  std::uint64_t crash_weight_ = 1;
  bool changes_members_ = false;
  bool restless_ = false;  // clocks jump, and several replicas campaign at once
};

}  // namespace narad::raft::simtest
