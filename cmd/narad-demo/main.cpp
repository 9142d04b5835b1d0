// The demo sends real files through a cluster, and checks that every message is delivered intact:
// first while a disk is destroyed, and then while nodes are killed, join and leave. It ends by
// salvaging the records that a force-promote has stranded.
//
//   narad-demo [PATH OF narad] [--files N]
#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <random>
#include <sstream>

#include "cmd/flags/flags.h"
#include "cmd/narad-demo/lost_disk.h"
#include "cmd/narad-demo/output.h"
#include "cmd/narad-demo/stranded.h"
#include "cmd/narad-demo/traffic.h"
#include "cmd/narad/cluster/cluster_view.h"
#include "cmd/narad/e2e/cluster.h"
#include "cmd/narad/moves/moves_view.h"
#include "pkg/base/text.h"
#include "pkg/env/real/runtime.h"

namespace narad::demo {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr std::string_view kStatusFile = "/var/lib/dpkg/status";
constexpr Nanos kRetryPause = milliseconds(20);
constexpr Nanos kLook = milliseconds(200);
constexpr Nanos kPatience = seconds(180);
constexpr std::size_t kNodes = 3;
constexpr std::size_t kPartitions = 6;  // of each of the three topics
constexpr std::size_t kBarWidth = 20;
// Moves are throttled so that a person can watch them: copying all the input would take this many
// seconds.
constexpr std::uint64_t kSecondsOfAll = 40;
constexpr std::uint64_t kRateMin = 256 << 10;

std::string mib(std::uint64_t bytes) { return format_bytes(bytes); }
std::string slurp(std::string_view path) {
  std::ifstream in{std::string(path), std::ios::binary};
  std::ostringstream text;
  text << in.rdbuf();
  return std::move(text).str();
}

// Returns a random secret, which all nodes share.
std::string made_up_secret() {
  std::random_device random;
  std::uniform_int_distribution<std::uint64_t> bits;
  return cat(to_hex16(bits(random)), to_hex16(bits(random)));
}

using Members = std::vector<cli::MemberView>;

const cli::MemberView* find(const Members& members, const std::string& node) {
  const auto at = std::find_if(members.begin(), members.end(),
                               [&](const cli::MemberView& m) { return m.id == node; });
  return at == members.end() ? nullptr : &*at;
}
std::string leader_of(const Members& members) {
  const auto at = std::find_if(members.begin(), members.end(),
                               [](const cli::MemberView& m) { return m.role == "leader"; });
  return at == members.end() ? std::string() : at->id;
}
std::uint64_t owned_by(const Members& members, const std::string& node) {
  const cli::MemberView* m = find(members, node);
  return m == nullptr ? 0 : m->owned;
}
std::string shares(const Members& members) {
  std::string text;
  for (const cli::MemberView& m : members) {
    text += cat(text.empty() ? "" : ", ", m.id, " ", m.owned);
  }
  return text;
}

// One run of the demo.
class Demo {
 public:
  Demo(Env& env, e2e::Cluster& cluster, std::string password, const std::vector<Item>& items)
      : env_(env),
        cluster_(cluster),
        items_(items),
        traffic_(env, std::move(password), items, true) {
    for (std::size_t i = 0; i < cluster.size(); ++i) use(i);
  }

  Task<int> run() {
    auto played = co_await play();
    co_await traffic_.stop();
    if (played) co_return report();
    std::cerr << "narad-demo: " << played.error().text() << std::endl;
    co_return 1;
  }

  // Returns true if the node was decommissioned.
  bool has_left(std::size_t node) const { return name(node) == left_; }

 private:
  using Moves = std::vector<cli::RunningMove>;

  Task<Result<void>> play() {
    for (const char* topic : {"packages", "files"}) {
      NARAD_CO_TRY(co_await create(topic, ""));
    }
    NARAD_CO_TRY(co_await create(kReplica, "packages"));
    say("topics", cat("packages and files, with one copy; ", kReplica,
                      " keeps a copy of packages on other nodes"));
    NARAD_CO_TRY(co_await introduce());
    begin_ = env_.clock.mono();
    traffic_.start_producers();
    traffic_.start_consumers();
    NARAD_CO_TRY(co_await traffic_.until_accepted(items_.size() / 2));
    NARAD_CO_TRY(co_await kill_leader());
    NARAD_CO_TRY(co_await traffic_.until_accepted(items_.size()));
    say("produced",
        cat("all ", items_.size(), " messages in ", duration_text(env_.clock.mono() - begin_),
            "; the text messages are resent to keep up the load while nodes join and leave"));
    NARAD_CO_TRY(co_await join());
    NARAD_CO_TRY(co_await decommission());
    NARAD_CO_TRY(co_await stop_leader());
    const Nanos end = env_.clock.mono();
    co_await traffic_.finish();
    say("load", cat(traffic_.accepted(), " messages accepted and ", traffic_.acked(),
                    " acked through random nodes in ", duration_text(end - begin_)));
    co_return co_await tell_history();
  }

