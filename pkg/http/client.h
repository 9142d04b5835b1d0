#pragma once
// Client is an HTTP/1.1 client over Env::net, with a pool of keep-alive connections per endpoint.
// Create one for each kind of traffic, and use it on a single loop.
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "pkg/async/timeout.h"
#include "pkg/http/message.h"

namespace narad::http {

// Reasons of the errors of Client::request(), besides kCertificateRejected.
inline constexpr ErrorReason kCannotConnect{"cannot_connect"};
inline constexpr ErrorReason kTimedOut{"timed_out"};
inline constexpr ErrorReason kClosedWithoutAnswer{"closed_without_answer"};

struct ClientOptions {
  std::size_t idle_max = 8;                       // kept per endpoint
  Nanos idle_timeout = std::chrono::seconds(30);  // shorter than any server's
  std::size_t header_bytes_max = 64 * 1024;       // of a response
  std::uint64_t body_bytes_max = std::uint64_t{64} << 20;
};

struct ClientRequest {
  ClientRequest() = default;
  ClientRequest(Method m, std::string t) : method(m), target(std::move(t)) {}
  Method method = Method::get;
  std::string target = "/";  // origin form, encoded (encode_component in query.h)
  Headers headers;           // besides Host, Content-Length and Connection
  std::string body;
  // Whether the request is safe to send twice. If so, and a pooled connection fails before the
  // first byte of the response, the request is retried once on a new connection.
  bool repeatable = false;
  // The value of the Host header, for a caller that signs it. If empty, it is "host:port".
  std::string host;
  // If set, this is sent in place of `body`, so that a large body is not copied for each attempt.
  std::shared_ptr<const std::string> shared_body;
  // If set, this replaces ClientOptions::body_bytes_max. The caller expects a body of about this
  // size, so its memory is reserved at once and the body is not moved while it arrives.
  std::optional<std::uint64_t> response_bytes_max;
  // If set, the request also ends, as at its deadline, once no byte has moved for about this long.
  std::optional<Nanos> stall_limit;
};

struct ClientResponse {
  int status = 0;
  Headers headers;
  std::string body;
};

struct Exchange;

class Client {
 public:
  explicit Client(Env& env, ClientOptions options = {});
  Client(const Client&) = delete;
  ~Client();

  // Sends a request and returns the response, whatever its status. Cancellation propagates to the
  // caller. Errors:
  //   unavailable      nothing was sent (the connect failed, or `deadline` passed first)
  //   unknown_outcome  the request was at least partly sent, but no complete response arrived
  //   too_large        the response exceeds the limits
  //   data_loss        the response is malformed
  Task<Result<ClientResponse>> request(Endpoint to, ClientRequest request, Deadline deadline);

  // Closes idle connections. The client remains usable.
  void close_idle();
  std::size_t idle() const;

 private:
  struct State;
  static Task<void> exchange(std::shared_ptr<State> state, Endpoint to,
                             std::shared_ptr<const ClientRequest> request,
                             std::shared_ptr<Exchange> progress);
  std::shared_ptr<State> state_;
};

// Returns the value of an Authorization header for HTTP Basic authentication.
std::string basic_authorization(std::string_view user, std::string_view password);

}  // namespace narad::http
