#pragma once
// A consumer, as the nodes have seen it poll one topic, and as the holder of leases. Pure.
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>

namespace narad {

inline constexpr std::chrono::minutes kConsumerMemory{5};    // since its last poll
inline constexpr std::size_t kConsumersPerNodeMax = 20'000;  // over all topics
inline constexpr std::size_t kConsumersListedMax = 1'000;    // of one topic
inline constexpr std::size_t kClientNameBytesMax = 128;

inline constexpr std::uint64_t kIdleUnknown = UINT32_MAX;  // as SeenConsumer::idle_ms
inline constexpr std::size_t kHolderBytesMax = 256;        // of its three texts together

// The fields are those of a SeenConsumer.
struct Holder {
  std::string user;
  std::string client;
  std::string address;
  bool uses_sqs = false;

  std::size_t bytes() const { return user.size() + client.size() + address.size(); }
  friend auto operator<=>(const Holder&, const Holder&) = default;
};
using HolderPtr = std::shared_ptr<const Holder>;  // null: unknown

// The leases of one holder. The rates are in 1,000 seconds, as measured over up to a minute.
struct HolderLoad {
  std::uint64_t in_flight = 0;
  std::uint64_t acks_per_ks = 0;
  std::uint64_t nacks_per_ks = 0;  // including rejects
  std::uint64_t expiries_per_ks = 0;

  void add(const HolderLoad& more) {
    in_flight += more.in_flight;
    acks_per_ks += more.acks_per_ks;
    nacks_per_ks += more.nacks_per_ks;
    expiries_per_ks += more.expiries_per_ks;
  }
  friend bool operator==(const HolderLoad&, const HolderLoad&) = default;
};

struct SeenConsumer {
  // These three tell consumers apart, so equal workers on one host count as one.
  std::string user;  // empty without security
  std::string client;
  std::string address;        // without the port
  std::uint64_t idle_ms = 0;  // since a poll was last in progress
  std::uint64_t waiting_polls = 0;
  std::uint64_t deliveries = 0;
  bool uses_sqs = false;
  HolderLoad load = {};
  friend bool operator==(const SeenConsumer&, const SeenConsumer&) = default;
};

}  // namespace narad