  std::string name(std::size_t node) const { return e2e::Cluster::id(node); }
  std::size_t number(const std::string& node) const {
    for (std::size_t i = 0; i < cluster_.size(); ++i) {
      if (name(i) == node) return i;
    }
    return 0;
  }
  void use(std::size_t node) { traffic_.use(name(node), cluster_.node(node).port()); }

  // Retries, because the first user is created shortly after the first node is ready.
  Task<Result<void>> create(std::string topic, std::string replica_of) {
    client::NewTopic fresh;
    fresh.name = std::move(topic);
    fresh.partitions = kPartitions;
    fresh.replica = !replica_of.empty();
    fresh.parent = std::move(replica_of);
    fresh.visibility_timeout_ms = std::chrono::duration_cast<milliseconds>(kLease).count();
    const Nanos until = env_.clock.mono() + seconds(20);
    for (;;) {
      auto created = co_await traffic_.anyone().create_topic(fresh);
      if (created) co_return ok();
      if (env_.clock.mono() > until) co_return created.error();
      co_await sleep_for(env_, kRetryPause);
    }
  }

  // ---- queries

  Task<Result<Members>> members_by(std::string node) {
    NARAD_CO_TRY(auto answer,
                 co_await traffic_.client(node).call(http::Method::get, "/v1/cluster/members"));
    co_return cli::read_members(std::move(answer.body));
  }
  // Returns the leader's view of the members.
  Task<Result<Members>> members() {
    const Nanos until = env_.clock.mono() + seconds(20);
    for (;;) {
      for (const std::string& node : traffic_.nodes()) {
        auto seen = co_await members_by(node);
        if (seen && leader_of(seen.value()) == node) co_return seen;
      }
      if (env_.clock.mono() > until) {
        co_return Error(Errc::unavailable, "the cluster had no leader for 20 s");
      }
      co_await sleep_for(env_, kRetryPause);
    }
  }
  Task<Result<cli::MovesBody>> moves() {
    auto answer = co_await traffic_.anyone().call(
        http::Method::get, "/v1/cluster/moves?detail=1&history=1&limit=1000");
    if (!answer) co_return answer.error();
    co_return cli::read_moves(std::move(answer.value().body));
  }

  Task<Result<void>> introduce() {
    NARAD_CO_TRY(const Members members, co_await this->members());
    for (std::size_t i = 0; i < cluster_.size(); ++i) {
      say(i == 0 ? "members" : "",
          cat(name(i), ": pid ", cluster_.node(i).child().pid(), ", http://127.0.0.1:",
              cluster_.node(i).port(), ", owns ", owned_by(members, name(i)), " of ",
              3 * kPartitions, " partitions", name(i) == leader_of(members) ? ", leader" : ""));
    }
    co_return ok();
  }

  // ---- faults and membership changes

  // Stops a node with the signal that `how` names, and restarts it.
  Task<Result<void>> down_and_up(std::string_view how, std::size_t victim, std::string_view when) {
    e2e::Broker* broker = &cluster_.node(victim);
    const bool killed = how == "kill -9";
    const long old = broker->child().pid();
    auto down = [broker, killed]() -> Result<void> {
      if (killed) {
        broker->kill9();
        return ok();
      }
      auto exit = broker->terminate(seconds(20));
      if (exit && exit->code == 0) return ok();
      return Error(Errc::internal, "a node did not shut down cleanly after SIGTERM");
    };
    auto up = [broker]() -> Result<void> {
      if (broker->start()) return ok();
      return Error(Errc::unavailable, cat("a node did not restart:\n", broker->why()));
    };
    (void)traffic_.take_longest_gap();
    auto went = co_await blocking(env_, "end a node", std::move(down));
    NARAD_CO_TRY(std::move(went));
    const Nanos begin = env_.clock.mono();
    auto came = co_await blocking(env_, "start a node", std::move(up));
    NARAD_CO_TRY(std::move(came));
    const Nanos ready = env_.clock.mono() - begin;
    NARAD_CO_TRY(const Members members, co_await this->members());
    say(how, cat(name(victim), " (pid ", old, "), ", when, ". ", leader_of(members),
                 " is the leader; longest gap between accepted messages: ",
                 duration_text(traffic_.take_longest_gap()), ". ", name(victim), " was ready ",
                 duration_text(ready), " after its restart"));
    co_return ok();
  }
  Task<Result<void>> kill_leader() {
    NARAD_CO_TRY(const Members members, co_await this->members());
    co_return co_await down_and_up("kill -9", number(leader_of(members)),
                                   "the leader, with half of the messages accepted");
  }
  Task<Result<void>> stop_leader() {
    NARAD_CO_TRY(const Members members, co_await this->members());
    co_return co_await down_and_up("SIGTERM", number(leader_of(members)), "the current leader");
  }

