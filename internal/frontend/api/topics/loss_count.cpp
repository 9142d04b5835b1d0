#include "internal/frontend/api/topics/loss_count.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "internal/frontend/api/topics/loss_risks.h"
#include "internal/frontend/api/topics/shorter_retention.h"
#include "internal/messages/interface/queues.h"
#include "pkg/async/deadline.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::api {
namespace {

// No further topic is counted after this time. Clients and proxies wait longer for a response.
constexpr Nanos kLossCountTime = std::chrono::seconds(10);
// A cursor reports its lag only once it runs, which is shortly after an attach or a move.
constexpr Nanos kLagReportWait = std::chrono::seconds(2);
constexpr Nanos kLagReportPause = std::chrono::milliseconds(100);

// Counts one risk. The arguments outlive the object.
class LossCounter {
 public:
  LossCounter(Context& context, const LossRisk& risk)
      : context_(context), risk_(risk), topic_(risk.row->topic), loss_{topic_.name} {}

  Task<TopicLoss> run() {
    if (risk_.retention_ms) co_await count_expiring_messages();
    if (risk_.parent) co_await count_delayed_in_parent();
    if (risk_.starts_fanout_only) co_await count_backlog();
    if (risk_.retention_ms || !risk_.unlinked_children.empty()) {
      // This comes before the lags, which include only committed messages.
      const messages::PurgeReport in_wals = co_await queues().undispatched(risk_.row);
      for (const std::string& obstacle : in_wals.obstacles) add_doubt(obstacle);
    }
    if (!risk_.unlinked_children.empty() || !risk_.remaining_children.empty())
      co_await count_uncopied();
    co_return std::move(loss_);
  }

 private:
  messages::Queues& queues() const { return *context_.options.queues; }

  void add_messages(std::uint64_t count, std::string warning) {
    if (count == 0) return;
    loss_.messages += count;
    loss_.report.warnings.push_back(std::move(warning));
  }
  void add_doubt(std::string_view why) {
    loss_.complete = false;
    loss_.report.warnings.push_back(cat("not every unsettled message could be counted: ", why));
  }

  Task<void> count_expiring_messages() {
    loss_.report = co_await report_retention(context_, risk_.row, risk_.retention_ms, true);
    const ChangeReport::Expiring found = loss_.report.expiring.value_or(ChangeReport::Expiring{});
    loss_.messages += found.messages;
    loss_.complete = found.complete;
  }

  Task<void> count_backlog() {
    const messages::PurgeRequest only_count{.dry_run = true};
    const Result<messages::PurgeReport> backlog = co_await queues().purge(risk_.row, only_count);
    if (!backlog) {
      add_doubt(backlog.error().text());
      co_return;
    }
    const std::uint64_t count = backlog.value().messages;
    add_messages(count, cat("with fanout_only, up to ", counted(count, "unsettled message"),
                            " would count as acked, and miss the topic's own consumers"));
    for (const std::string& obstacle : backlog.value().obstacles) add_doubt(obstacle);
  }

  Task<std::vector<ChildLag>> reported_lags(std::string parent) {
    for (const Deadline until = Deadline::after(context_.env, kLagReportWait);;) {
      std::vector<ChildLag> lags = co_await context_.fanout->lag(context_.broker.view(), parent);
      if (std::ranges::all_of(lags, &ChildLag::complete) || until.passed(context_.env))
        co_return lags;
      co_await sleep_for(context_.env, kLagReportPause);
    }
  }

