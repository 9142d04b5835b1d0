#pragma once
// Client sends HTTP and SQS requests to the nodes of "swarm" over the simulated network. It runs on
// the clients' machine. When a run has failed, its waits never end, so callers need no error path.
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "internal/testing/simtest/world/cluster.h"
#include "pkg/http/client.h"
#include "pkg/json/document.h"

namespace narad::simtest::swarm {

// A JSON value that may be absent. An absent one, or one of another kind, reads as empty or 0.
class Json {
 public:
  Json() = default;
  explicit Json(std::string text);
  explicit operator bool() const { return value_.has_value(); }
  Json operator[](std::string_view name) const;
  std::vector<Json> items() const;
  std::string text() const;
  std::string raw() const;
  double real() const;
  std::int64_t number() const { return static_cast<std::int64_t>(real()); }
  bool is_true() const { return raw() == "true"; }

 private:
  Json with(std::optional<json::Value> value) const;
  std::shared_ptr<const json::Document> document_;
  std::optional<json::Value> value_;
};

// The members of a JSON object, each as JSON text.
using Members = std::map<std::string, std::string>;
std::string to_json(const Members& members);
std::string to_json(const std::vector<std::string>& elements);

struct Request {
  std::string method;  // of HTTP, or "SQS"
  std::string target;  // a path with its query, or an action of SQS
  std::string body = {};
  int node = -1;  // by default, any that is in rotation
  std::vector<std::pair<std::string, std::string>> headers = {};
};

struct Reply : Response {
  std::string bytes;
  Json body;
  http::Headers headers;
  // Whether the manual tells clients to repeat the request.
  bool asks_for_repeat() const;
};

// How long a healthy cluster may take to deliver a message, and to do anything else.
inline constexpr Time kDeliveryTime = std::chrono::seconds(12),
                      kSettlingTime = std::chrono::seconds(45);

// Paces the attempts of a loop, until the cluster has been healthy for a given time.
class Patience {
 public:
  Patience(Cluster& cluster, Time limit)
      : cluster_(cluster), limit_(limit), began_(cluster.sim.now()) {}
  // Waits for a moment, or returns false. No fault begins meanwhile, so no restart heals a hang.
  Task<bool> again();

 private:
  Cluster& cluster_;
  const Time limit_, began_;
};

class Client {
 public:
  Client(Cluster& cluster, std::string name);

  Task<Reply> once(Request request);
  // Repeats the request until its response is final, or `suffices` accepts it.
  Task<Reply> insist(Request request, std::function<bool(const Reply&)> suffices = {});
  Task<void> wait(Time length);
  // Fails the run, and never returns.
  Task<void> give_up(std::string why);

 private:
  Task<void> await_loss_of(int node, bool ends_at_a_hang);

  Cluster& cluster_;
  const std::string name_;
  sim::Rng random_;
  http::Client http_;
  std::map<int, int> boots_;  // of each node, at the last request to it
};

}  // namespace narad::simtest::swarm
