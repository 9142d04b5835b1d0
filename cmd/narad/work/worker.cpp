#include "cmd/narad/work/worker.h"

#include <algorithm>
#include <utility>

#include "cmd/narad/common/format.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::cli::work {
namespace {

using std::chrono::seconds;

// A stop waits for the open poll, so that is short.
constexpr Nanos kWorkerPoll = seconds(2);
constexpr Nanos kWorkerRetry = seconds(1);
// A node may lag behind a new user or grant, so a worker that has worked outlasts brief refusals.
constexpr Nanos kRefusalsMax = seconds(5);
// After the last job must be dead, settlements are repeated for this long.
constexpr Nanos kLastSettlements = seconds(5);
constexpr int kSettlementTimeoutsMax = 4;  // of kRenewalTimeout, for one attempt
constexpr Nanos kNodeCheckEvery = seconds(5);
// So many settlements are repeated without a place. Further ones keep theirs.
constexpr std::size_t kOverdueMax = 256;

bool is_refusal(const Error& error) {
  const Errc code = error.code();
  return code == Errc::unauthenticated || code == Errc::forbidden || code == Errc::not_found ||
         code == Errc::invalid_argument || code == Errc::conflict ||
         error.has(kCertificateRejected);
}

struct SettleCall {
  client::AckMode mode;
  client::SettleOptions options;
  std::string words;
};

SettleCall call_for(const Verdict& verdict, Nanos snooze) {
  using client::AckMode;
  switch (verdict.ending) {
    case Ending::ack:
      return {AckMode::ack, {.late = true}, "acked"};
    case Ending::nack:
      return {AckMode::nack, {.reason = verdict.reason}, "nacked"};
    case Ending::reject:
      return {AckMode::reject, {.reason = verdict.reason}, "rejected"};
    case Ending::snooze:
      snooze = verdict.delay.value_or(snooze);
      return {AckMode::release, {.delay = snooze}, cat("snoozed for ", format_duration(snooze))};
    default:
      return {AckMode::release, {}, "released"};
  }
}

}  // namespace

struct Worker::Held : Job {
  Held(Env& env, client::Received leased, JobLife rules, std::uint64_t arrival)
      : Job(env, std::move(leased)), life(std::move(rules)), number(arrival) {}

  JobLife life;
  const std::uint64_t number;
  std::string handle = message.receipt_handle;  // of its latest lease
  bool is_acking = false;                       // the ack is outstanding, or has succeeded
  bool is_overdue = false;  // its lease has passed, and its settlement is still repeated
};

Worker::Worker(Env& env, WorkerOptions options, JobSource& source, JobRunner& runner, Log log)
    : env_(env),
      options_(options),
      source_(source),
      runner_(runner),
      log_(std::move(log)),
      limits_{options.visibility, options.job_timeout},
      changed_(env),
      tasks_(env) {}

// ---- leasing -----------------------------------------------------------------------------------

Task<Result<void>> Worker::run() {
  tasks_.spawn("watch the node", watch_node());
  const Result<void> leased = co_await lease_until_done();
  if (!leased) {
    failure_ = leased.error();
    stop_within(options_.grace);
  }
  while (!held_.empty()) co_await changed_.wait();
  co_await tasks_.stop();
  if (failure_) co_return *failure_;
  if (unanswered_ > 0) {
    co_return Error(Errc::unavailable,
                    cat(counted(unanswered_, "settlement was", "settlements were"),
                        " not confirmed; those messages may be delivered again"));
  }
  if (was_interrupted_ && options_.until_empty)
    co_return Error(Errc::unavailable, "interrupted before the end of the queue");
  co_return ok();
}

