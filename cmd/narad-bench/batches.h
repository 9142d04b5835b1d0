#pragma once
// Batch load for the end-to-end benchmarks. All calls block.
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "cmd/narad/e2e/broker.h"

namespace narad::e2e {

inline constexpr const char* kBinaryBatch = "application/vnd.narad.batch";

// Returns a body of type kBinaryBatch. Each record has its own key and a payload of `bytes` bytes.
std::string binary_batch(int records, std::size_t bytes);

// Returns the receipt handles in a consume response.
std::vector<std::string> handles_in(const std::string& body);

// Acks the handles in one request. Returns false if the request fails.
bool ack_batch(Http& http, const std::string& topic, const std::vector<std::string>& handles);

// Consumes up to `max` messages and acks them in one request. Returns their number.
std::int64_t consume_and_ack_batch(Http& http, const std::string& topic, int max);

// Calls `work` repeatedly on `threads` connections for `time`, and returns the messages per second.
// `work` returns the number of messages that it moved.
double rate(std::uint16_t port, int threads, Duration time,
            const std::function<std::int64_t(Http&)>& work);

// Returns the sum of the topic's high watermarks, or 0 if the node does not respond.
std::int64_t stored(std::uint16_t port, const std::string& topic);

}  // namespace narad::e2e