  // Adds a node and waits for the rebalance. One source is killed in the middle of its copy.
  Task<Result<void>> join() {
    const std::size_t fresh = cluster_.size();
    (void)traffic_.take_longest_gap();
    auto add = [this]() -> Result<void> {
      if (cluster_.add()) return ok();
      return Error(Errc::unavailable, cat("a node did not join:\n", cluster_.why()));
    };
    const Nanos begin = env_.clock.mono();
    auto added = co_await blocking(env_, "add a node", std::move(add));
    NARAD_CO_TRY(std::move(added));
    use(fresh);
    say("join", cat(name(fresh), " joined and was ready after ",
                    duration_text(env_.clock.mono() - begin), "; partitions are moving to it"));
    may_kill_ = true;
    const auto even = [](const Members& s) {
      std::uint64_t least = 1'000'000, most = 0;
      for (const cli::MemberView& m : s) {
        least = std::min(least, m.owned);
        most = std::max(most, m.owned);
      }
      return s.size() == kNodes + 1 && most - least <= 1;
    };
    NARAD_CO_TRY(const Members members,
                 co_await watch(even, "the new node did not receive its share of the partitions"));
    say("balanced",
        cat("partitions: ", shares(members), "; ", duration_text(env_.clock.mono() - begin),
            " after the new node started. Longest gap between accepted messages: ",
            duration_text(traffic_.take_longest_gap())));
    co_return ok();
  }

  // Decommissions a node other than the leader, and waits until it has left.
  Task<Result<void>> decommission() {
    NARAD_CO_TRY(const Members before, co_await this->members());
    std::string leaving;
    for (const cli::MemberView& m : before) {
      if (m.role != "leader" && number(m.id) < kNodes) leaving = m.id;
    }
    const Nanos begin = env_.clock.mono();
    (void)traffic_.take_longest_gap();
    NARAD_CO_TRY(
        co_await traffic_.client(leader_of(before))
            .call(http::Method::post, cat("/v1/cluster/members/", leaving, "/decommission")));
    say("drain", cat(leaving, " is being decommissioned; it owns ", owned_by(before, leaving),
                     " partitions"));
    traffic_.leave(leaving);
    const auto gone = [leaving](const Members& s) { return find(s, leaving) == nullptr; };
    NARAD_CO_TRY(const Members members, co_await watch(gone, cat(leaving, " did not leave")));
    left_ = leaving;
    e2e::Broker* broker = &cluster_.node(number(leaving));
    auto end = [broker] { return broker->child().wait(seconds(30)); };
    const auto exit = co_await blocking(env_, "await its end", std::move(end));
    if (!exit) {
      co_return Error(Errc::internal, cat(leaving, " left the cluster but is still running"));
    }
    say("left", cat(leaving, " left the cluster after ", duration_text(env_.clock.mono() - begin),
                    " and exited with status ", exit->code, ". Partitions: ", shares(members),
                    ". Longest gap between accepted messages: ",
                    duration_text(traffic_.take_longest_gap())));
    co_return ok();
  }

