#pragma once
// Derives the options of the HTTP server, the API and security from a node's configuration. Pure.
#include <functional>
#include <string_view>

#include "internal/core/config/config.h"
#include "internal/frontend/api/options.h"
#include "internal/security/security.h"
#include "pkg/http/server.h"
#include "pkg/metrics/registry.h"

namespace narad::node {

struct NodeOptions;

api::Options api_options(const Config& config, const NodeOptions& node);
security::Options security_options(const Config& config, const NodeOptions& node);
// Returns a callback that adds a response to the HTTP metrics, for one that the Api did not make.
using RefusalCounter = std::function<void(const http::Refusal&)>;
RefusalCounter refusal_counter(metrics::Registry& registry);
// The caller adds the limits that follow from the limit on open files.
http::ServerOptions http_server_options(const Config& config, const NodeOptions& node);

}  // namespace narad::node
