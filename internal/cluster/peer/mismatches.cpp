#include "internal/cluster/peer/mismatches.h"

#include <chrono>
#include <string_view>

namespace narad::peer {
namespace {

constexpr Nanos kMismatchLifetime = std::chrono::seconds(15);

constexpr std::string_view kCertificateAdvice =
    ": each node's certificate must be valid and come from a CA in the "
    "security.cluster_tls_ca_file of every node. Run narad config check on both nodes, correct the "
    "files and send SIGHUP";

}  // namespace

bool looks_like_tls_alert(ByteView first_bytes) {
  return as_chars(first_bytes).starts_with("\x15\x03");
}

std::optional<std::string> explain_tls_failure(const error_code& error) {
  const TlsFailure failure = tls_failure_of(error);
  if (failure == TlsFailure::none) return std::nullopt;
  const std::string message = error.message();
  if (failure == TlsFailure::peer_certificate_rejected) {
    return cat("this node rejected its TLS certificate (", message, ")", kCertificateAdvice);
  }
  if (failure == TlsFailure::peer_without_tls) {
    return "this node uses TLS between nodes, and it does not: set security.cluster_tls_cert_file, "
           "_key_file and _ca_file on all nodes or on none, and restart those that you change";
  }
  if (failure == TlsFailure::own_certificate_rejected) {
    return cat("it rejected this node's TLS certificate (", message, ")", kCertificateAdvice,
               ". A wrong clock on that node has the same effect");
  }
  return cat("TLS failed (", message,
             "): check the addresses in cluster.peers, and the security.cluster_tls_* settings of "
             "both nodes");
}

bool Mismatches::note(const Endpoint& at, const std::string& why, Nanos now) {
  std::erase_if(latest_,
                [now](const auto& entry) { return now - entry.second.time >= kMismatchLifetime; });
  Attempt& attempt = latest_[at];
  const bool news = attempt.why != why;
  attempt = {why, now};
  return news;
}

std::vector<std::string> Mismatches::recent(Nanos now) const {
  std::vector<std::string> texts;
  for (const auto& [at, attempt] : latest_) {
    if (now - attempt.time >= kMismatchLifetime) continue;
    texts.push_back(cat("cannot reach ", to_string(at), ": ", attempt.why));
  }
  return texts;
}

}  // namespace narad::peer
