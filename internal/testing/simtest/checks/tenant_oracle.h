#pragma once
// TenantOracle checks the promises of a fair topic against its workers' history. It also gets the
// partitions' high watermarks, to know from when a message could have been delivered. Pure.
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "internal/core/model/queues/fairness.h"
#include "pkg/base/ids.h"

namespace narad::simtest {

class TenantOracle {
 public:
  using Time = std::chrono::nanoseconds;
  // These two keys always have a backlog. The jobs of the second are slow.
  static constexpr std::string_view kFlood = "flood", kSlow = "slow";

  struct Setup {
    FairRules rules;
    std::uint32_t workers = 1;
    std::uint32_t batch = 1;
    Time news_take{0};  // until a node's workers learn of a message on another node
  };
  struct Job {
    std::uint64_t number = 0;
    std::string key;
    std::uint8_t priority = kDefaultPriority;
    bool quiet = false;  // it is its key's only message, and has no delay
    PartitionId partition{0};
  };
  struct Delivered {
    std::uint64_t number = 0;
    Offset offset{0};
    std::uint32_t deliveries = 1;
    PartitionId partition{0};
  };

  explicit TenantOracle(Setup setup) : setup_(setup) {}
  const Job& job(std::uint64_t number) const { return jobs_.at(number); }
  // Returns the job with its number.
  const Job& sending(Job job);
  void accepted(std::uint64_t number) {
    if (!finished_.contains(number)) unfinished_.insert(number);
  }
  void note_end(PartitionId partition, Offset hwm, Time now);
  // Only requests that begin from then on are judged.
  void disturbed_until(Time time);
  // Says whether the two standing backlogs exist.
  void set_flooded(bool flooded) { flooded_ = flooded; }

  void responded(Time began, Time now, const std::vector<Delivered>& messages);
  // Call before the worker sends its ack or nack.
  void ending(const Delivered& message);
  void acked(std::uint64_t number);
  // Call at regular times.
  void tick(Time now);

  std::size_t unfinished(std::string_view key) const;
  bool is_done() const { return unfinished_.empty(); }
  const std::string& violation() const { return violation_; }
  void fail(Time now, const std::string& why);
  // The checks that have had something to judge.
  const std::set<std::string>& reached() const { return reached_; }

 private:
  struct Response {
    Time began;
    bool has_backlog;  // a message of one of the two standing backlogs
    std::uint8_t best_priority;
    std::uint64_t messages = 0;
    std::uint64_t below_first = 0;  // those of them that do not have the first priority
  };
  // Each partition serves and limits a key by itself, and a reroute puts a key into several.
  using Share = std::pair<std::string, PartitionId>;
  struct Window {  // five calm seconds with the standing backlogs
    std::uint64_t ticks = 0;
    std::uint64_t slow_leases = 0;  // added up over the ticks
    std::uint64_t flood_deliveries = 0;
    Time began{0};
  };

  Time visible_at(const Delivered& message) const;
  void check_limits(const Job& job, PartitionId partition, Time now);
  void check_quiet(const Job& job, Time visible, Time now);
  void check_priority(const Job& job, Time visible, Time now);
  void check_window(Time now);

  const Setup setup_;
  std::deque<Job> jobs_;
  std::set<std::uint64_t> unfinished_;
  std::set<std::uint64_t> finished_;
  std::map<PartitionId, std::map<Offset, Time>> ends_;
  Time calm_from_ = Time::max();
  bool flooded_ = false;

  std::vector<Response> responses_;  // since the last disturbance
  std::map<Share, std::set<std::uint64_t>> held_;
  std::map<Share, std::vector<Time>> delivered_at_;
  std::uint64_t since_low_priority_ = 0;  // deliveries of the first priority
  Window window_;

  std::set<std::string> reached_;
  std::string violation_;
};

}  // namespace narad::simtest
