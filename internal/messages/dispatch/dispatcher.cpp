#include "internal/messages/dispatch/dispatcher.h"

#include <algorithm>
#include <map>
#include <optional>

#include "pkg/async/timeout.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/reasons/reasons.h"

namespace narad::dispatch {

struct Dispatcher::State {
  State(Env& e, Options options, RecordSource& s, CommitTarget& t)
      : env(e), o(options), source(s), target(t), wake(e), idle(e), acted(e), tasks(e) {}

  Task<void> run();
  Task<void> watch_source();
  Task<void> watch_routing();
  Task<void> read(ReadRequest request);
  Task<void> send(Send send);
  Task<void> confirm(ConfirmGone question);
  void note_gone_answer(const std::string& topic, const std::optional<Result<bool>>& answer);
  std::optional<ReadRequest> readable() const { return plan->read_next(source.durable_end()); }
  void act();
  void report_backlog();
  void poke() {
    dirty = true;
    wake.notify_all();
  }

  Env& env;
  const Options o;
  RecordSource& source;
  CommitTarget& target;
  std::optional<Plan> plan;  // once the source is open
  bool dirty = false;        // there was input since the last act()
  bool started = false;
  bool stopping = false;
  std::size_t sending = 0;
  std::string read_error;
  std::string send_error;    // the last one, with its partition
  Nanos send_error_ends{0};  // a dead owner causes no errors, so the last one may be unrelated
  std::map<std::string, std::string> gone_errors;  // topic -> why its deletion is unconfirmed
  Nanos read_again{0};                             // after an error
  Nanos report_again{0};
  struct Reroute {
    Sequence end{0};  // above its records
    Nanos ended_at{0};
  };
  std::map<Incarnation, Reroute> last_reroutes;  // by topic
  Sequence stalled_end{0};                       // of the last backlog with a stalled partition
  bool reported_any = false;                     // the last backlog report was not empty
  Event wake;
  Event idle;
  Event acted;
  TaskGroup tasks;  // last: its destructor asserts that no task is left
};

Dispatcher::Dispatcher(Env& env, Options options, RecordSource& source, CommitTarget& target)
    : state_(std::make_unique<State>(env, options, source, target)) {}

Dispatcher::~Dispatcher() = default;

void Dispatcher::start() {
  NARAD_ASSERT(!state_->started);
  state_->started = true;
  state_->tasks.spawn("dispatch source", state_->watch_source());
  state_->tasks.spawn("dispatch routing", state_->watch_routing());
  state_->tasks.spawn("dispatch", state_->run());
}

Task<void> Dispatcher::stop() {
  State& self = *state_;
  self.stopping = true;
  self.poke();
  const Deadline deadline = Deadline::after(self.env, self.o.stop_grace);
  (void)co_await self.idle.wait_until(deadline, [&] { return self.sending == 0; });
  co_await self.tasks.stop();
  if (!self.plan) co_return;
  self.source.advance_checkpoint(self.plan->checkpoint());
  self.source.set_backlog(self.plan->backlog(self.env.clock.mono()));
}

PlanStats Dispatcher::stats() const {
  if (!state_->plan) return PlanStats{};
  return state_->plan->stats();
}

std::uint64_t Dispatcher::undispatched() const {
  const PlanStats known = stats();
  const RecordSource& source = state_->source;
  return known.undispatched + source.durable_end().minus(std::max(known.next, source.checkpoint()));
}

std::uint64_t Dispatcher::undispatched(const std::string& topic, Incarnation incarnation,
                                       Sequence end) const {
  const Sequence read = std::max(stats().next, state_->source.checkpoint());
  const std::uint64_t unread = end.minus(std::min(read, end));
  return unread + (state_->plan ? state_->plan->undispatched(topic, incarnation, end) : 0);
}

bool Dispatcher::may_repeat(Incarnation incarnation, Sequence stored) const {
  if (stored < state_->stalled_end) return true;
  const auto last = state_->last_reroutes.find(incarnation);
  if (last == state_->last_reroutes.end()) return false;
  return stored < last->second.end ||
         state_->env.clock.mono() < last->second.ended_at + state_->o.mirror_lag;
}

Event& Dispatcher::progressed() const { return state_->acted; }

Nanos Dispatcher::commit_delay() const {
  return state_->plan ? state_->plan->rounds().until_step(state_->env.clock.mono()) : Nanos(0);
}

std::string Dispatcher::trouble() const {
  if (!state_->read_error.empty()) return state_->read_error;
  if (!state_->plan) return {};
  std::string trouble = state_->plan->trouble(state_->env.clock.mono());
  if (!trouble.empty() && state_->env.clock.mono() < state_->send_error_ends)
    trouble += cat("; the last error was at ", state_->send_error);
  if (trouble.empty() && !state_->gone_errors.empty()) {
    trouble = state_->gone_errors.begin()->second;
  }
  return trouble;
}

Task<void> Dispatcher::State::watch_source() {
  while (true) {
    co_await source.changed().wait();
    poke();
  }
}

Task<void> Dispatcher::State::watch_routing() {
  while (true) {
    co_await target.routing_changed().wait();
    if (plan) plan->on_routing_changed();
    poke();
  }
}

Task<void> Dispatcher::State::run() {
  while (!stopping) {
    if (!source.is_open()) {
      co_await wake.wait();
      continue;
    }
    if (!plan) plan.emplace(o.plan, source.checkpoint());
    dirty = false;
    const Nanos now = env.clock.mono();
    if (const auto request = readable(); request && now >= read_again) {
      co_await read(*request);
      if (stopping) break;
      act();
      const Nanos before = env.clock.mono();
      co_await yield(env);  // reading from memory never suspends, so let other tasks run
      plan->on_loop_turn(env.clock.mono() - before);
      continue;
    }
    act();
    // act() may need evicted messages to be read again, so check once more.
    const bool more = readable().has_value();
    if (more && env.clock.mono() >= read_again) continue;
    std::optional<Nanos> at = plan->wake_at();
    if (more && (!at || read_again < *at)) at = read_again;
    if (dirty) continue;
    if (at) {
      co_await wake.wait_for(*at - env.clock.mono());
    } else {
      co_await wake.wait();
    }
  }
}

Task<void> Dispatcher::State::read(ReadRequest request) {
  auto records =
      co_await source.read(request.from, std::min(request.records_max, o.read_records_max),
                           std::min(request.bytes_max, o.read_bytes_max));
  if (records) {
    read_error.clear();
    plan->offer(records.value());
    co_return;
  }
  read_again = env.clock.mono() + o.plan.retry;
  if (read_error != records.error().text()) {
    read_error = records.error().text();
    // Operator: That record and all later ones wait. Check the disk. On the stopped node,
    // `narad fsck wal DIR` shows what is readable, and a
    // [repair](operate/recovery.md#a-node-does-not-start) keeps it.
    NARAD_LOG_ERROR(env.log,
                    "records cannot be read from the ingress WAL for dispatch; trying again",
                    {"from", request.from}, {"error", records.error()});
  }
}

void Dispatcher::State::act() {
  const Nanos now = env.clock.mono();
  plan->on_wall_clock(now, env.clock.wall());
  Actions actions = plan->next_actions(now, target);
  for (Send& next : actions.sends) {
    ++sending;
    tasks.spawn("dispatch send", send(std::move(next)));
  }
  for (ConfirmGone& question : actions.confirms) {
    tasks.spawn("dispatch confirm", confirm(std::move(question)));
  }
  source.advance_checkpoint(plan->checkpoint());
  report_backlog();
  acted.notify_all();
}

// Needs no timer: while records wait, a retry or a finished call triggers act(). An empty backlog
// is reported immediately, because no further event may follow.
void Dispatcher::State::report_backlog() {
  const Nanos now = env.clock.mono();
  const bool any = plan->stats().undispatched != 0;
  if (any ? now < report_again : !reported_any) return;
  reported_any = any;
  report_again = now + o.backlog_interval;
  Backlog backlog = plan->backlog(now);
  if (std::ranges::any_of(backlog.homes, [](const auto& home) { return home.second.stalled; }))
    stalled_end = backlog.end;
  source.set_backlog(std::move(backlog));
}

Task<void> Dispatcher::State::send(Send next) {
  const BatchId id = next.id;
  const TopicPartition to = next.to;
  const Incarnation incarnation = next.batch.incarnation;
  const bool rerouted = next.batch.rerouted;
  const Nanos sent_at = env.clock.mono();
  Task<Result<CommitOutcome>> call = target.commit(std::move(next.to), std::move(next.batch));
  auto outcome = co_await with_timeout(env, o.deadline, std::move(call));
  const Nanos now = env.clock.mono();
  if (rerouted) last_reroutes[incarnation] = {source.durable_end(), now};
  // A late response is ignored, because the partition may have a new owner by then.
  const bool in_time = outcome && now - sent_at <= o.deadline;
  const bool committed = in_time && outcome->has_value();
  BatchResult result = BatchResult::committed;
  std::string why;
  if (!committed) {
    const bool frozen = target.route(to, incarnation).frozen;
    const bool overloaded =
        !outcome || now - sent_at >= o.deadline || outcome->error().code() == Errc::busy;
    result = frozen                                   ? BatchResult::blocked
             : overloaded                             ? BatchResult::overloaded
             : outcome->error().has(reasons::kNoRoom) ? BatchResult::no_room
                                                      : BatchResult::failed;
    why = outcome && !*outcome ? outcome->error().text() : "no answer in time";
    send_error = cat(to_string(to), ": ", why);
    send_error_ends = now + o.deadline;
  }
  const HealthChange change = plan->on_result(id, result, now);
  if (change == HealthChange::began_failing) {
    // Operator: Commits have failed for a second. The records wait in this node's WAL, or are
    // [rerouted](guarantees.md#order). Check the partition's owner and its disk.
    NARAD_LOG_WARN(env.log, "a partition takes no records; trying again",
                   {"partition", to_string(to)}, {"error", why});
  } else if (change == HealthChange::recovered) {
    NARAD_LOG_INFO(env.log, "a partition takes records again", {"partition", to_string(to)});
  }
  --sending;
  if (stopping) {
    idle.notify_all();
  } else {
    poke();
  }
}

// Logs why records of an unknown topic are kept, each time the reason changes.
void Dispatcher::State::note_gone_answer(const std::string& topic,
                                         const std::optional<Result<bool>>& answer) {
  if (answer && answer->has_value()) {
    gone_errors.erase(topic);
    return;
  }
  std::string why = answer ? answer->error().text() : "no answer in time";
  std::string& noted = gone_errors[topic];
  if (noted == why) return;
  // Operator: They wait in the WAL. The metadata may be from an older backup: restore the correct
  // one.
  NARAD_LOG_WARN(env.log, "records of an unknown topic are kept: its deletion is not confirmed",
                 {"topic", topic}, {"why", why});
  noted = std::move(why);
}

Task<void> Dispatcher::State::confirm(ConfirmGone question) {
  Task<Result<bool>> call = target.confirm_gone(question.topic, question.incarnation);
  auto answer = co_await with_timeout(env, o.deadline, std::move(call));
  GoneAnswer gone = GoneAnswer::unknown;
  if (answer && answer->has_value()) gone = answer->value() ? GoneAnswer::gone : GoneAnswer::alive;
  note_gone_answer(question.topic, answer);
  const std::uint64_t before = plan->stats().discarded;
  plan->on_gone(question.topic, question.incarnation, gone, env.clock.mono());
  const std::uint64_t discarded = plan->stats().discarded - before;
  if (discarded > 0) {
    // Operator: If the topic was recreated while producers ran, the records may have been meant for
    // the new one: send them again.
    NARAD_LOG_WARN(env.log, "discarded records of a deleted topic", {"topic", question.topic},
                   {"incarnation", to_hex16(question.incarnation.value())}, {"records", discarded});
  }
  poke();
}

}  // namespace narad::dispatch
