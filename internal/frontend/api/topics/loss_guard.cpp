#include "internal/frontend/api/topics/loss_guard.h"

#include <memory>
#include <utility>
#include <vector>

#include "internal/frontend/api/query_fields.h"
#include "internal/frontend/api/rehearsal.h"
#include "internal/frontend/api/topics/loss_count.h"
#include "internal/frontend/api/topics/loss_risks.h"
#include "internal/frontend/api/topics/shorter_retention.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/http/query.h"
#include "pkg/reasons/reasons.h"

namespace narad::api {
namespace {

constexpr std::size_t kLossWarningsShownMax = 8;

template <class T>
Task<Result<void>> without_value(Task<Result<T>> task) {
  const Result<T> done = co_await std::move(task);
  co_return done ? ok() : Result<void>(done.error());
}

Task<Result<void>> refuse_losses(Context& context, metastore::ViewPtr before,
                                 metastore::ViewPtr after) {
  const std::vector<TopicLoss> losses =
      co_await count_losses(context, std::move(before), std::move(after));
  std::uint64_t total = 0;
  std::vector<std::string> warnings;
  for (const TopicLoss& loss : losses) {
    if (loss.is_harmless()) continue;
    total += loss.messages;
    std::string prefix = cat("topic ", loss.topic, ": ");
    for (const std::string& warning : loss.report.warnings)
      warnings.push_back(std::exchange(prefix, {}) + warning);
  }
  if (warnings.empty()) co_return ok();
  if (warnings.size() > kLossWarningsShownMax) {
    warnings.resize(kLossWarningsShownMax);
    warnings.emplace_back("and more");
  }
  co_return Error(Errc::conflict,
                  cat(joined(warnings, "; "), "; this loss needs accept_loss=true, or --yes"))
      .with_reason(reasons::kLossNotAccepted, total)
      .with_reason(reasons::kNothingChanged);
}

}  // namespace

Result<LossGuard> LossGuard::of(Context& context, const http::Request& request) {
  NARAD_TRY(const bool accepted, parse_switch(http::Query(request.query()), "accept_loss"));
  return LossGuard(context, accepted);
}

Task<Result<void>> LossGuard::check_whole_request(metastore::ViewPtr before,
                                                  metastore::ViewPtr after) {
  if (!checks_) co_return ok();
  NARAD_CO_TRY(co_await refuse_losses(*context_, std::move(before), std::move(after)));
  checks_ = false;
  co_return ok();
}

Task<Result<void>> LossGuard::check_step(Step step) {
  if (!checks_) co_return ok();
  // A stale view may lack a link, or show a retention that has been raised since.
  if (const Result<void> current = co_await context_->broker.catch_up(); !current)
    co_return current.error().with_reason(reasons::kNothingChanged);
  const metastore::ViewPtr before = context_->broker.view();
  // A node without an object store refuses to tier a topic later, and says why.
  Rehearsal rehearsal(context_->env, before, true);
  NARAD_CO_TRY(co_await step(rehearsal));
  co_return co_await refuse_losses(*context_, before, rehearsal.view());
}

Task<Result<ChangeReport>> LossGuard::alter_topic(std::string name, metastore::TopicPatch patch) {
  if (may_have_loss_risk(patch)) {
    Step step = [&](metastore::Proposer& copy) {
      return without_value(metastore::alter_topic(copy, name, patch));
    };
    NARAD_CO_TRY(co_await check_step(std::move(step)));
  }
  ChangeReport report;
  if (const metastore::TopicRowPtr row = context_->broker.view()->topics.get(name))
    report = co_await report_retention(*context_, row, patch.retention_ms, false);
  NARAD_CO_TRY(co_await context_->broker.alter_topic(name, std::move(patch)));
  co_return report;
}

Task<Result<void>> LossGuard::delete_topic(std::string name) {
  Step step = [&](metastore::Proposer& copy) {
    return without_value(metastore::delete_topic(copy, name));
  };
  NARAD_CO_TRY(co_await check_step(std::move(step)));
  co_return co_await context_->broker.delete_topic(name);
}

Task<Result<void>> LossGuard::detach_child(std::string parent, std::string child) {
  Step step = [&](metastore::Proposer& copy) {
    return metastore::detach_child(copy, parent, child);
  };
  NARAD_CO_TRY(co_await check_step(std::move(step)));
  co_return co_await context_->broker.detach_child(parent, child);
}

}  // namespace narad::api
