#include "internal/cluster/links/stop_notice.h"

#include "internal/cluster/peer/rpc.h"
#include "pkg/async/concurrent_tasks.h"

namespace narad::links {
namespace {

constexpr peer::Procedure kStopping{.path = "/peer/v1/stopping", .lane = peer::Lane::control};

}  // namespace

StopNotice::StopNotice(Env& env, LinkWatch& links, peer::Caller& peers, peer::Server& server)
    : env_(env), links_(links), peers_(peers), copies_ended_(env) {
  server.route(kStopping, [this](peer::Sender sender, const http::Request&) {
    return respond(std::move(sender.node_id));
  });
}

Task<void> StopNotice::send(Nanos patience) {
  holds_responses_ = false;
  copies_ended_.notify_all();
  ConcurrentTasks calls(env_);
  for (const std::string& node : links_.reachable()) {
    calls.add(peer::send(peers_, node, kStopping, {}, patience));
  }
  co_await calls.run();
}

Task<http::Response> StopNotice::respond(std::string sender) {
  co_await links_.leave_relay(std::move(sender));
  while (holds_responses_) co_await copies_ended_.wait();
  co_return http::json_response(200, "{}");
}

}  // namespace narad::links
