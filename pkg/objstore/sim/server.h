#pragma once
// Server serves a Bucket over HTTP, with path or virtual-host addressing. Like S3, it checks each
// request's credentials, region, time, signature and payload hash.
//
//   Bucket bucket;
//   narad::sim::Machine machine(sim, net, 9, "s3");
//   serve_on(machine, bucket);
//   auto store = open_store(env, bucket.settings("s3"));
#include <memory>
#include <optional>
#include <string>

#include "pkg/async/task_group.h"
#include "pkg/http/server.h"
#include "pkg/objstore/sim/bucket.h"
#include "pkg/sim/machine.h"

namespace narad::objstore::sim {

class Server {
 public:
  // Starts accepting. `bucket` must outlive the server. Faults are drawn from env.random.
  Server(Env& env, Bucket& bucket, std::unique_ptr<Listener> listener);
  // Must have ended before the server is destroyed, unless its machine is killed.
  Task<void> stop();

 private:
  Task<void> accept_connections();
  Task<http::Response> handle(http::Request request);
  Task<http::Response> handle_get(const http::Request& request, std::string key, Stream& stream);
  http::Response handle_put(http::Request& request, std::string key, Stream& stream);
  Task<void> put_later(std::string key, std::string bytes, Nanos delay);
  std::optional<http::Response> injected_error(const http::Request& request);

  Env& env_;
  Bucket& bucket_;
  narad::sim::Rng rng_;
  std::unique_ptr<Listener> listener_;
  http::Server http_;
  TaskGroup tasks_;
};

// Boots `machine` with a Server on port 80. After a kill, Machine::boot() starts the server again.
// REQUIRES: the machine is down, and `bucket` outlives it.
void serve_on(narad::sim::Machine& machine, Bucket& bucket);

}  // namespace narad::objstore::sim
