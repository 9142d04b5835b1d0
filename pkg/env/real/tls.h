#pragma once
// TLS over any Stream, using OpenSSL, and TlsNet, a Net whose streams all use TLS. It serves
// cluster traffic (mutual TLS) and client listeners (server certificate only).
//
//   auto context = TlsContext::load({cert, key, ca});
//   TlsNet net(runtime.env().net, runtime.env().executor, context.value());
//
// A client that verifies its server by name or address uses TlsContext::trust() instead.
//
// The handshake runs inside the first read or write, so accept() never waits for a slow client; the
// code that serves the stream applies its usual timeouts. A listener for clients computes its
// handshakes on another thread, and lets them resume sessions of TLS 1.3. Between nodes, a
// certificate is checked against the CA and its validity period but not against a name, because
// node addresses change and nodes prove their identity in the peer protocol's preamble. A stream
// that ends without a TLS close_notify is reported as a reset.
#include <memory>
#include <string>
#include <string_view>

#include "pkg/env/net.h"

namespace narad {

struct Env;

struct TlsFiles {
  std::string cert_file;  // PEM: the certificate, then any intermediate ones
  std::string key_file;   // PEM, without a passphrase
  std::string ca_file;    // PEM: CAs that verify the peer; empty if it needs no certificate
};

// The server that a client expects, and the CAs that verify its certificate.
struct TlsTrust {
  std::string server;            // the name or IP literal that the certificate must match
  std::string ca_file;           // PEM; if empty, the system's trusted CAs are used
  std::string system_root = {};  // prefix of the paths at which the system's CAs are searched
};

// Immutable once loaded; shared by all streams made with it.
class TlsContext {
 public:
  ~TlsContext();
  TlsContext(const TlsContext&) = delete;

  // Loads the files, which blocks. With a ca_file, both sides must present a certificate and
  // TLS 1.3 is required. Without one, only the listening side presents a certificate and the
  // minimum is TLS 1.2. Returns invalid_argument with the file name and the problem.
  static Result<std::shared_ptr<const TlsContext>> load(const TlsFiles& files);
  // Creates a context for a client without a certificate. The minimum is TLS 1.2. Blocks and fails
  // like load().
  static Result<std::shared_ptr<const TlsContext>> trust(const TlsTrust& trust);

  void* native() const { return context_; }  // SSL_CTX
  // Returns the name to send as the Server Name Indication (SNI), or an empty string for none.
  const std::string& server_name() const { return server_name_; }

 private:
  explicit TlsContext(void* context) : context_(context) {}
  static std::shared_ptr<TlsContext> make(int version_min);
  void* context_;
  std::string server_name_;
};

enum class TlsSide : std::uint8_t { connects, accepts };

// Wraps `under` in TLS. `executor` is the loop on which the stream is used.
std::unique_ptr<Stream> make_tls_stream(std::unique_ptr<Stream> under, LoopExecutor executor,
                                        std::shared_ptr<const TlsContext> context, TlsSide side);

class TlsNet final : public Net {
 public:
  // `under` must outlive this object and its listeners.
  TlsNet(Net& under, LoopExecutor executor, std::shared_ptr<const TlsContext> context);

  Result<std::unique_ptr<Listener>> listen(const Endpoint& at) override;
  void connect(const Endpoint& to, StreamHandler handler) override;

  const TlsContext& context() const { return **context_; }
  // Uses `context` for new connections. Open connections keep their current one.
  void replace(std::shared_ptr<const TlsContext> context) { *context_ = std::move(context); }

 private:
  using Current = std::shared_ptr<std::shared_ptr<const TlsContext>>;
  friend class TlsListener;
  Net& under_;
  LoopExecutor executor_;
  Current context_;
};

// Returns a copy of `env` that uses another Net.
Env with_net(const Env& env, Net& net);

}  // namespace narad
