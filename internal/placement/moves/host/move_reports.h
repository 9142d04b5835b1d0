#pragma once
// MoveReportCollector fetches progress reports from the destinations of moves, concurrently. Runs
// on the node's loop.
#include <functional>
#include <string>
#include <vector>

#include "internal/cluster/peer/ask_all.h"
#include "internal/cluster/peer/peers.h"
#include "internal/core/wire/move_messages.h"

namespace narad::moves::host {

class MoveReportCollector {
 public:
  using Reports = peer::AskAll<wire::MoveReports>::Answers;

  // `own` returns the reports of node `self`; if it is empty, that node has none. Other nodes are
  // called through `peers`, which is null on a single node and must otherwise stay valid until
  // stop() returns.
  MoveReportCollector(Env& env, peer::Caller* peers, std::string self,
                      std::function<wire::MoveReports()> own);

  // As peer::AskAll::ask().
  Task<Reports> ask(std::vector<std::string> nodes, Nanos deadline) {
    return all_.ask(std::move(nodes), deadline);
  }
  Task<void> stop() { return all_.stop(); }

 private:
  Task<Result<wire::MoveReports>> reports_of(std::string node, Nanos deadline);

  peer::Caller* const peers_;
  const std::string self_;
  const std::function<wire::MoveReports()> own_;
  peer::AskAll<wire::MoveReports> all_;
};

}  // namespace narad::moves::host