Task<Result<void>> Worker::read_topic() {
  while (!stop_at_) {
    const auto topic = co_await source_.settings();
    if (!topic) {
      NARAD_CO_TRY(co_await outlast(topic.error()));
      continue;
    }
    limits_.ordered = topic.value().ordered;
    may_be_new_topic_ = false;
    if (topic.value().max_deliveries == 0 && !std::exchange(has_warned_, true)) {
      log_(cat("warning: topic ", topic.value().name,
               " has no max_deliveries, so a job that always fails comes back again and again; see "
               "--max-deliveries in narad help topic edit"));
    }
    break;
  }
  co_return ok();
}

// It runs while all places are busy too, because an outdated node grants renewals that do not
// count.
Task<void> Worker::watch_node() {
  for (bool had_leader = true;;) {
    co_await sleep_for(env_, kNodeCheckEvery);
    const Result<void> left = co_await source_.leave_node_without_leader();
    if (!left && had_leader) log_(cat("warning: ", left.error().text()));
    had_leader = static_cast<bool>(left);
    (void)co_await source_.leave_outdated_node(JobSource::Ask::one_other_node);
  }
}

std::size_t Worker::busy_places() const { return held_.size() - overdue_; }

std::size_t Worker::free_places() const {
  const std::size_t places = options_.concurrency - busy_places();
  if (options_.count == 0) return places;
  return std::min<std::uint64_t>(places, options_.count + unstarted_ - leased_);
}

Task<Result<void>> Worker::lease_until_done() {
  while (!stop_at_ && (free_places() > 0 || !held_.empty())) {
    if (free_places() == 0) {
      co_await changed_.wait();
    } else if (std::exchange(must_pause_, false)) {
      co_await pause(kWorkerRetry);
    } else if (may_be_new_topic_) {
      NARAD_CO_TRY(co_await read_topic());
    } else if (const Result<void> ready = co_await runner_.check_ready(); !ready) {
      note_trouble(cat("leasing nothing, because ", ready.error().text()));
      must_pause_ = true;
    } else if (!stop_at_) {
      NARAD_CO_TRY(const bool is_at_end, co_await poll());
      if (is_at_end) break;
    }
  }
  co_return ok();
}

Task<Result<bool>> Worker::poll() {
  std::string limits;
  // A batch of an ordered topic can hold several messages of one key.
  const client::ConsumeOptions options{
      .max = static_cast<std::uint32_t>(limits_.ordered ? 1 : free_places()),
      .wait = options_.until_empty ? Nanos(QueueEnd::kQuiet) : kWorkerPoll,
      .visibility = options_.visibility,
      .limits_reached = &limits};
  const Nanos asked_at = env_.clock.boot();
  const HeldSet held_before = held_;
  auto messages = co_await source_.consume(options);
  if (!messages) {
    may_be_new_topic_ = may_be_new_topic_ || messages.error().code() == Errc::not_found;
    NARAD_CO_TRY(co_await outlast(messages.error()));
    co_return false;
  }
  has_consumed_ = true;
  refused_since_.reset();
  if (!std::exchange(trouble_, {}).empty()) log_("leasing again");
  if (!limits.empty() && std::exchange(limits_reached_, limits) != limits)
    log_(cat("notice: messages are held back by: ", limits));
  for (client::Received& message : messages.value())
    accept(std::move(message), asked_at, held_before);
  if (busy_places() > 0) end_.reset();
  if (!options_.until_empty || busy_places() > 0 || stop_at_) co_return false;
  const auto topic = co_await source_.topic();
  if (!topic) {
    NARAD_CO_TRY(co_await outlast(topic.error()));
    co_return false;
  }
  const client::Backlog backlog = QueueEnd::backlog_of(topic.value());
  const QueueEnd::Verdict verdict = end_.observe(backlog, env_.clock.mono());
  if (verdict == QueueEnd::Verdict::reached)
    co_return !co_await source_.leave_outdated_node(JobSource::Ask::all_other_nodes);
  if (verdict != QueueEnd::Verdict::unknown) co_return false;
  co_return Error(Errc::unavailable,
                  cat("cannot tell whether the queue is empty: ", backlog_text(backlog)));
}

