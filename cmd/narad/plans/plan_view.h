#pragma once
// Text and JSON output of the `narad cluster plan` and `pin` commands. Pure.
//
// A table lists at most `rows_max` rows and then says how many it left out, so that the text for a
// large plan stays readable. JSON output is always complete.
#include <cstddef>
#include <string>
#include <vector>

#include "internal/placement/plans/cost.h"
#include "internal/placement/plans/resolve.h"

namespace narad::cli {

inline constexpr std::size_t kPlanRowsShown = 20;

// Everything that `plan show` reports about a plan without problems.
struct PlanPreview {
  const plans::Layout& layout;
  const plans::Resolved& resolved;
  const plans::PlanCheck& check;
  const plans::Cost& cost;
};
std::string preview_page(const PlanPreview& preview, std::size_t rows_max);
std::string preview_json(const PlanPreview& preview);

// Returns "the plan moves 3 partitions and copies 1.5GiB".
std::string moves_line(const plans::Cost& cost);

// Return the first problems, one to a line, each after the entry of `file` that it is about.
std::vector<std::string> problem_lines(const plans::PlanFile& file,
                                       const plans::Resolved& resolved);
std::string problems_json(const plans::PlanFile& file, const plans::Resolved& resolved);

// Names the replicas that were created and detached. Empty if there are none.
std::string replica_changes_text(const std::vector<plans::ReplicaChange>& changes);
std::string executed_text(const plans::Executed& executed);
// Returns "plan 12 is running: 1 of 3 done, 2 moving", with the reasons for any delay or drop.
std::string progress_line(const plans::PlanSummary& plan);
std::string plans_table(const std::vector<plans::PlanSummary>& list);
// Lists unfinished entries first, and ends with the number of entries in each state.
std::string verification_page(const plans::Verification& verification, std::size_t rows_max);
std::string cancelled_text(const plans::Cancelled& cancelled);

// List the pinned partitions.
std::string pins_table(const plans::Layout& layout);
std::string pins_json(const plans::Layout& layout);

}  // namespace narad::cli