  // Prints move progress until no move is in progress and `holds` returns true.
  Task<Result<Members>> watch(std::function<bool(const Members&)> holds, std::string otherwise) {
    const Nanos until = env_.clock.mono() + kPatience;
    Moves before;
    std::string standing = "unknown";
    for (;;) {
      auto now = co_await moves();
      if (now) {
        show(before, now.value());
        NARAD_CO_TRY(co_await strike(now.value().moves));
        before = std::move(now.value().moves);
        NARAD_CO_TRY(Members members, co_await this->members());
        if (before.empty() && holds(members)) co_return members;
        standing = cat(shares(members), "; ", before.size(), " moves in progress");
      }
      if (env_.clock.mono() > until) {
        co_return Error(Errc::unavailable, cat(otherwise, ". Partitions: ", standing));
      }
      co_await sleep_for(env_, kLook);
    }
  }
  static void show(const Moves& before, const cli::MovesBody& now) {
    for (const cli::RunningMove& m : now.moves) {
      for (const std::string& line : cli::changes(before, {m})) {
        const std::string progress =
            m.report ? cli::bar(m.report->bytes_done, m.report->bytes_total, kBarWidth)
                     : std::string(kBarWidth + 2, ' ');
        say("", cat(progress, " ", line));
      }
    }
    for (const cli::RunningMove& m : cli::gone(before, now.moves)) {
      for (const cli::EndedMove& e : now.history) {
        if (e.id == m.id) say("", cat(cli::bar(1, 1, kBarWidth), " ", cli::end_line(e)));
      }
    }
  }
  // Kills and restarts the first source that is seen in the middle of a copy.
  Task<Result<void>> strike(Moves now) {
    if (!may_kill_) co_return ok();
    for (const cli::RunningMove& m : now) {
      if (!m.report || m.report->bytes_done == 0 || m.report->bytes_done >= m.report->bytes_total) {
        continue;
      }
      may_kill_ = false;
      co_return co_await down_and_up("kill -9", number(m.from),
                                     cat("the source of ", to_string(m.partition), ", with ",
                                         format_bytes(m.report->bytes_done), " of ",
                                         format_bytes(m.report->bytes_total), " copied"));
    }
    co_return ok();
  }

  // ---- results

  Task<Result<void>> tell_history() {
    NARAD_CO_TRY(const cli::MovesBody view, co_await moves());
    std::uint64_t bytes = 0, records = 0, frozen_most = 0, at_once = 0, copied = 0;
    for (const cli::EndedMove& m : view.history) {
      if (!m.receipt) {
        ++at_once;
        continue;
      }
      ++copied;
      bytes += m.receipt->bytes;
      records += m.receipt->records;
      frozen_most = std::max(frozen_most, m.receipt->frozen_ms);
    }
    say("moved", cat(copied, " partitions with ", records, " messages, ", format_bytes(bytes),
                     "; longest freeze ", frozen_most, " ms",
                     at_once == 0 ? "" : cat("; ", at_once, " moves without a copy")));
    if (copied == 0) co_return Error(Errc::internal, "no partition was moved");
    if (!may_kill_) co_return ok();
    co_return Error(Errc::internal,
                    "no source was killed: every copy finished before the demo saw it");
  }

  int report() {
    const Totals t = traffic_.totals();
    const Totals copies = traffic_.replica_totals();
    const bool good = t.lost == 0 && t.damaged == 0 && t.delivered >= t.accepted &&
                      t.accepted == traffic_.accepted() && copies.accepted > 0 &&
                      copies.lost == 0 && copies.damaged == 0;
    say("compared", cat(t.delivered, " of ", t.accepted, " messages, ", mib(t.delivered_bytes),
                        t.damaged == 0 ? ": all byte for byte identical to what was sent" : ""));
    say("duplicate",
        cat(t.duplicates, " deliveries: ", t.duplicates_resent,
            " resent by the client (a node died before responding); ", t.duplicates_moved,
            " also stored in another partition (an owner died before confirming the write); ",
            t.duplicates_unacked,
            " redelivered (a node died before its response arrived, or in the 0.1 s before the ack "
            "was on disk)"));
    say("replica",
        cat(copies.delivered, " of the ", copies.accepted,
            " messages of packages were also consumed from ", kReplica, ", with ",
            copies.duplicates, " duplicates (a crash or a move repeats a batch of copies)"));
    say("damaged", cat(t.damaged + copies.damaged));
    say("lost", cat(t.lost + copies.lost));
    std::cout << (good ? "nothing lost" : "FAILED") << std::endl;
    return good ? 0 : 1;
  }

