// Worker: an operator's request to promote the staged copy as it is.
#include "internal/placement/moves/destination/promotion_rules.h"
#include "internal/placement/moves/destination/worker.h"
#include "pkg/base/text.h"

namespace narad::moves {
namespace {

// How long a survey of an unchanged copy is reused.
constexpr Nanos kSurveyLifetime = std::chrono::minutes(10);

}  // namespace

Task<Result<wire::Promotion>> Worker::promote_as_it_is(wire::PromoteRequest request,
                                                       wire::Promotion plan) {
  const Deadline until = Deadline::after(env_, kPromoteDeadline);
  survey_wanted_ = true;
  poke();
  (void)co_await progressed_.wait_until(until, [&] { return !survey_wanted_ || machine_.ended(); });
  const bool answered = !survey_wanted_;
  const Result<transfer::PartialCopy> surveyed = surveyed_;
  NARAD_CO_TRY(const Nanos silent, co_await source_silence());

  // The metadata may have changed meanwhile. Nothing suspends between here and the acceptance.
  refresh_assignment();
  request.move_id = plan.move_id;
  request.dead_mark = plan.dead_mark;
  NARAD_CO_TRY(plan, check_promotable_move(*context_.metastore.view(), request));
  if (plan.outcome == wire::PromoteOutcome::refused) co_return plan;
  if (machine_.installed()) {
    co_return refused(plan, "installed",
                      cat(key_.self,
                          " has already installed its copy and is resolving the "
                          "ownership change. See narad cluster moves"));
  }
  if (!answered && !machine_.staged()) {
    co_return refused(plan, "not_started",
                      cat(key_.self, " cannot reach its copy: ", machine_.last_error()));
  }
  if (!answered) {
    co_return refused(plan, "reading",
                      cat(key_.self,
                          " is still reading its copy to find the intact records. "
                          "Try again in a minute"));
  }
  if (!surveyed) {
    co_return Error(Errc::unavailable,
                    cat(key_.self, " cannot read its copy: ", surveyed.error().text()));
  }
  plan.copy = surveyed.value().contents;
  plan.wait_ms = static_cast<std::uint64_t>(
      std::chrono::ceil<std::chrono::milliseconds>(machine_.promotion_wait(now(), silent)).count());
  plan = check_promotable_copy(std::move(plan), surveyed.value().last.has_value(), request);
  if (plan.outcome == wire::PromoteOutcome::refused || !request.accept_loss) co_return plan;

  acceptance_ = {{plan.dead_mark, promotion_reason(plan, request)}, plan.copy.records};
  machine_.on_loss_accepted(now());
  wake_.notify_all();
  // Operator: New records start at `next_offset`. Unsettled records below `older_lost_below` may be
  // lost too. If the source returns, salvage its quarantined copy.
  NARAD_LOG_WARN(env_.log, "move: an operator accepted the loss of records; promoting the copy",
                 {"partition", to_string(key_.partition)}, {"move", key_.move_id},
                 {"by", request.by}, {"next_offset", plan.copy.end},
                 {"missing_records", plan.copy.missing_records},
                 {"older_lost_below", plan.copy.older_lost_below});
  co_return co_await await_promotion(std::move(plan), until);
}

Task<wire::Promotion> Worker::await_promotion(wire::Promotion plan, Deadline until) {
  const auto pending = [this] {
    return !machine_.ended() && (machine_.loss_accepted() || machine_.installed());
  };
  (void)co_await progressed_.wait_until(until, [&] { return !pending(); });
  if (machine_.flipped() || pending()) {
    plan.outcome =
        machine_.flipped() ? wire::PromoteOutcome::promoted : wire::PromoteOutcome::promoting;
    co_return plan;
  }
  if (machine_.ended() || !machine_.source_dead()) {
    co_return refused(plan, "move_changed",
                      "the move ended or its source returned before the copy was promoted. See "
                      "narad cluster moves");
  }
  co_return refused(plan, "copy_changed", cat(machine_.last_error(), ". Check the loss again"));
}

Task<void> Worker::answer_survey() {
  if (machine_.staged() && !machine_.ended()) {
    surveyed_ = co_await survey();
  } else {
    surveyed_ = Error(Errc::unavailable, "it is not in the staging directory");
  }
  survey_wanted_ = false;
}

Task<Result<transfer::PartialCopy>> Worker::survey() {
  const RaftIndex dead_mark = machine_.dead_mark();
  NARAD_CO_TRY(co_await open_staging());
  if (!staging().reached_source()) co_return transfer::PartialCopy{};
  if (survey_ && survey_->dead_mark == dead_mark && survey_->staged_bytes == staging().bytes() &&
      survey_->copy.contents.source_hwm == staging().highest_hwm() &&
      now() - survey_->ended < kSurveyLifetime) {
    co_return survey_->copy;
  }
  auto copy = std::make_shared<transfer::PartialCopy>();
  auto read = [copy](transfer::Staging& staging) { return staging.survey_one(*copy); };
  for (bool more = true; more;) {
    if (interrupted()) co_return Error(Errc::cancelled, "the move is over, or paused");
    NARAD_CO_TRY(more, co_await copier_.job("survey copy", read));
  }
  survey_ = Survey{*copy, dead_mark, staging().bytes(), now()};
  co_return survey_->copy;
}

Task<void> Worker::take_as_it_is() {
  const auto surveyed = co_await survey();
  if (!surveyed) {
    fail(surveyed.error());
    co_return;
  }
  const transfer::PartialCopy& copy = surveyed.value();
  if (!machine_.loss_accepted() || !copy.last || copy.contents.records < acceptance_.records) {
    machine_.on_copy_shrunk(now(), jitter(),
                            "the copy or its source changed after the loss was accepted");
    co_return;
  }
  // Proof: the operator accepted a copy with no more records than this one.
  auto cut = [copy](transfer::Staging& staging) { return staging.cut_after(copy); };
  Result<void> done = co_await copier_.read_back();
  if (done) done = co_await copier_.job("cut copy", std::move(cut));
  if (!done) {
    fail(done.error());
    co_return;
  }
  taken_ = copy.contents;
  machine_.on_copy_taken(now(), copy.contents.end);
}

}  // namespace narad::moves
