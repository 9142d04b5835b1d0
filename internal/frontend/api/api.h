#pragma once
// Api is the HTTP API of one node: the router and the request handler that http::Server calls. It
// authenticates and authorizes each request, runs the route's handler, and records metrics and
// audit lines. It runs on the node's event loop and has no durable state.
//
// The owner must stop the server before destroying the Api. The broker, admin, security and
// registry objects must outlive it.
//
//   Api api(env, broker, admin, security, registry, options);
//   http::Server server(env, server_options, api.admit(), api.handler());
#include <memory>

#include "internal/frontend/api/broker.h"
#include "internal/frontend/api/options.h"
#include "internal/operations/interface/admin.h"
#include "internal/security/security.h"
#include "pkg/http/server.h"
#include "pkg/metrics/registry.h"

namespace narad::plans {
class Service;
}

namespace narad::api {

class Fanout;
struct Context;
struct RouteInputs;
struct RouteSpec;

class Api {
 public:
  // REQUIRES: metrics::declare_narad_metrics(registry) was called.
  Api(Env& env, Broker& broker, operations::Admin& admin, security::Security& security,
      metrics::Registry& registry, Options options);
  // Serves `routes` instead of route_table().
  Api(Env& env, Broker& broker, operations::Admin& admin, security::Security& security,
      metrics::Registry& registry, Options options, std::vector<RouteSpec> routes);
  Api(const Api&) = delete;
  ~Api();

  // Sets the source of the lag of fan-out children. It must outlive the Api.
  void set_fanout(Fanout& fanout);
  // Sets the service behind the routes for plans and pins. It must outlive the Api.
  void set_plans(plans::Service& plans);

  Context& context() { return *context_; }
  const http::Router& router() const { return router_; }
  // Returns the server's admission hook, which matches the route, decodes the credentials and sets
  // the body size limit. It may be called on an I/O thread.
  http::Admit admit() const;
  http::Handler handler();

  // Handles one request that went through admit(), or that has no `context` and whose `match` was
  // filled in by router(). Every failure is returned as an
  // HTTP response. A cancelled long poll throws operation_aborted, like any cancelled task.
  // REQUIRES: the request lives until the task has ended.
  Task<http::Response> handle(http::Request&& request);

 private:
  std::optional<http::Response> refuse_browser(const http::Request& request) const;
  Task<http::Response> dispatch(const http::Route& route, http::Request& request);

  std::unique_ptr<Context> context_;
  http::Router router_;
  std::vector<RouteSpec> routes_;           // by route id
  std::vector<const RouteInputs*> inputs_;  // by route id
};

}  // namespace narad::api
