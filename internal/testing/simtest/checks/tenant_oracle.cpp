#include "internal/testing/simtest/checks/tenant_oracle.h"

#include <algorithm>
#include <utility>

#include "pkg/base/text.h"

namespace narad::simtest {

using namespace std::chrono_literals;

namespace {
constexpr TenantOracle::Time kTenantWindow = 5s;
// A lease reaches its worker within this time.
constexpr TenantOracle::Time kResponseDelayMax = 200ms;
}  // namespace

void TenantOracle::fail(Time now, const std::string& why) {
  if (violation_.empty()) violation_ = cat("tenants: at ", format_duration(now), ", ", why);
}

const TenantOracle::Job& TenantOracle::sending(Job job) {
  job.number = jobs_.size();
  return jobs_.emplace_back(std::move(job));
}

void TenantOracle::note_end(PartitionId partition, Offset hwm, Time now) {
  std::map<Offset, Time>& ends = ends_[partition];
  if (ends.empty() || ends.rbegin()->first < hwm) ends.emplace(hwm, now);
}

TenantOracle::Time TenantOracle::visible_at(const Delivered& message) const {
  const auto ends = ends_.find(message.partition);
  if (ends == ends_.end()) return Time::max();
  const auto first = ends->second.upper_bound(message.offset);
  return first == ends->second.end() ? Time::max() : first->second + setup_.news_take;
}

void TenantOracle::disturbed_until(Time time) {
  calm_from_ = calm_from_ == Time::max() ? time : std::max(calm_from_, time);
  responses_.clear();
  held_.clear();
  delivered_at_.clear();
  since_low_priority_ = 0;
  window_ = {};
}

std::size_t TenantOracle::unfinished(std::string_view key) const {
  return static_cast<std::size_t>(std::ranges::count_if(
      unfinished_, [&](std::uint64_t number) { return jobs_[number].key == key; }));
}

void TenantOracle::ending(const Delivered& message) {
  held_[{jobs_.at(message.number).key, message.partition}].erase(message.number);
}

void TenantOracle::acked(std::uint64_t number) {
  unfinished_.erase(number);
  finished_.insert(number);
}

void TenantOracle::responded(Time began, Time now, const std::vector<Delivered>& messages) {
  if (began < calm_from_) return;
  if (messages.empty()) {
    if (flooded_ && !setup_.rules.has_limits()) fail(now, "a worker idles beside a backlog");
    return;
  }
  Response response{began, false, kLastPriority};
  for (const Delivered& message : messages) {
    const Job& one = jobs_.at(message.number);
    response.has_backlog = response.has_backlog || one.key == kFlood || one.key == kSlow;
    response.best_priority = std::min(response.best_priority, one.priority);
    ++response.messages;
    if (one.priority != kFirstPriority) ++response.below_first;
    if (one.key == kFlood) ++window_.flood_deliveries;
    check_limits(one, message.partition, now);
    if (message.deliveries > 1) continue;
    const Time visible = visible_at(message);
    if (one.quiet) check_quiet(one, visible, now);
    if (!setup_.rules.has_limits()) check_priority(one, visible, now);
  }
  responses_.push_back(response);
}

void TenantOracle::check_limits(const Job& job, PartitionId partition, Time now) {
  const FairRules& rules = setup_.rules;
  std::set<std::uint64_t>& held = held_[{job.key, partition}];
  held.insert(job.number);
  if (job.key.empty()) return;
  if (rules.in_flight_max != 0 && held.size() >= rules.in_flight_max) {
    reached_.insert("tenants: key at its lease limit");
    if (held.size() > rules.in_flight_max)
      fail(now, cat("workers hold ", held.size(), " messages of key ", job.key));
  }
  if (rules.interval == Time(0)) return;
  std::vector<Time>& times = delivered_at_[{job.key, partition}];
  times.push_back(now);
  for (std::size_t i = 0; i < times.size(); ++i) {
    const Time span = now - times[i];
    if (std::cmp_greater(times.size() - i, (span + 1s + kResponseDelayMax) / rules.interval + 1))
      fail(now, cat("key ", job.key, " got ", times.size() - i, " in ", format_duration(span)));
  }
}

void TenantOracle::check_quiet(const Job& job, Time visible, Time now) {
  const auto passed = std::ranges::count_if(responses_, [&](const Response& earlier) {
    return earlier.began >= visible && earlier.has_backlog;
  });
  if (flooded_) reached_.insert("tenants: quiet key beside a flood");
  // Each worker may have a request under way, and other quiet keys may have come first.
  if (std::cmp_greater(passed, setup_.workers + 4))
    fail(now, cat("quiet key ", job.key, " was passed over ", passed, " times"));
}

void TenantOracle::check_priority(const Job& job, Time visible, Time now) {
  if (job.priority == kLastPriority) {
    if (since_low_priority_ > 0) reached_.insert("tenants: low priority beside a high one");
    since_low_priority_ = 0;
  }
  if (job.priority != kFirstPriority) return;
  std::uint64_t all = 0, worse = 0, messages = 0, below_first = 0;
  for (const Response& earlier : responses_) {
    if (earlier.began < visible) continue;
    ++all;
    if (earlier.best_priority > job.priority) ++worse;
    messages += earlier.messages;
    below_first += earlier.below_first;
  }
  // A tenth is theirs. The rest allows for offers that are out of date.
  if (worse > 2 * all / kSpareEvery + setup_.workers + 2)
    fail(now,
         cat("lower priorities got ", worse, " of ", all, " responses ahead of job ", job.number));
  if (below_first > 2 * messages / kSpareEvery + setup_.workers + 2 * std::uint64_t{setup_.batch})
    fail(now, cat("lower priorities got ", below_first, " of ", messages,
                  " deliveries ahead of job ", job.number));
  const bool low_waits = std::ranges::any_of(unfinished_, [this](std::uint64_t number) {
    return jobs_[number].priority == kLastPriority;
  });
  since_low_priority_ = low_waits ? since_low_priority_ + 1 : 0;
  if (since_low_priority_ > 100 + 3 * std::uint64_t{setup_.workers} * setup_.batch)
    fail(now, cat("the last priority got none of ", since_low_priority_, " deliveries"));
}

void TenantOracle::tick(Time now) {
  if (now < calm_from_ || !flooded_) {
    window_ = {};
    return;
  }
  if (window_.ticks++ == 0) window_ = {1, 0, 0, now};
  std::size_t most = 0;
  for (auto it = held_.lower_bound({std::string(kSlow), PartitionId(0)});
       it != held_.end() && it->first.first == kSlow; ++it)
    most = std::max(most, it->second.size());
  window_.slow_leases += most;
  if (now - window_.began < kTenantWindow) return;
  check_window(now);
  window_ = {};
}

void TenantOracle::check_window(Time now) {
  const FairRules& rules = setup_.rules;
  // A worker with a batch keeps the quick jobs in it waiting, and one worker cannot be shared.
  if (setup_.batch > 1 || setup_.workers < 4) return;
  if (!rules.has_limits()) {
    reached_.insert("tenants: workers shared with slow jobs");
    // Of four workers, a tie and a spare turn can give them three. Without turns they hold 94 %.
    if (100 * window_.slow_leases > 85 * window_.ticks * setup_.workers) {
      fail(now, cat("slow jobs held ", window_.slow_leases / window_.ticks, " of ", setup_.workers,
                    " workers on average"));
    }
  } else if (rules.interval > Time(0)) {
    reached_.insert("tenants: key at its rate");
    if (std::cmp_less(4 * window_.flood_deliveries, 3 * (kTenantWindow / rules.interval)))
      fail(now, cat("the flood got only ", window_.flood_deliveries, " deliveries in 5 s"));
  }
}

}  // namespace narad::simtest
