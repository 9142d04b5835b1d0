#pragma once
// ServerClient is a Client for one server, together with the TLS state that its URL needs.
#include <functional>
#include <memory>

#include "cmd/narad/common/contexts.h"
#include "pkg/client/client.h"

namespace narad {
class TlsNet;
}

namespace narad::cli {

class ServerClient {
 public:
  // Reads the CA file, which blocks. A malformed URL is no error here: every call returns it.
  // Fails if check_login_is_private() does.
  // `prepare` may be empty; it gets the SSL_CTX of an https:// server. `env` must outlive the
  // result.
  static Result<std::unique_ptr<ServerClient>> open(Env& env, const Connection& to,
                                                    client::ClientOptions options,
                                                    const std::function<void(void*)>& prepare = {});
  ServerClient(Env& env, std::unique_ptr<TlsNet> tls, const Connection& to,
               const client::ClientOptions& options);
  ~ServerClient();

  Client& client() { return client_; }

 private:
  std::unique_ptr<TlsNet> tls_;  // null without TLS
  Env env_;
  Client client_;
};

}  // namespace narad::cli
