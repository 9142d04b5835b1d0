#pragma once
// Http: a minimal blocking HTTP/1.1 client for tests. It shares no code with the product's client,
// so that a bug there cannot hide one in the server.
#include <sys/types.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

struct ssl_st;
struct ssl_session_st;

namespace narad::e2e {

struct Answer {
  int status = 0;
  std::map<std::string, std::string> headers;  // names in lower case
  std::string body;
};

class Http {
 public:
  explicit Http(std::uint16_t port, std::string host = "127.0.0.1")
      : port_(port), host_(std::move(host)) {}
  Http(const Http&) = delete;
  ~Http();

  using Headers = std::vector<std::pair<std::string, std::string>>;
  // Returns nullopt if the connection failed or broke before the full response arrived; the outcome
  // is then unknown. Never retries.
  std::optional<Answer> request(const std::string& method, const std::string& target,
                                const std::string& body = "", const Headers& headers = {});
  std::optional<Answer> get(const std::string& target) { return request("GET", target); }
  std::optional<Answer> post(const std::string& target, const std::string& body = "") {
    return request("POST", target, body);
  }
  // The two halves of request(), for callers that poll socket() in between.
  bool ask(const std::string& method, const std::string& target, const std::string& body = "",
           const Headers& headers = {});
  std::optional<Answer> answer();
  bool connect();                     // done by the first request, if not before
  int socket() const { return fd_; }  // -1 unless connected
  // Sets the total timeout of a call. The default is 60 s.
  void set_limit(int seconds) { limit_s_ = seconds; }
  // Sent with every request, for example a login.
  void set_headers(Headers headers) { headers_ = std::move(headers); }
  // Sets X-Narad-Client, which every request has unless it gives its own. Empty: none is sent.
  void set_client(std::string name) { client_ = std::move(name); }
  // From the next connection on, it uses TLS, believes any certificate, and offers to resume the
  // last session. A `version_max` of 0 allows the newest version.
  void use_tls(int version_max = 0) { tls_version_max_ = version_max; }
  bool has_resumed() const;
  // The connection's bytes, for callers with their own protocol. receive() returns 0 at the end,
  // and -1 with errno after an error. It returns at least one whole TLS record, if `room` allows.
  bool send(std::string_view bytes);
  ssize_t receive(char* into, std::size_t room);
  // Sends raw bytes, and returns everything received until the server closes or `wait_ms` passes.
  std::string raw(const std::string& bytes, int wait_ms);
  void disconnect();

 private:
  bool fill();  // reads more into buffer_
  std::uint16_t port_;
  std::string host_;  // an IPv4 address
  int fd_ = -1;
  std::string buffer_;
  Headers headers_;
  std::string client_ = "e2e";
  int limit_s_ = 60;
  bool asked_head_ = false;
  std::optional<int> tls_version_max_;
  ssl_st* tls_ = nullptr;
  ssl_session_st* session_ = nullptr;
};

std::string url_encode(const std::string& text);
// Returns whether a response describes a topic with the figures of all its partitions.
bool describes_whole_topic(const std::optional<Answer>& answer);
// Returns the first string field with this name in compact JSON, still escaped; empty if there is
// none.
std::string text_field(const std::string& json, const std::string& name);

}  // namespace narad::e2e
