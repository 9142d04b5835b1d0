#pragma once
// JobLife decides for one leased message when its job starts, when its lease is renewed, when the
// job is stopped, and how the message is settled. It acks only a job that has reported success and
// was never signalled. Pure; the caller passes in a time that includes suspensions of the machine.
#include <chrono>
#include <cstdint>
#include <optional>

#include "cmd/narad/work/verdict.h"

namespace narad::cli::work {

// How long a renewal may take, and how often a failed one is repeated. A failover may leave a lease
// only five seconds.
inline constexpr std::chrono::seconds kRenewalTimeout{2}, kRenewalRetry{1};
// From SIGTERM to SIGKILL.
inline constexpr std::chrono::seconds kKillDelay{5};
// A job of an ordered topic is killed this long before its lease can end.
inline constexpr std::chrono::seconds kOrderedMargin{1};

struct JobLimits {
  std::chrono::nanoseconds visibility{0};
  std::chrono::nanoseconds timeout{0};  // 0: none
  bool ordered = false;                 // no job may outlast its lease
};

class JobLife {
 public:
  using Time = std::chrono::nanoseconds;
  enum class Step : std::uint8_t {
    wait,  // until an event, or wake_at()
    start,
    renew,
    terminate,
    kill,
    settle,  // the last step; see verdict()
  };
  enum class Renewal : std::uint8_t { granted, failed, lease_gone };

  // `asked_at` is a time before the request that has brought the lease.
  JobLife(JobLimits limits, Time asked_at);

  // Returns what the caller must do now. Call it until it returns `wait` or `settle`.
  Step next(Time now);
  Time wake_at() const;
  // The time until which the lease is certain to last.
  Time leased_until() const { return leased_at_ + limits_.visibility; }
  const Verdict& verdict() const { return *verdict_; }

  // The results of the steps `renew` and `start`.
  void on_renewal(Renewal result);
  void on_end(Verdict reported);
  // The worker is stopping: the job does not start any more, and may run until `deadline`.
  void stop_at(Time deadline);

  void check_invariants() const;

 private:
  enum class Phase : std::uint8_t { leased, running, terminated, killed, ended };

  Time last_safe_time() const;
  Time timeout_at() const;
  std::optional<Step> next_before_start(Time now);
  std::optional<Step> next_while_running(Time now);

  const JobLimits limits_;
  Phase phase_ = Phase::leased;
  Time leased_at_;  // the lease lasts for at least `visibility` from then
  Time renew_at_;
  std::optional<Time> renewing_since_;
  bool is_lease_gone_ = false;
  Time started_at_{0}, kill_at_{0}, stop_at_ = Time::max();
  std::optional<Verdict> verdict_;  // set once the job has ended or was signalled
};

}  // namespace narad::cli::work
