#include "internal/cluster/membership/peer_clocks.h"

#include <utility>

#include "internal/core/wire/move_messages.h"
#include "pkg/async/concurrent_tasks.h"

namespace narad::cluster {
namespace {

// This also limits the error of a reading.
constexpr Nanos kClockReadingDeadline = std::chrono::milliseconds(500);

// Returns whether it has added a reading.
Task<bool> read_clock_of(Env& env, peer::Caller& caller, std::string node, MemberClocks& clocks) {
  peer::Call call(http::Method::get, "/peer/v1/moves");
  const auto response =
      co_await caller.call(node, peer::Lane::control, std::move(call), kClockReadingDeadline);
  if (!response || response.value().status != 200) co_return false;
  const Result<wire::MoveReports> report = wire::decode_move_reports(response.value().body);
  if (!report) co_return false;
  const std::optional<wire::HostStatus>& host = report.value().host;
  if (host) clocks.heard_doubted(node, env.clock.boot(), host->time);
  co_return host.has_value();
}

}  // namespace

Task<std::optional<TimeBounds>> read_peer_clocks(Env& env, peer::Caller& caller,
                                                 const NodeClock& clock,
                                                 std::vector<std::string> nodes) {
  MemberClocks clocks;
  ConcurrentTasks calls(env);
  for (std::string& node : nodes) calls.add(read_clock_of(env, caller, std::move(node), clocks));
  if (!nodes.empty()) co_await calls.run();
  const Nanos steady = env.clock.boot();
  clocks.heard_doubted("", steady, clock.machine().wall_millis());
  if (clock.is_confirmed()) clocks.heard_confirmed(steady, clock.wall_millis());
  co_return clocks.bounds(steady);
}

}  // namespace narad::cluster
