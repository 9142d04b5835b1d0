#pragma once
// The receipt handles of one request, and the text that reports their outcomes on a consume. Pure.
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "internal/core/model/queues/receipt.h"

namespace narad::api {

// The body limit of a consume. It holds kSettleMax handles of any length, and is small because the
// server reserves a body's memory for the whole long poll.
inline constexpr std::uint64_t kConsumeBodyBytesMax = 128 << 10;

// A malformed handle fails on its own, and the other handles are still settled.
struct HandleList {
  std::vector<ReceiptHandle> handles;                    // the well-formed ones, in order
  std::vector<std::pair<std::size_t, Error>> malformed;  // with their positions in the request

  void add(std::string_view text);
  std::size_t size() const { return handles.size() + malformed.size(); }
  // Given the outcomes of `handles`, returns one outcome for each handle of the request.
  std::vector<Result<void>> with_malformed(std::vector<Result<void>> outcomes) const;
};

// Parses the body of a consume: {"ack":["<receipt handle>",...]}. Returns invalid_argument for
// invalid JSON, for any other field, and for more than kSettleMax handles.
Result<HandleList> parse_ack_list(std::string body);

// The outcome of one ack, as its character in the X-Narad-Ack-Results header.
enum class AckOutcome : char {
  acked = '.',
  already_acked = 'A',
  lease_lost = 'L',
  malformed = 'M',
  topic_deleted = 'D',
  not_applied = 'R',
  unknown = 'U',
  internal_error = 'E',
};

// What the response to a consume says about its acks.
struct AckReport {
  std::size_t acked = 0;
  std::string outcomes;  // one AckOutcome for each handle; empty if all were acked

  // Returns whether an ack failed that may succeed if the client repeats it.
  bool needs_retry() const;
};

}  // namespace narad::api
