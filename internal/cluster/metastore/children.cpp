#include "internal/cluster/metastore/children.h"

#include <chrono>

#include "internal/cluster/metastore/rules/apply.h"
#include "internal/core/model/names.h"
#include "pkg/base/text.h"
#include "pkg/reasons/reasons.h"

namespace narad::metastore {
namespace {

constexpr Nanos kBarrierDeadline = std::chrono::seconds(5);
// A link is proposed again if its parent changed while the owners were asked.
constexpr int kLinkAttempts = 3;

// Builds the command that makes `link`, from the parent as it was just read.
using LinkCommand = std::function<Command(const Topic& parent, NewLink link)>;

Error parent_not_found(std::string_view name) {
  return no_such_topic().with_text(cat("parent topic not found: ", name));
}

// Returns the error with which `state` would refuse the command, if any.
Result<CommandResult> dry_run(State state, const Command& command) {
  return require_done(apply(state, state.applied.next(), command));
}

void set_offsets(NewLink& link, const TopicRow& parent, const std::vector<OffsetRange>& ranges,
                 CopyFrom from) {
  for (const OffsetRange& range : ranges) {
    link.offsets.push_back(from == CopyFrom::earliest ? range.oldest : range.watermark);
  }
  for (const Assignment& a : parent.assignments) link.owned_by_move.push_back(a.owned_by_move);
}

Task<Result<Topic>> propose_link(Env& env, Proposer& proposer, RangeReader read_ranges,
                                 LinkSpec spec, LinkCommand make_command) {
  // A refusal below is based on this node's view, which must therefore be current.
  NARAD_CO_TRY(co_await proposer.barrier(kBarrierDeadline));
  for (int attempt = 1;; ++attempt) {
    const ViewPtr view = proposer.view();
    const TopicRowPtr parent = view->topics.get(spec.parent);
    if (parent == nullptr) co_return parent_not_found(spec.parent);
    if (spec.parent_incarnation == Incarnation(0)) {
      spec.parent_incarnation = parent->topic.incarnation;
    }
    NewLink link{spec.parent, spec.parent_incarnation, env.random.next(), spec.delay_ms, {}, {}};
    // A link that breaks a rule is refused for that reason, even while an owner is down.
    NARAD_CO_TRY(dry_run(*view, make_command(parent->topic, link)));
    const auto ranges = co_await read_ranges(parent);
    if (!ranges) {
      if (attempt < kLinkAttempts && proposer.view()->topics.get(spec.parent) != parent) continue;
      co_return Error(Errc::unavailable,
                      cat("nothing was linked, because an owner of ", spec.parent,
                          " did not report its high watermark: ", ranges.error().text()))
          .with_reason(reasons::kNothingChanged);
    }
    set_offsets(link, *parent, ranges.value(), spec.from);
    Command command = make_command(parent->topic, std::move(link));
    NARAD_CO_TRY(CommandResult result, co_await proposer.propose(std::move(command)));
    if (result.done()) co_return std::get<Topic>(std::move(result.row));
    if (result.code != ResultCode::conflict) co_return to_error(result);
    if (attempt == kLinkAttempts) {
      co_return Error(Errc::unavailable, cat("nothing was linked; try again: ", result.text))
          .with_reason(reasons::kNothingChanged);
    }
  }
}

}  // namespace

Task<Result<Topic>> create_child(Env& env, Proposer& proposer, RangeReader read_ranges,
                                 ChildSpec spec) {
  const TopicRowPtr original =
      spec.replica ? proposer.view()->topics.get(spec.link.parent) : nullptr;
  if (original && original->topic.ordering.ordered &&
      (spec.topic.fair || spec.topic.max_in_flight_per_key != 0 ||
       spec.topic.max_rate_per_key != 0)) {
    co_return Error(Errc::invalid_argument,
                    "the replica of an ordered topic is ordered too, and takes none of fair, "
                    "max_in_flight_per_key and max_rate_per_key: leave them out");
  }
  CreateChild create{
      create_command(env, std::move(spec.topic)), {}, spec.replica, std::move(spec.nodes)};
  LinkCommand make_command = [create = std::move(create)](const Topic& parent, NewLink link) {
    CreateChild command = create;
    if (command.topic.partitions == 0) command.topic.partitions = parent.partitions;
    command.link = std::move(link);
    return Command(std::move(command));
  };
  co_return co_await propose_link(env, proposer, std::move(read_ranges), std::move(spec.link),
                                  std::move(make_command));
}

Task<Result<Topic>> attach_child(Env& env, Proposer& proposer, RangeReader read_ranges,
                                 std::string child, Incarnation incarnation, LinkSpec link) {
  LinkCommand make_command = [child = std::move(child), incarnation](const Topic&, NewLink made) {
    return Command(AttachChild{child, incarnation, std::move(made)});
  };
  return propose_link(env, proposer, std::move(read_ranges), std::move(link),
                      std::move(make_command));
}

Task<Result<Topic>> skip_uncopied(Env& env, Proposer& proposer, RangeReader read_ranges,
                                  const Topic& child) {
  LinkCommand make_command = [name = child.name, incarnation = child.incarnation,
                              epoch = child.attach_epoch](const Topic&, NewLink made) {
    return Command(AttachChild{name, incarnation, std::move(made), epoch});
  };
  return propose_link(env, proposer, std::move(read_ranges),
                      {child.parent, Incarnation(0), child.fanout_delay_ms},
                      std::move(make_command));
}

Task<Result<void>> detach_child(Proposer& proposer, std::string parent, std::string child) {
  const ViewPtr view = proposer.view();
  if (!view->topics.contains(parent)) co_return parent_not_found(parent);
  const TopicRow* row = view->topics.find(child);
  if (row == nullptr) co_return Error(Errc::not_found, cat("child topic not found: ", child));
  if (row->topic.parent != parent) {
    const bool swapped = view->topics.find(parent)->topic.parent == child;
    co_return Error(Errc::not_found,
                    cat(child, " is not a child of ", parent, swapped ? "; it is its parent" : ""));
  }
  Command command = DetachChild{std::move(child), row->topic.incarnation, row->topic.attach_epoch};
  NARAD_CO_TRY(require_done(co_await proposer.propose(std::move(command))));
  co_return ok();
}

}  // namespace narad::metastore
