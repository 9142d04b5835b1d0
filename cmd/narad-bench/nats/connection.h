#pragma once
// A blocking connection to a NATS server on 127.0.0.1, for API calls and light loads. If the
// connection fails, a call throws std::runtime_error.
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "cmd/narad-bench/nats/wire.h"
#include "cmd/narad/e2e/child.h"
#include "cmd/narad/e2e/http.h"

namespace narad::e2e::peers {

// Returns a subject that no other connection of this process uses.
std::string new_nats_inbox();

class NatsConnection {
 public:
  explicit NatsConnection(std::uint16_t port);

  // Returns the body of the response. It is empty if nobody responds within `limit`.
  std::string request(std::string_view subject, std::string_view body, Duration limit);
  // Pulls one message from the stream's consumer, and acks it. Returns its payload, which is empty
  // if no message arrives within about `limit`.
  std::string pull_and_ack(Duration limit);

 private:
  std::string next_reply_subject();
  void send(std::string_view bytes);
  // Returns nullopt at the deadline. The message is valid until the next call.
  std::optional<NatsFrame> next_message(Clock::time_point deadline);

  Http tcp_;  // only opens and owns the socket
  const std::string inbox_ = new_nats_inbox();
  std::uint64_t requests_ = 0;
  std::string buffer_;
  std::size_t parsed_ = 0;
};

}  // namespace narad::e2e::peers
