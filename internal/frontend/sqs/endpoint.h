#pragma once
// Endpoint serves both protocols of Amazon SQS for an http::Server. It verifies each request's
// signature, runs its action, and records metrics and audit lines. It runs on the node's event loop
// and has no durable state. The owner must stop the server before destroying it.
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "internal/core/model/messages/message_id.h"
#include "pkg/http/server.h"

namespace narad::api {
struct Context;
}

namespace narad::sqs {

// A message of 1 MiB fits even if every byte of it is escaped.
inline constexpr std::uint64_t kRequestBytesMax = 7u << 20;

struct EndpointOptions {
  std::string public_url;  // empty: queue URLs name the host that the client called
  bool tls = false;
  // Returns false until the node has caught up with the metadata. Requests get 503 until then.
  std::function<bool()> ready;
};

struct Action;
struct Shared;
struct Signature;

class Endpoint {
 public:
  // `context` must outlive this object, and its options must have `queues`.
  Endpoint(api::Context& context, EndpointOptions options);
  Endpoint(const Endpoint&) = delete;
  ~Endpoint();

  // Sets the limits of a request whose headers have arrived. May be called on an I/O thread.
  http::Admission admit(http::Request& request);
  // REQUIRES: the request went through admit(), and lives until the task has ended.
  Task<http::Response> handle(http::Request&& request);

 private:
  // Returns null for an unknown action.
  const http::Route* route_of(std::string_view action) const;
  // Refuses what a foreign web page may have sent, and any request before the node is ready.
  Result<void> check_servable(const http::Request& request) const;
  // Checks that a signature is well-formed and current, and that its key exists.
  Task<Result<void>> find_signer(const Result<Signature>& signature);
  Task<std::optional<http::Response>> refuse_before_body(const http::Request& request);
  Task<Result<void>> authenticate(http::Request& request, const Result<Signature>& signature);
  Task<http::Response> run(const Action& action, http::Request& request, std::string_view region);
  http::Response failure(const http::Request& request, const Error& error);
  void finish(const http::Request& request, http::Response& response, std::uint64_t bytes_in,
              Nanos began);

  api::Context& context_;
  const std::function<bool()> ready_;
  const std::unique_ptr<Shared> shared_;
  std::vector<http::Route> routes_;  // one for each action, as its label in the metrics
  MessageIdSource request_ids_;
};

}  // namespace narad::sqs
