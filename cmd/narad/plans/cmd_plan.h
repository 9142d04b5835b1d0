#pragma once
// Entry points of `narad cluster plan`, `pin` and `unpin`, which spec_plans.cpp describes. Each
// returns the exit status of the process.

namespace narad::cli {

class Arguments;
class Terminal;

int cluster_plan_generate(const Arguments&, Terminal&);
int cluster_plan_show(const Arguments&, Terminal&);
int cluster_plan_execute(const Arguments&, Terminal&);
int cluster_plan_verify(const Arguments&, Terminal&);
int cluster_plan_cancel(const Arguments&, Terminal&);
int cluster_plan_revert(const Arguments&, Terminal&);
int cluster_plan_list(const Arguments&, Terminal&);
int cluster_pin(const Arguments&, Terminal&);
int cluster_unpin(const Arguments&, Terminal&);

}  // namespace narad::cli