void Worker::accept(client::Received message, Nanos asked_at, const HeldSet& held_before) {
  for (const auto& [number, held] : held_before) {
    const client::Received& known = held->message;
    if (held->is_acking && known.id == message.id && known.partition == message.partition &&
        known.offset == message.offset) {
      held->handle = std::move(message.receipt_handle);
      return;
    }
  }
  const auto held =
      std::make_shared<Held>(env_, std::move(message), JobLife(limits_, asked_at), ++leased_);
  if (stop_at_) held->life.stop_at(*stop_at_);
  held_.emplace(held->number, held);
  tasks_.spawn("job", see_through(held));
}

// Other failures leave the timer running, because the calls may alternate between a node that
// refuses them and one that is down.
bool Worker::stops_after(const Error& error) {
  if (!is_refusal(error)) return false;
  const Nanos now = env_.clock.mono();
  // A refusal from before a long outage says nothing about this one.
  constexpr Nanos kRefusalKept = std::chrono::minutes(1);
  if (now - std::exchange(refused_at_, now) > kRefusalKept || !refused_since_) refused_since_ = now;
  if (has_consumed_ && now - *refused_since_ < kRefusalsMax) return false;
  if (!stop_at_ && busy_places() > 0) log_(cat("stopping, because of ", error.text()));
  if (!failure_) failure_ = error;
  stop_within(options_.grace);
  return true;
}

Task<Result<void>> Worker::outlast(Error error) {
  if (stops_after(error)) co_return error;
  const Nanos now = env_.clock.mono();
  if (options_.until_empty && busy_places() == 0 &&
      end_.observe(std::nullopt, now) == QueueEnd::Verdict::unknown)
    co_return error.with_context("cannot tell whether the queue is empty");
  if (trouble_.empty()) note_trouble(cat(error.text(), "; trying again"));
  co_await pause(kWorkerRetry);
  co_return ok();
}

Task<void> Worker::pause(Nanos time) {
  (void)co_await changed_.wait_until(Deadline::after(env_, time),
                                     [this] { return stop_at_.has_value(); });
}

void Worker::note_trouble(std::string text) {
  if (text != trouble_) log_(text);
  trouble_ = std::move(text);
}

void Worker::request_stop() {
  const bool is_first = !std::exchange(was_interrupted_, true);
  if (!held_.empty()) {
    log_(is_first ? cat("stopping; the running jobs have ", format_duration(options_.grace))
                  : "stopping the running jobs");
  }
  stop_within(is_first ? options_.grace : Nanos(0));
}

void Worker::stop_within(Nanos grace) {
  stop_at_ = std::min(stop_at_.value_or(Nanos::max()), env_.clock.boot() + grace);
  for (const auto& [number, held] : held_) {
    held->life.stop_at(*stop_at_);
    held->changed.notify_all();
  }
  changed_.notify_all();
}

// ---- one job -----------------------------------------------------------------------------------

Task<void> Worker::see_through(HeldPtr held) {
  using Step = JobLife::Step;
  const Nanos began = env_.clock.boot();
  for (Step step = Step::wait; step != Step::settle;) {
    const Nanos now = env_.clock.boot();
    step = held->life.next(now);
    held->life.check_invariants();
    if (step == Step::start) tasks_.spawn("run a job", run_job(held));
    if (step == Step::renew) tasks_.spawn("renew a lease", renew(held));
    if (step == Step::terminate || step == Step::kill) {
      held->signal = step == Step::kill ? JobSignal::kill : JobSignal::terminate;
      held->changed.notify_all();
    }
    // Timers stand still while the machine is suspended, so no wait is long.
    if (step == Step::wait)
      (void)co_await held->changed.wait_for(std::min(held->life.wake_at() - now, kWorkerRetry));
  }
  const Nanos took = env_.clock.boot() - began;
  const Verdict& verdict = held->life.verdict();
  if (verdict.ending == Ending::unstarted) {
    ++unstarted_;
    must_pause_ = true;
  }
  if (verdict.is_fatal) {
    failure_ = Error(Errc::invalid_argument, verdict.reason);
    stop_within(options_.grace);
  }
  const client::Received& message = held->message;
  std::string words = "stopped";
  if (verdict.ending != Ending::lost) words = co_await settle(held);
  may_be_new_topic_ = may_be_new_topic_ || verdict.ending == Ending::lost;
  log_(cat("job ", message.id.text(), ", delivery ", message.delivery_count, ", ",
           short_duration(took), ": ", words, verdict.reason.empty() ? "" : ": ", verdict.reason));
  held_.erase({held->number, held});
  if (held->is_overdue) --overdue_;
  changed_.notify_all();
}

