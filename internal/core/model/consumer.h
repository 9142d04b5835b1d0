#pragma once
// A consumer, as the nodes have seen it poll one topic. Pure.
#include <chrono>
#include <cstdint>
#include <string>

namespace narad {

inline constexpr std::chrono::minutes kConsumerMemory{5};    // since its last poll
inline constexpr std::size_t kConsumersPerNodeMax = 20'000;  // over all topics
inline constexpr std::size_t kConsumersListedMax = 1'000;    // of one topic
inline constexpr std::size_t kClientNameBytesMax = 128;

struct SeenConsumer {
  // These three tell consumers apart, so equal workers on one host count as one.
  std::string user;  // empty without security
  std::string client;
  std::string address;        // without the port
  std::uint64_t idle_ms = 0;  // since a poll was last in progress
  std::uint64_t waiting_polls = 0;
  std::uint64_t deliveries = 0;
  bool uses_sqs = false;
  friend bool operator==(const SeenConsumer&, const SeenConsumer&) = default;
};

}  // namespace narad
