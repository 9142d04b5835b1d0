#pragma once
// Sends one request and reads its response on an open connection. It is used by Client, and by
// clients that open their own connections.
#include <memory>
#include <optional>

#include "pkg/async/event.h"
#include "pkg/http/buffered_stream.h"
#include "pkg/http/client.h"

namespace narad::http {

// The progress and result of an exchange. It outlives a cancelled exchange, so the caller can still
// tell whether the request was sent.
struct Exchange {
  bool sent = false;               // a byte of the request may have reached the peer
  bool answered = false;           // a byte of the response arrived
  bool reusable = false;           // the connection can carry another request
  std::uint64_t steps = 0;         // counts the writes and reads of bodies
  error_code write_error;          // why nothing was sent
  std::optional<Event> answering;  // if the caller sets it, it is notified of `answered`
  std::optional<ClientResponse> response;
  std::optional<Error> error;  // too_large or data_loss: the response is invalid
};

// Runs the exchange and sets its `response` or `error`. If it sets neither, the connection was
// lost; see lost_connection(). Throws if it is cancelled first. The caller must close the
// connection unless it is reusable. REQUIRES: is_sendable(request->target).
Task<void> exchange_on(std::shared_ptr<BufferedStream> wire, ClientOptions options, Endpoint to,
                       std::shared_ptr<const ClientRequest> request,
                       std::shared_ptr<Exchange> exchange);

// Returns the error for a lost connection: unknown_outcome if anything was sent, else unavailable.
Error lost_connection(const Endpoint& to, const Exchange& exchange);

// Returns whether `target` begins with '/' and has no space or control character, which could end
// the request line.
bool is_sendable(std::string_view target);

}  // namespace narad::http