Task<void> Worker::run_job(HeldPtr held) {
  held->life.on_end(co_await runner_.run(held));
  held->changed.notify_all();
}

// An ordered topic ignores `late`.
Task<void> Worker::renew(HeldPtr held) {
  using Renewal = JobLife::Renewal;
  const client::SettleOptions options{.visibility = options_.visibility, .late = true};
  const Result<void> renewed =
      co_await source_.settle(client::AckMode::extend, held->handle, options, kRenewalTimeout);
  const Renewal result = renewed                                ? Renewal::granted
                         : renewed.error().code() == Errc::gone ? Renewal::lease_gone
                                                                : Renewal::failed;
  held->life.on_renewal(result);
  if (result == Renewal::failed) {
    (void)stops_after(renewed.error());
  } else {
    refused_since_.reset();
  }
  held->changed.notify_all();
}

Task<std::string> Worker::settle(HeldPtr held) {
  Verdict verdict = held->life.verdict();
  SettleCall call = call_for(verdict, options_.snooze);
  held->is_acking = verdict.ending == Ending::ack;
  bool may_have_arrived = false;
  for (int attempt = 1;; ++attempt) {
    const Deadline next = Deadline::after(env_, kWorkerRetry);
    const Nanos timeout =
        kRenewalTimeout * (stop_at_ ? 1 : std::min(attempt, kSettlementTimeoutsMax));
    const std::string handle = held->handle;
    const Result<void> done = co_await source_.settle(call.mode, handle, call.options, timeout);
    if (done || done.error().code() == Errc::gone) refused_since_.reset();
    if (done) co_return call.words;
    const Error& error = done.error();
    may_be_new_topic_ = true;
    if (error.code() == Errc::gone) {
      if (call.mode == client::AckMode::ack && client::gone_code(error) == client::kAlreadyAcked)
        co_return call.words;
      if (handle != held->handle) continue;  // see accept()
      held->is_acking = false;
      co_return cat(may_have_arrived ? "perhaps " : "not ", call.words, ", its lease has ended");
    }
    // The topic has no dead-letter topic.
    if (error.code() == Errc::conflict && call.mode == client::AckMode::reject) {
      verdict.ending = Ending::nack;
      call = {client::AckMode::nack, {.reason = verdict.reason}, "nacked"};
      continue;
    }
    may_have_arrived = may_have_arrived || client::may_have_taken_effect(error);
    const Nanos now = env_.clock.boot();
    if (stops_after(error) || (stop_at_ && now >= *stop_at_ + kKillDelay + kLastSettlements)) {
      ++unanswered_;
      held->is_acking = false;
      co_return cat("not ", call.words, " (", error.text(), ")");
    }
    // The partition may stay away for long. A late ack can still keep the job from running again.
    if (!held->is_overdue && now >= held->life.leased_until() && overdue_ < kOverdueMax) {
      held->is_overdue = true;
      ++overdue_;
      log_(cat("job ", held->message.id.text(), " is not ", call.words, " yet (", error.text(),
               "); trying again, while other jobs may take its place"));
      changed_.notify_all();
    }
    if (!next.passed(env_)) co_await sleep_for(env_, next.left(env_));
  }
}

}  // namespace narad::cli::work