  // A copy keeps the due time of its original, and so may expire before that.
  Task<void> count_delayed_in_parent() {
    const std::string& parent = risk_.parent->topic.name;
    const messages::PurgeReport in_wals = co_await queues().undispatched(risk_.parent);
    for (const std::string& obstacle : in_wals.obstacles) add_doubt(obstacle);
    const std::chrono::milliseconds needed = co_await queues().retention_needed(risk_.parent);
    const std::vector<ChildLag> lags = co_await reported_lags(parent);
    const auto lag = std::ranges::find(lags, topic_.name, &ChildLag::child);
    if (lag == lags.end()) co_return;
    if (!lag->complete()) add_doubt(cat("its lag behind its parent ", parent, " is unknown"));
    if (needed.count() - topic_.fanout_delay_ms < risk_.retention_ms) co_return;
    add_messages(lag->messages(), cat("up to ", counted(lag->messages(), "message"),
                                      " that it has yet to get from its parent ", parent,
                                      " would expire before being due"));
  }

  Task<void> count_uncopied() {
    // The watermarks are read first, so that a watermark minus a lag is not beyond the cursor.
    std::vector<PartitionStat> stats;
    if (!risk_.remaining_children.empty()) {
      auto read = co_await context_.broker.partial_partition_stats(topic_.name, std::nullopt);
      if (read) stats = std::move(read.value());
    }
    const std::vector<ChildLag> lags = co_await reported_lags(topic_.name);
    for (const ChildLag& lag : lags) {
      if (std::ranges::count(risk_.unlinked_children, lag.child) > 0) {
        add_messages(lag.messages(),
                     cat("its child ", lag.child, " would never get the ",
                         counted(lag.messages(), "message"), " that it still lacks"));
      } else if (std::ranges::count(risk_.remaining_children, lag.child) > 0) {
        const std::uint64_t count = co_await count_too_old(lag, stats);
        add_messages(count, cat("up to ", counted(count, "message"),
                                " would expire before being copied to its child ", lag.child));
      } else {
        continue;
      }
      if (!lag.complete()) add_doubt(cat("the lag of its child ", lag.child, " is unknown"));
    }
  }

  // Sums the lags of the partitions whose next message is not known to outlast the new retention.
  // The arguments outlive the task.
  Task<std::uint64_t> count_too_old(const ChildLag& lag, const std::vector<PartitionStat>& stats) {
    std::uint64_t count = 0;
    for (std::uint32_t p = 0; p < lag.partitions.size(); ++p) {
      const std::uint64_t behind = lag.partitions[p].value_or(0);
      if (behind == 0) continue;
      const auto stat = std::ranges::find(stats, PartitionId(p), &PartitionStat::index);
      const std::uint64_t end = stat == stats.end() ? 0 : stat->high_watermark.value();
      ReplayRequest request{topic_.name, topic_.incarnation, PartitionId(p),
                            Offset(end - std::min(end, behind))};
      const auto next = co_await context_.broker.replay(std::move(request));
      const std::optional<StoredRecord> record = next ? next.value() : std::nullopt;
      const std::int64_t now_ms = context_.env.clock.wall_millis().value();
      if (!record || now_ms - record->commit_time.value() >= risk_.retention_ms) count += behind;
    }
    co_return count;
  }

  Context& context_;
  const LossRisk& risk_;
  const Topic& topic_;
  TopicLoss loss_;
};

}  // namespace

Task<std::vector<TopicLoss>> count_losses(Context& context, metastore::ViewPtr before,
                                          metastore::ViewPtr after) {
  std::vector<TopicLoss> losses;
  // An API without these parts has no messages.
  if (context.options.queues == nullptr || context.fanout == nullptr) co_return losses;
  const std::vector<LossRisk> risks = loss_risks(*before, *after);
  const Deadline until = Deadline::after(context.env, kLossCountTime);
  for (const LossRisk& risk : risks) {
    TopicLoss loss{risk.row->topic.name};
    if (until.passed(context.env)) {
      loss.complete = false;
      loss.report.warnings.emplace_back("the time to count its unsettled messages has run out");
    } else {
      LossCounter counter(context, risk);
      loss = co_await counter.run();
    }
    losses.push_back(std::move(loss));
  }
  co_return losses;
}

}  // namespace narad::api
