#include "cmd/narad-bench/nats/connection.h"

#include <poll.h>
#include <sys/socket.h>

#include <atomic>
#include <stdexcept>
#include <utility>

#include "pkg/base/text.h"

namespace narad::e2e::peers {

std::string new_nats_inbox() {
  static std::atomic<std::uint64_t> count{0};
  return cat("_INBOX.", ++count);
}

NatsConnection::NatsConnection(std::uint16_t port) : tcp_(port) {
  if (!tcp_.connect()) {
    throw std::runtime_error(cat("cannot connect to NATS on port ", port));
  }
  send(nats_greeting(inbox_ + ".*"));
}

std::string NatsConnection::request(std::string_view subject, std::string_view body,
                                    Duration limit) {
  const std::string reply = next_reply_subject();
  send(nats_publish(subject, reply, body));
  const auto deadline = Clock::now() + limit;
  while (const auto message = next_message(deadline)) {
    if (message->subject == reply) return std::string(message->body);
  }
  return "";
}

std::string NatsConnection::pull_and_ack(Duration limit) {
  const std::string reply = next_reply_subject();
  send(nats_pull(reply, 1, static_cast<int>(limit.count())));
  const auto deadline = Clock::now() + limit;
  while (const auto message = next_message(deadline)) {
    if (message->subject == reply) break;  // a status that ends this pull
    if (message->status != 0) continue;    // one that ends an earlier pull
    std::string ack;
    append_nats_ack(ack, *message);
    send(ack);
    return std::string(message->body);
  }
  return "";
}

std::string NatsConnection::next_reply_subject() { return cat(inbox_, ".", ++requests_); }

void NatsConnection::send(std::string_view bytes) {
  const ssize_t sent = ::send(tcp_.socket(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
  if (std::cmp_not_equal(sent, bytes.size())) throw std::runtime_error("NATS closed a connection");
}

std::optional<NatsFrame> NatsConnection::next_message(Clock::time_point deadline) {
  for (;;) {
    buffer_.erase(0, std::exchange(parsed_, 0));
    if (const auto frame = parse_nats(buffer_)) {
      parsed_ = frame->size;
      if (frame->kind == NatsFrame::Kind::message) return frame;
      if (frame->kind == NatsFrame::Kind::ping) send(kNatsPong);
      continue;
    }
    const auto left_ms = std::chrono::ceil<Duration>(deadline - Clock::now()).count();
    pollfd readable{tcp_.socket(), POLLIN, 0};
    if (left_ms <= 0 || ::poll(&readable, 1, static_cast<int>(left_ms)) <= 0) return std::nullopt;
    char bytes[4096];
    const ssize_t received = ::recv(tcp_.socket(), bytes, sizeof bytes, 0);
    if (received <= 0) throw std::runtime_error("NATS closed a connection");
    buffer_.append(bytes, static_cast<std::size_t>(received));
  }
}

}  // namespace narad::e2e::peers
