#pragma once
// HttpMetrics records the narad_http_* metrics and the count of rejected produce requests. It
// caches the metric cells for each route, method and status. The Api's Context owns it, and it runs
// on the node's event loop.
#include <map>
#include <string_view>

#include "pkg/base/text.h"
#include "pkg/http/message.h"
#include "pkg/metrics/registry.h"

namespace narad::api {

class HttpMetrics {
 public:
  // REQUIRES: declare_narad_metrics(registry) was called. The registry outlives this.
  explicit HttpMetrics(metrics::Registry& registry);

  metrics::Gauge& in_flight() { return in_flight_; }

  // Records a finished request. `route` is null if the request did not reach a route.
  void served(const http::Route* route, http::Method method, std::uint64_t bytes_in, int status,
              std::uint64_t bytes_out, Nanos took);
  // Counts a rejected produce request.
  void rejected(std::string_view topic, std::string_view reason);

 private:
  struct Cells {
    metrics::Counter* requests;
    metrics::Histogram* duration;
    metrics::Counter* bytes_in;
    metrics::Counter* bytes_out;
  };
  struct Key {
    const http::Route* route;
    int route_id;  // orders keys; -1 for no route
    http::Method method;
    int status;
    bool operator<(const Key& other) const {
      return std::tie(route_id, method, status) <
             std::tie(other.route_id, other.method, other.status);
    }
  };
  Cells& cells(const Key& key);

  metrics::Registry& registry_;
  metrics::Gauge& in_flight_;
  metrics::Counter& server_errors_;
  std::map<Key, Cells> cells_;
};

}  // namespace narad::api