  Env& env_;
  e2e::Cluster& cluster_;
  const std::vector<Item>& items_;
  Traffic traffic_;
  std::string left_;  // the node that was decommissioned
  bool may_kill_ = false;
  Nanos begin_{0};
};

std::vector<Item> gather_input(std::size_t files) {
  std::vector<Item> items = package_items(slurp(kStatusFile), "packages");
  std::uint64_t text_bytes = bytes_of(items);
  std::size_t packages = items.size();
  std::vector<Item> binaries = binary_items({"/usr/share/doc", "/usr/lib"}, files, "files");
  std::uint64_t binary_bytes = bytes_of(binaries);
  // Interleave text and binary items, so that the crash affects both kinds.
  std::size_t every = packages / (binaries.size() + 1) + 1;
  for (std::size_t i = 0; i < binaries.size(); ++i) {
    auto at = std::min(items.size(), (i + 1) * every + i);
    items.insert(items.begin() + static_cast<std::ptrdiff_t>(at), std::move(binaries[i]));
  }
  say("input", cat(packages, " package descriptions (", mib(text_bytes), ", text), ",
                   items.size() - packages, " binary files (", mib(binary_bytes), ")"));
  return items;
}

// Prints how a part of the demo ended, and returns the exit status.
int conclude(const Result<void>& outcome, std::string_view success) {
  if (!outcome) std::cerr << "narad-demo: " << outcome.error().text() << std::endl;
  std::cout << (outcome ? success : "FAILED") << std::endl;
  return outcome ? 0 : 1;
}

int change_members(const std::string& binary, const std::vector<Item>& items) {
  const std::string password = made_up_secret();
  e2e::ClusterOptions cluster_options;
  cluster_options.nodes = kNodes;
  cluster_options.testing = false;
  cluster_options.binary = binary;
  cluster_options.env["NARAD_SECURITY_ENABLED"] = "true";
  cluster_options.env["NARAD_ADMIN_PASSWORD"] = password;
  cluster_options.env["NARAD_CLUSTER_SECRET"] = made_up_secret();
  const std::uint64_t rate = std::max(kRateMin, bytes_of(items) / kSecondsOfAll);
  cluster_options.env["NARAD_MOVES_MAX_BYTES_PER_SECOND"] = cat(rate);
  e2e::Cluster cluster(std::move(cluster_options));
  const auto begin = e2e::Clock::now();
  if (!cluster.start()) {
    std::cerr << "narad-demo: the nodes did not start:\n" << cluster.why() << std::endl;
    return 1;
  }
  say("cluster", cat("three nodes with a shared secret, ready after ",
                     duration_text(e2e::Clock::now() - begin), ", data in ", cluster.directory()));
  // The password was made up for this run, and the nodes listen only on the loopback interface.
  say("watch", cat("the status page is at http://127.0.0.1:", cluster.node(0).port(),
                   "/ui/, and on every other node; user admin, password ", password));
  RuntimeOptions options;
  options.log.level = LogLevel::error;
  options.log.fd = 2;
  // Outlives the nodes: a restarted one is the child of a thread of the runtime.
  Runtime runtime(options);
  Demo demo(runtime.env(), cluster, password, items);
  int status = runtime.run(demo.run());
  for (std::size_t i = 0; i < cluster.size(); ++i) {
    if (demo.has_left(i)) continue;
    auto exit = cluster.node(i).terminate(seconds(20));
    if (exit && exit->code == 0) continue;
    std::cerr << "narad-demo: node " << i << " did not shut down cleanly after SIGTERM\n"
              << cluster.node(i).child().out() << std::endl;
    return 1;
  }
  return status;
}

int run(const std::string& binary, std::size_t files) {
  std::cout << "narad demo: a node's disk is destroyed under load" << std::endl;
  const std::vector<Item> items = gather_input(files);
  if (items.empty()) {
    std::cerr << "narad-demo: found neither " << kStatusFile << " nor binary files" << std::endl;
    return 1;
  }
  if (conclude(destroy_a_disk(binary, items), "nothing lost") != 0) return 1;
  std::cout << "\nnodes are killed, join and leave, and partitions move" << std::endl;
  if (change_members(binary, items) != 0) return 1;
  std::cout << "\na force-promote strands messages, and a salvage returns them" << std::endl;
  return conclude(strand_and_salvage(binary), "the ledger balances: nothing lost");
}

}  // namespace
}  // namespace narad::demo

int main(int argc, char** argv) {
  // By default, use the narad binary of the same build.
  std::string binary =
      std::filesystem::read_symlink("/proc/self/exe").parent_path() / "../narad/narad";
  std::uint64_t files = 300;
  narad::Flags flags("narad-demo",
                     "Sends files through a cluster while disks fail and nodes change.");
  flags.program("narad", binary, "the narad binary; by default, that of this build");
  flags.number("--files", files, "how many files to send");
  if (const auto status = flags.parse(argc, argv)) return *status;
  return narad::demo::run(binary, files);
}
