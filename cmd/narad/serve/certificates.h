#pragma once
// The TLS certificates of a running node, for clients and between nodes: loading, checking and
// renewing them. Runs on the node's loop, and must outlive the node.
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "internal/core/config/config.h"
#include "internal/operations/monitor/certificate_expiry.h"
#include "pkg/async/task.h"
#include "pkg/env/env.h"
#include "pkg/env/real/certificate_check.h"

namespace narad::cli {

// What `narad config check` says about the TLS files. A starting node logs the same.
struct CertificateFindings {
  std::vector<std::string> problems, warnings;
};
// Reads the files, which blocks.
CertificateFindings inspect_certificates(const Config& config, UnixMillis now);

class Certificates {
 public:
  explicit Certificates(Env& env) : env_(env) {}

  // Reads the files, which blocks, and fails if they cannot be loaded. A certificate that loads but
  // that peers will reject is only logged: the node can still serve the other kind of connection,
  // and takes a better certificate without a restart.
  Result<void> open(const Config& config);
  // Uses the files of `config` for future connections, unless they cannot work. Logs the outcome.
  // Cannot turn TLS on or off.
  Task<void> reload(Config config);

  // Each is like the node's Env but with TLS, or null without certificates.
  Env* http_env() { return http_.env ? &*http_.env : nullptr; }
  Env* cluster_env() { return cluster_.env ? &*cluster_.env : nullptr; }
  const monitor::CertificatesInUse& in_use() const { return in_use_; }

 private:
  struct Use {
    std::string_view name;
    std::vector<monitor::Certificate>& listed;  // in in_use_
    LoadedTls loaded = {};
    std::unique_ptr<TlsNet> net = {};
    std::optional<Env> env = {};
  };
  Result<void> open(Use& use, const TlsFiles& files);
  Task<bool> renew(Use& use, TlsFiles files);  // false if the files were refused
  void refuse(const Use& use, const Error& why);
  void adopt(Use& use, LoadedTls loaded);
  void warn(const Use& use, const std::string& why);

  Env& env_;
  monitor::CertificatesInUse in_use_;
  Use http_{"http", in_use_.http}, cluster_{"cluster", in_use_.cluster};
};

}  // namespace narad::cli
