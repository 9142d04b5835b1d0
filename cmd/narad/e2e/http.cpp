#include "cmd/narad/e2e/http.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstdlib>
#include <utility>

namespace narad::e2e {

Http::~Http() {
  disconnect();
  SSL_SESSION_free(session_);
}

bool Http::has_resumed() const { return tls_ != nullptr && SSL_session_reused(tls_) == 1; }

void Http::disconnect() {
  if (tls_ != nullptr) {
    // Without a shutdown, OpenSSL would not resume the session.
    SSL_set_shutdown(tls_, SSL_SENT_SHUTDOWN | SSL_RECEIVED_SHUTDOWN);
    SSL_SESSION_free(std::exchange(session_, SSL_get1_session(tls_)));
    SSL_free(std::exchange(tls_, nullptr));
  }
  if (fd_ >= 0) ::close(fd_);
  fd_ = -1;
  buffer_.clear();
}

bool Http::connect() {
  if (fd_ >= 0) return true;
  buffer_.clear();
  fd_ = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in at{};
  at.sin_family = AF_INET;
  at.sin_port = htons(port_);
  ::inet_pton(AF_INET, host_.c_str(), &at.sin_addr);
  // Before connecting: Linux bounds that by the time for sending.
  timeval limit{limit_s_, 0};
  ::setsockopt(fd_, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
  ::setsockopt(fd_, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit);
  if (::connect(fd_, reinterpret_cast<sockaddr*>(&at), sizeof at) != 0) {
    disconnect();
    return false;
  }
  const int on = 1;
  ::setsockopt(fd_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  if (!tls_version_max_) return true;
  static SSL_CTX* const context = SSL_CTX_new(TLS_client_method());
  tls_ = SSL_new(context);
  SSL_set_fd(tls_, fd_);
  SSL_set_max_proto_version(tls_, *tls_version_max_);
  // As in most clients. A system's own preference for P-384 would cost ten times as much.
  SSL_set1_groups_list(tls_, "X25519:P-256:P-384");
  SSL_clear_mode(tls_, SSL_MODE_AUTO_RETRY);
  if (session_ != nullptr) SSL_set_session(tls_, session_);
  if (SSL_connect(tls_) == 1) return true;
  disconnect();
  return false;
}

ssize_t Http::receive(char* into, std::size_t room) {
  if (tls_ == nullptr) return ::recv(fd_, into, room, 0);
  errno = 0;
  const int n = SSL_read(tls_, into, static_cast<int>(std::min<std::size_t>(room, INT_MAX)));
  // A record without data, such as a ticket, ends the read without an error of the socket.
  if (n < 0 && errno == 0 && SSL_get_error(tls_, n) == SSL_ERROR_WANT_READ) errno = EINTR;
  return n;
}

bool Http::send(std::string_view bytes) {
  if (tls_ != nullptr) return SSL_write(tls_, bytes.data(), static_cast<int>(bytes.size())) > 0;
  std::size_t at = 0;
  while (at < bytes.size()) {
    const ssize_t n = ::send(fd_, bytes.data() + at, bytes.size() - at, MSG_NOSIGNAL);
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0) return false;
    at += static_cast<std::size_t>(n);
  }
  return true;
}

bool Http::fill() {
  char chunk[65536];
  const ssize_t n = receive(chunk, sizeof chunk);
  if (n <= 0) return n < 0 && errno == EINTR && tls_ != nullptr;
  buffer_.append(chunk, static_cast<std::size_t>(n));
  return true;
}

std::optional<Answer> Http::request(const std::string& method, const std::string& target,
                                    const std::string& body, const Headers& headers) {
  return ask(method, target, body, headers) ? answer() : std::nullopt;
}

bool Http::ask(const std::string& method, const std::string& target, const std::string& body,
               const Headers& headers) {
  if (!connect()) return false;
  asked_head_ = method == "HEAD";
  std::string text = method + " " + target + " HTTP/1.1\r\nHost: localhost\r\n";
  for (const auto& [name, value] : headers_) text += name + ": " + value + "\r\n";
  for (const auto& [name, value] : headers) text += name + ": " + value + "\r\n";
  if (!client_.empty() && text.find("\r\nX-Narad-Client:") == std::string::npos)
    text += "X-Narad-Client: " + client_ + "\r\n";
  if (!body.empty() || method != "GET")
    text += "Content-Length: " + std::to_string(body.size()) + "\r\n";
  text += "\r\n" + body;
  if (send(text)) return true;
  disconnect();
  return false;
}

std::optional<Answer> Http::answer() {
  const auto broken = [&]() -> std::optional<Answer> {
    disconnect();
    return std::nullopt;
  };
  std::size_t end = 0;
  while ((end = buffer_.find("\r\n\r\n")) == std::string::npos) {
    if (!fill()) return broken();
  }
  Answer answer;
  answer.status = std::atoi(buffer_.substr(9, 3).c_str());
  std::size_t at = buffer_.find("\r\n") + 2;
  while (at < end) {
    const std::size_t stop = buffer_.find("\r\n", at);
    const std::string line = buffer_.substr(at, stop - at);
    const std::size_t colon = line.find(':');
    std::string name = line.substr(0, colon);
    std::transform(name.begin(), name.end(), name.begin(),
                   [](unsigned char c) { return std::tolower(c); });
    std::size_t value = colon + 1;
    while (value < line.size() && line[value] == ' ') ++value;
    answer.headers[name] = line.substr(value);
    at = stop + 2;
  }
  buffer_.erase(0, end + 4);
  std::size_t length = 0;
  if (auto it = answer.headers.find("content-length"); it != answer.headers.end() && !asked_head_) {
    length = std::strtoull(it->second.c_str(), nullptr, 10);
  }
  while (buffer_.size() < length) {
    if (!fill()) return broken();
  }
  answer.body = buffer_.substr(0, length);
  buffer_.erase(0, length);
  if (auto it = answer.headers.find("connection");
      it != answer.headers.end() && it->second == "close") {
    disconnect();
  }
  return answer;
}

std::string Http::raw(const std::string& bytes, int wait_ms) {
  disconnect();
  if (!connect()) return "";
  send(bytes);
  for (;;) {
    pollfd p{fd_, POLLIN, 0};
    if (::poll(&p, 1, wait_ms) <= 0 || !fill()) break;
  }
  std::string got = buffer_;
  disconnect();
  return got;
}

std::string url_encode(const std::string& text) {
  static const char* digits = "0123456789ABCDEF";
  std::string out;
  for (unsigned char c : text) {
    if (std::isalnum(c) || c == '-' || c == '_' || c == '.' || c == '~') {
      out += static_cast<char>(c);
    } else {
      out += '%';
      out += digits[c >> 4];
      out += digits[c & 15];
    }
  }
  return out;
}

bool describes_whole_topic(const std::optional<Answer>& answer) {
  return answer && answer->status == 200 &&
         answer->body.find(R"("partial":true)") == std::string::npos;
}

std::string text_field(const std::string& json, const std::string& name) {
  const std::string start = '"' + name + "\":\"";
  std::size_t at = json.find(start);
  if (at == std::string::npos) return "";
  at += start.size();
  return json.substr(at, json.find('"', at) - at);
}

}  // namespace narad::e2e
