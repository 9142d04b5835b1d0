#pragma once
// Both sides of the authentication handshake (internal/core/wire/preamble.h) on a stream. Neither
// side closes the stream or has a timeout: the caller cancels the task or closes the stream. The
// result is in the shared Handshake, even after a cancellation. Internal to this directory.
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "internal/cluster/peer/hello_check.h"
#include "pkg/async/task.h"

namespace narad::peer {

struct Handshake {
  enum class End : std::uint8_t {
    lost,             // the stream ended or the handshake timed out
    refused_by_us,    // this node sent a refusal
    refused_by_them,  // the peer sent a refusal
    foreign,          // the peer speaks another protocol
    proven
  };
  End end = End::lost;
  std::string step = "before its greeting";  // where it was lost, for the error message
  std::string lost_by;                       // the stream's error, if any
  bool lost_by_tls = false;                  // TLS failed, or only one side uses it; `why` explains
  Sender self;                               // the identity that this node presented
  std::optional<Sender> who;                 // the peer's; authenticated only if `end` is proven
  Lane lane = Lane::control;
  // Why the handshake failed: the refusal, or what was malformed. A peer's refusal text is
  // untrusted; it is only guaranteed to be printable.
  wire::RefusalCode code = wire::RefusalCode::malformed;
  std::string why;
};

// Shared with the handshake task. The caller moves the stream out once the handshake has ended.
using StreamHolder = std::shared_ptr<std::unique_ptr<Stream>>;

inline constexpr const char* kNoSecret =
    "the nodes of a cluster need a common secret: set NARAD_CLUSTER_SECRET to the same value on "
    "all of them, or security.enabled to false";

struct HandshakeSide {
  std::string secret;
  const Self* self = nullptr;
  // The server side also accepts this secret, and then proves itself with it. Empty: none.
  std::string previous_secret = {};
};

// Runs the client side. `meant` is the expected node id of the peer; empty accepts any node.
Task<void> client_handshake(Env& env, StreamHolder stream, HandshakeSide side, Lane lane,
                            std::string meant, std::shared_ptr<Handshake> out);

// Runs the server side. `crowded` is called once the peer is authenticated; if it returns true, the
// peer is refused because there are too many connections.
Task<void> server_handshake(Env& env, StreamHolder stream, HandshakeSide side,
                            std::function<bool()> crowded, std::shared_ptr<Handshake> out);

}  // namespace narad::peer
