#pragma once
// Net, Listener and Stream are the Env interfaces for byte-stream networking. Call them on the
// loop; handlers complete on their own executor. A stream allows at most one outstanding read and
// one outstanding write. After a read or write is cancelled through its cancellation slot, the only
// valid operation on the stream is close().
#include <array>
#include <boost/asio/buffer.hpp>
#include <cstdint>
#include <memory>
#include <string>

#include "pkg/base/result.h"
#include "pkg/env/handlers.h"

namespace narad {

// A host (a name or an IP literal) and a port. For a listener, an empty host, "0.0.0.0" or "::"
// means every interface.
struct Endpoint {
  std::string host;
  std::uint16_t port = 0;
  friend bool operator==(const Endpoint&, const Endpoint&) = default;
  friend auto operator<=>(const Endpoint&, const Endpoint&) = default;
};
std::string to_string(const Endpoint& endpoint);         // "127.0.0.1:7942", "[::1]:80"
Result<Endpoint> parse_endpoint(std::string_view text);  // ":7942" has an empty host
bool is_loopback(const Endpoint& endpoint);              // 127.0.0.0/8, ::1, "localhost"

enum class TlsFailure : std::uint8_t {
  none,  // the error is not one of TLS
  peer_certificate_rejected,
  own_certificate_rejected,
  peer_without_tls,
  other,
};
TlsFailure tls_failure_of(const error_code& error);
// The reason of an Error that comes from TlsFailure::peer_certificate_rejected.
inline constexpr ErrorReason kCertificateRejected{"certificate_rejected"};
// The name of the category of such error codes.
inline constexpr const char* kTlsVerifyCategory = "tls verify";

// A short list of buffers for a gather write. Beast produces one buffer per header field, and
// writing them one at a time is five times slower.
struct ConstBuffers {
  static constexpr std::size_t kMax = 16;
  std::array<asio::const_buffer, kMax> items;
  std::size_t count = 0;
  using value_type = asio::const_buffer;
  using const_iterator = const asio::const_buffer*;
  const_iterator begin() const { return items.data(); }
  const_iterator end() const { return items.data() + count; }
  std::size_t bytes() const {
    std::size_t n = 0;
    for (const auto& b : *this) n += b.size();
    return n;
  }
};

class Stream {
 public:
  virtual ~Stream() = default;  // closes
  virtual void read_some(asio::mutable_buffer buffer, IoHandler handler) = 0;
  virtual void write_some(const ConstBuffers& buffers, IoHandler handler) = 0;
  // Signals end of stream to the peer. Reading is still possible.
  virtual void shutdown_write() noexcept = 0;
  // Closes the stream. Outstanding operations complete with operation_aborted.
  virtual void close() noexcept = 0;
  virtual Endpoint peer() const = 0;
  // Writes as much as possible without waiting, and returns the number of bytes written. A result
  // of 0 does not indicate an error; it means that the caller must use write_some(). REQUIRES: no
  // write is outstanding.
  virtual std::size_t write_now(const ConstBuffers&) noexcept { return 0; }
};

using StreamHandler = asio::any_completion_handler<void(error_code, std::unique_ptr<Stream>)>;

class Listener {
 public:
  virtual ~Listener() = default;  // closes; an outstanding accept completes with operation_aborted
  // One outstanding accept at a time. Honours the cancellation slot.
  virtual void accept(StreamHandler handler) = 0;
  // Returns the bound address, including the assigned port if port 0 was requested.
  virtual Endpoint local() const = 0;
};

class Net {
 public:
  virtual ~Net() = default;
  // Starts listening. `host` must be an IP literal, empty or "localhost". Failures such as
  // EADDRINUSE and EACCES are returned as Error::system().
  virtual Result<std::unique_ptr<Listener>> listen(const Endpoint& at) = 0;
  // Resolves and connects. Honours the cancellation slot.
  virtual void connect(const Endpoint& to, StreamHandler handler) = 0;
};

}  // namespace narad
