#pragma once
// The message ledger of `narad bench --verify`. It records the outcome of each produce and each
// delivery in one run, so that lost, duplicated and damaged messages can be counted. Pure.
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace narad::loadgen {

enum class Sent : std::uint8_t {
  never,
  accepted,  // the broker responded 202, so the message must be delivered
  unknown,   // no response or an error, so the message may or may not be delivered
};

struct Tally {
  std::uint64_t accepted = 0;
  std::uint64_t unknown = 0;            // sent, but without a 202 response
  std::uint64_t delivered = 0;          // distinct messages of this run that were delivered
  std::uint64_t unknown_delivered = 0;  // of those, the ones without a 202 response
  std::uint64_t lost = 0;               // accepted but never delivered
  std::uint64_t duplicated = 0;         // deliveries beyond the first
  std::uint64_t damaged = 0;            // from this run, but with different bytes than were sent
  std::uint64_t foreign = 0;            // not from this run
};

class Ledger {
 public:
  // `run` identifies the run in every payload. Payloads are `size` bytes, or longer if the run id
  // and the index need more.
  Ledger(std::uint64_t run, std::size_t size);

  // Returns the payload of message `index`.
  std::string payload(std::uint64_t index) const;
  void sent(std::uint64_t index, Sent outcome);
  // Records a delivery. Returns false if the payload is not from this run.
  bool record_delivery(std::string_view payload);
  // Returns whether every accepted message has been delivered.
  bool complete() const { return missing_ == 0; }
  Tally tally() const;

 private:
  struct Entry {
    Sent outcome = Sent::never;
    std::uint32_t deliveries = 0;
  };
  Entry& entry(std::uint64_t index);

  std::string prefix_;
  std::size_t size_;
  std::vector<Entry> entries_;
  std::uint64_t missing_ = 0;
  std::uint64_t damaged_ = 0;
  std::uint64_t foreign_ = 0;
};

}  // namespace narad::loadgen
