#include "internal/core/model/queues/receipt.h"

#include <algorithm>
#include <array>
#include <limits>

#include "pkg/base/bytes.h"
#include "pkg/base/text.h"

namespace narad {

std::string to_string(const ReceiptHandle& handle) {
  return cat(handle.partition, ":", handle.offset, ":", handle.nonce);
}

Result<ReceiptHandle> parse_receipt_handle(std::string_view text) {
  const auto malformed = [] { return Error(Errc::invalid_argument, "invalid receipt handle"); };
  std::array<std::uint64_t, 3> fields{};
  std::string_view rest = text;
  for (std::size_t i = 0; i < fields.size(); ++i) {
    const bool last = i + 1 == fields.size();
    const std::size_t end = last ? rest.size() : rest.find(':');
    if (end == std::string_view::npos) return malformed();
    const std::string_view field = rest.substr(0, end);
    // from_chars refuses signs for unsigned types, and anything else that is not a digit.
    auto number = parse_number<std::uint64_t>(field);
    if (!number || *number > static_cast<std::uint64_t>(std::numeric_limits<std::int64_t>::max())) {
      return malformed();
    }
    fields[i] = *number;
    if (!last) rest.remove_prefix(end + 1);
  }
  if (fields[2] == 0) return malformed();
  const std::uint64_t largest = std::numeric_limits<std::uint32_t>::max();
  return ReceiptHandle{PartitionId(static_cast<std::uint32_t>(std::min(fields[0], largest))),
                       Offset(fields[1]), fields[2]};
}

Error lease_lost() { return Error(Errc::gone, "receipt handle is not a live lease"); }

constexpr ErrorReason kAlreadyAckedReason{"already_acked"};

Error already_acked() { return lease_lost().with_reason(kAlreadyAckedReason); }

bool is_already_acked(const Error& error) {
  return error.code() == Errc::gone && error.has(kAlreadyAckedReason);
}

std::uint64_t handle_nonce(const StoredRecord& record, std::uint64_t lease) {
  const auto random = load_le<std::uint64_t>(as_bytes(record.id.view()).data() + 8);
  const auto time = static_cast<std::uint64_t>(record.commit_time.value());
  const std::uint64_t check = ((random ^ time) * 0x9e37'79b9'7f4a'7c15) >> 34;
  return (std::uint64_t{1} << 62) | (check << 32) | static_cast<std::uint32_t>(lease);
}

}  // namespace narad
