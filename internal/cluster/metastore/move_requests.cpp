#include "internal/cluster/metastore/move_requests.h"

#include <utility>

#include "internal/core/model/names.h"
#include "internal/core/model/topics/replica_moves.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/reasons/reasons.h"

namespace narad::metastore {
namespace {

constexpr std::string_view kCheckMovesHint = "check with narad cluster moves";

Error to_error(const MoveRefusal& refusal) {
  return refusal.rule == "no_such_topic" ? no_such_topic() : Error(refusal.code, refusal.detail);
}

Assignment row_of(const State& state, const TopicPartition& partition) {
  const Assignment* row = state.assignment(partition.topic, partition.partition);
  return row != nullptr ? *row : Assignment{};
}

// ---- start

StartAnswer answer_from(StartVerdict verdict) {
  StartAnswer answer;
  answer.refusal = std::move(verdict.refusal);
  answer.before = answer.now = verdict.row;
  if (verdict.decision == StartDecision::there) answer.outcome = StartOutcome::there;
  if (verdict.decision == StartDecision::on_its_way) {
    answer.outcome = StartOutcome::on_its_way;
    answer.move_id = verdict.row.move_id;
  }
  return answer;
}

StartAnswer begun(const Assignment& before, const Assignment& now) {
  StartAnswer answer;
  const bool moves = now.moving();
  answer.outcome = moves || before.used ? StartOutcome::started : StartOutcome::given;
  answer.move_id = moves ? now.move_id : now.replicated() ? now.changed_at : now.owned_by_move;
  answer.before = before;
  answer.now = now;
  return answer;
}

// Pins a partition that is already where the operator wants it, or on its way there.
Task<Result<StartAnswer>> pin_in_place(Proposer& proposer, MoveRequest request,
                                       StartAnswer answer) {
  const TopicPartition& partition = request.partition;
  const Assignment& row = answer.now;
  // The API refuses a request that would change the rate of a running move.
  const bool is_refused = answer.outcome == StartOutcome::refused ||
                          (row.moving() && request.max_bytes_per_second != 0 &&
                           request.max_bytes_per_second != row.move_rate);
  if (is_refused || (row.moving() ? row.pin_on_arrival : row.pinned)) co_return answer;
  Command pin = SetPins{partition.topic, row.incarnation, {partition.partition.value()}, true};
  NARAD_CO_TRY(require_done(co_await proposer.propose(std::move(pin))));
  co_return answer;
}

// Builds the result when a concurrent change came first. That change may have had the requested
// effect.
StartAnswer overtaken(const State& state, const MoveRequest& request, const Assignment& before) {
  StartVerdict verdict = decide_start(state, request);
  const bool other_owner = verdict.row.owner_node != before.owner_node;
  const bool again = verdict.decision == StartDecision::start;
  StartAnswer answer = answer_from(std::move(verdict));
  if (!again) return answer;
  const std::string target = !answer.now.moving()
                                 ? std::string("and is not moving")
                                 : cat("and is moving to ", ends_of(answer.now).to.node);
  answer.refusal = {
      Errc::conflict, other_owner ? "owner_changed" : "move_changed",
      cat(to_string(request.partition), " changed while the request was in progress: it is on ",
          answer.now.owner_node, ' ', target, ". Repeat the request if it should still move to ",
          !request.replicas.empty() ? joined(request.replicas)
          : request.to.empty()      ? cat("disk ", request.disk)
                                    : request.to)};
  return answer;
}

// Resolves an unknown outcome by checking whether the requested move is visible. If it is not, the
// command may still be applied later.
Task<Result<StartAnswer>> resolve_start(Proposer& proposer, MoveRequest request, Assignment before,
                                        Error unknown) {
  auto confirmed = co_await proposer.barrier(kOrderBarrier);
  if (confirmed) {
    const StartVerdict verdict = decide_start(*proposer.view(), request);
    const bool held =
        verdict.decision == StartDecision::there || verdict.decision == StartDecision::on_its_way;
    if (held && verdict.row != before) co_return begun(before, verdict.row);
  }
  co_return unknown.with_context(cat("it is not known whether the move of ",
                                     to_string(request.partition), " was started; ",
                                     kCheckMovesHint));
}

// ---- abort

AbortAnswer not_aborted(std::string rule, std::string detail, const Assignment& read,
                        const Assignment& now) {
  AbortAnswer answer;
  answer.refusal = {Errc::conflict, std::move(rule), std::move(detail)};
  answer.read = read;
  answer.now = now;
  return answer;
}

// Returns the final outcome of an abort, or nothing if the move is still in progress and the
// proposal may yet end it.
std::optional<Result<AbortAnswer>> read_back(const State& state, const TopicPartition& partition,
                                             const Assignment& read) {
  const Assignment now = row_of(state, partition);
  const std::string name = to_string(partition);
  switch (classify_aborted(state, partition, read)) {
    case AbortStatus::aborted: {
      AbortAnswer answer;
      answer.aborted = true;
      answer.read = read;
      answer.now = now;
      return answer;
    }
    case AbortStatus::moved:
      return not_aborted("already_moved",
                         cat("the move of ", name, " to ", ends_of(read).to.node,
                             " was not aborted: the ownership has changed, and the owner is ",
                             now.owner_node, " since move ", now.owned_by_move),
                         read, now);
    case AbortStatus::set_again:
      return not_aborted(
          "set_again",
          cat("move ", read.move_id, " of ", name, " has ended, and a new move ", now.move_id,
              " is taking the partition to ", ends_of(now).to.node, " again"),
          read, now);
    case AbortStatus::gone:
      return Result<AbortAnswer>(Error(
          Errc::not_found, cat("topic ", partition.topic,
                               " was deleted in the meantime, which ended the move of ", name)));
    case AbortStatus::under_way:
      return std::nullopt;
  }
  return std::nullopt;
}

}  // namespace

Task<Result<void>> catch_up(Proposer& proposer) {
  auto confirmed = co_await proposer.barrier(kOrderBarrier);
  if (confirmed) co_return ok();
  co_return Error(Errc::unavailable,
                  cat("no leader confirmed the current state, so nothing was changed: ",
                      confirmed.error().text()))
      .with_reason(reasons::kNothingChanged);
}

Task<Result<StartAnswer>> start_move(Env& env, Proposer& proposer, MoveRequest request) {
  NARAD_CO_TRY(co_await catch_up(proposer));
  StartVerdict verdict = decide_start(*proposer.view(), request);
  if (verdict.refusal.code == Errc::not_found) co_return to_error(verdict.refusal);
  if (verdict.decision != StartDecision::start)
    co_return co_await pin_in_place(proposer, request, answer_from(std::move(verdict)));
  verdict.order.now = env.clock.wall_millis();
  const Assignment before = verdict.row;
  Command command = std::move(verdict.order);
  auto result = co_await proposer.propose(std::move(command));
  if (!result && result.error().code() == Errc::unknown_outcome) {
    co_return co_await resolve_start(proposer, std::move(request), before, result.error());
  }
  if (!result) co_return result.error();
  if (result.value().done()) {
    co_return begun(before, std::get<AssignmentRow>(result.value().row).assignment);
  }
  const ResultCode code = result.value().code;
  if (code != ResultCode::conflict && code != ResultCode::not_found) {
    co_return metastore::to_error(result.value());
  }
  StartAnswer answer = overtaken(*proposer.view(), request, before);
  if (answer.refusal.code == Errc::not_found) co_return to_error(answer.refusal);
  co_return answer;
}

Task<Result<AbortAnswer>> abort_move(Env& env, Proposer& proposer, AbortRequest request,
                                     std::string why) {
  NARAD_CO_TRY(co_await catch_up(proposer));
  AbortVerdict verdict = decide_abort(*proposer.view(), request);
  if (verdict.refusal && verdict.refusal->code == Errc::not_found) {
    co_return to_error(*verdict.refusal);
  }
  const Assignment read = verdict.row;
  if (verdict.refusal) {
    co_return not_aborted(verdict.refusal->rule, verdict.refusal->detail, read, read);
  }
  verdict.order.reason = std::move(why);
  verdict.order.now = env.clock.wall_millis();
  Command command = std::move(verdict.order);
  auto result = co_await proposer.propose(std::move(command));
  // Whatever the proposal returned, the outcome is read back from the leader's state.
  const std::string name = cat("move ", read.move_id, " of ", to_string(request.partition));
  auto confirmed = co_await proposer.barrier(kOrderBarrier);
  if (!confirmed) {
    co_return Error(Errc::unknown_outcome,
                    cat("the outcome of aborting ", name, " could not be read back (",
                        confirmed.error().text(), "); ", kCheckMovesHint));
  }
  if (auto answer = read_back(*proposer.view(), request.partition, read))
    co_return std::move(*answer);
  if (!result && result.error().code() == Errc::unknown_outcome) {
    co_return result.error().with_context(
        cat("it is not known whether ", name, " will be aborted; ", kCheckMovesHint));
  }
  if (!result) co_return result.error().with_context(cat(name, " was not aborted"));
  // The move is unchanged, so the command can only have been refused as unsupported.
  co_return metastore::to_error(result.value());
}

namespace {

Task<Result<RateAnswer>> set_throttle(Proposer& proposer, SetMoveRate wanted) {
  const auto in_effect = [&] {
    const ViewPtr view = proposer.view();
    return view->move_rate == wanted.bytes_per_second && view->moves_gentle == wanted.gentle;
  };
  NARAD_CO_TRY(co_await catch_up(proposer));
  const RateAnswer answer{!in_effect(), wanted.bytes_per_second, wanted.gentle};
  if (!answer.changed) co_return answer;
  Command command = wanted;
  auto result = co_await proposer.propose(std::move(command));
  if (!result && result.error().code() == Errc::unknown_outcome) {
    // The command may have been applied; if so, a read after a barrier shows it.
    const auto confirmed = co_await proposer.barrier(kOrderBarrier);
    if (confirmed && in_effect()) co_return answer;
    co_return result.error().with_context(
        "it is not known whether the throttle was changed; check with narad cluster throttle");
  }
  if (!result) co_return result.error();
  if (!result.value().done()) co_return metastore::to_error(result.value());
  co_return answer;
}

}  // namespace

Task<Result<RateAnswer>> set_move_rate(Proposer& proposer, std::optional<std::uint64_t> rate) {
  return set_throttle(proposer, {rate, false});
}

Task<Result<RateAnswer>> set_moves_gentle(Proposer& proposer) {
  return set_throttle(proposer, {std::nullopt, true});
}

namespace {

// Builds the result from the current state. It is a refusal if the move that `before` checked has
// ended or been replaced.
PauseAnswer pause_answer_from(const State& state, const PauseRequest& request,
                              const PauseVerdict& before) {
  PauseVerdict verdict = decide_pause(state, request);
  PauseAnswer answer;
  answer.now = verdict.row;
  answer.refusal = std::move(verdict.refusal);
  if (answer.refusal || verdict.row.move_id == before.row.move_id) return answer;
  answer.refusal = {
      Errc::conflict, "move_changed",
      cat("another move of ", to_string(*request.partition), " began in the meantime: move ",
          verdict.row.move_id, " to ", ends_of(verdict.row).to.node)};
  return answer;
}

}  // namespace

Task<Result<PauseAnswer>> pause_moves(Proposer& proposer, PauseRequest request) {
  NARAD_CO_TRY(co_await catch_up(proposer));
  const PauseVerdict verdict = decide_pause(*proposer.view(), request);
  if (verdict.refusal && verdict.refusal->code == Errc::not_found) {
    co_return to_error(*verdict.refusal);
  }
  PauseAnswer answer;
  answer.now = verdict.row;
  answer.refusal = verdict.refusal;
  if (answer.refusal || verdict.holds) co_return answer;
  Command command = verdict.order;
  auto result = co_await proposer.propose(std::move(command));
  if (!result && result.error().code() == Errc::unknown_outcome) {
    // The command may have been applied; if so, a read after a barrier shows it.
    const auto confirmed = co_await proposer.barrier(kOrderBarrier);
    const PauseVerdict seen = decide_pause(*proposer.view(), request);
    const bool same = !seen.refusal && seen.row.move_id == verdict.row.move_id;
    if (!confirmed || !same || !seen.holds) {
      co_return result.error().with_context(
          cat("it is not known whether the pause or resume took effect; ", kCheckMovesHint));
    }
  } else if (!result) {
    co_return result.error();
  }
  answer = pause_answer_from(*proposer.view(), request, verdict);
  if (answer.refusal && answer.refusal->code == Errc::not_found) {
    co_return to_error(*answer.refusal);
  }
  if (answer.refusal) co_return answer;
  if (result && !result.value().done()) co_return metastore::to_error(result.value());
  answer.changed = true;
  co_return answer;
}

}  // namespace narad::metastore
